// `millrace erase`: lists the entries that match a filter, with all their copies, and with --yes deletes them.

import type { WireEntry } from 'millrace-client/internal'
import { batches } from '../../base/batches.js'
import { UsageError } from '../../base/errors.js'
import { jsonLines } from '../../base/json-lines.js'
import type { ToolOutput } from '../../base/tool.js'
import { wireEntriesOf } from '../../base/wire-entries.js'
import { quoted } from '../../integrity/finding-text.js'
import { ProgressBar } from '../admin/progress.js'
import { tool } from '../admin/tool-arguments.js'
import { vacuumServers } from '../admin/vacuum.js'
import { Erasure } from './erasure.js'
import type { Kind } from './erasure.js'
import { Filter, FILTER_OPTIONS } from './filter.js'
import { groupsOf, letterStreamsOf, showsLetters } from './letter-streams.js'
import { Selection, SELECTION_OPTIONS } from './selection.js'
import { bytesOf, counted, Server, SERVER_OPTIONS, URL_ARGUMENT } from './server.js'

const STREAMS_AT_ONCE = 32
/** A dead-letter stream that many streams share stays among so many recent ones, and is searched only once. */
const RECENT_MAX = 10_000
const ALL_STREAMS = new Selection([], '')

const NOUNS: Readonly<Record<Kind, [one: string, many: string]>> = {
  entry: ['entry', 'entries'],
  'dead-letter': ['dead letter', 'dead letters'],
  redriven: ['redriven copy', 'redriven copies'],
  scheduled: ['scheduled entry', 'scheduled entries'],
  job: ['job', 'jobs'],
}

export const eraseTool = tool('erase', {
  summary: 'Lists the entries that match, with their dead letters, redriven copies, scheduled entries and jobs.',
  ...URL_ARGUMENT,
  ...SELECTION_OPTIONS,
  ...FILTER_OPTIONS,
  '--yes': 'deletes them',
  '--vacuum': 'then erases them from the files of the server, or of every node of a cluster',
  ...SERVER_OPTIONS,
}).action(async ([url, ...keys], flags, output) => {
  const selection = new Selection(keys, flags.prefix)
  const filter = new Filter(flags)
  if (filter.words.length === 0) throw new UsageError('erase needs a filter: --where, --where-json or --contains.')
  return Server.use(url, flags, async server => {
    const erase = new Erase(server, selection, filter, flags.yes === true)
    await erase.run(output)
    if (flags.yes === true) {
      output.out(`Erased ${erase.totals}.\n`)
      if (flags.vacuum === true) await vacuum(server, output)
      else output.err("The server's files keep erased data until a vacuum. See: millrace vacuum --help\n")
    } else output.err(`Found ${erase.totals}. Nothing was erased: that takes --yes.\n`)
    erase.refuseUnknownKeys()
  })
})

async function vacuum({ connection, target }: Server, output: ToolOutput): Promise<void> {
  await vacuumServers(target, connection.isCluster, output)
  const info = connection.isCluster ? '' : await connection.text<string>('INFO', 'replication').catch(() => '')
  if (/^connected_slaves:[1-9]/m.test(info)) {
    output.err('The files of its replicas may still hold the data. Run millrace vacuum on each of them.\n')
  }
}

class Erase {
  readonly #erasure: Erasure
  readonly #counts: Record<Kind, number> = { entry: 0, 'dead-letter': 0, redriven: 0, scheduled: 0, job: 0 }
  /** Dead-letter streams that have been searched, the latest last. */
  readonly #recent = new Set<string>()
  #output!: Required<ToolOutput>
  #streamsDone = 0
  #streams = 0
  /** The other streams that the user may not look into. */
  #denied = 0
  #hasMissingKey = false

  constructor(
    private readonly server: Server,
    private readonly selection: Selection,
    filter: Filter,
    private readonly deletes: boolean,
  ) {
    this.#erasure = new Erasure(server, filter, deletes, (kind, key, entries) => this.#note(kind, key, entries))
  }

  get totals(): string {
    const shown = Object.entries(NOUNS).filter(([kind]) => kind !== 'job' || this.#counts.job > 0)
    const parts = shown.map(([kind, nouns]) => counted(this.#counts[kind as Kind], ...nouns))
    return `${parts.slice(0, -1).join(', ')} and ${parts.at(-1)}`
  }

  /** Data moves from the schedule to the stream, and from there between letters and copies. The search follows it. */
  async run(output: ToolOutput): Promise<void> {
    const { server, selection } = this
    let total = Infinity
    using bar = new ProgressBar(output, () => ({
      share: this.#streamsDone / total,
      text: counted(this.#total, 'match', 'matches'),
    }))
    this.#output = bar.output
    await this.#checkServer()
    if (bar.isShown) total = Math.max(await selection.count(server), 1)
    try {
      await this.#eachStream(key => this.#searchStream(key))
      if ((await this.#searchLetters()) && this.deletes) {
        // A letter may have been redriven before the search reached it, and its copy may have failed again since.
        await this.#eachStream(key => this.#searchCopies(key))
        await this.#searchLetters()
      }
    } catch (error) {
      if (this.deletes && this.#total > 0) bar.output.err(`Erased ${this.totals} so far. Run this again to go on.\n`)
      throw error
    }
    if (this.#streams === 0 && selection.prefix !== undefined) bar.output.err(`${selection.absence}\n`)
    if (this.#denied > 0) {
      const streams = counted(this.#denied, 'other stream', 'other streams')
      bar.output.err(`This user may not read ${streams}, so former dead letters there have not been searched.\n`)
    }
  }

  /** A misspelt key must not pass for a stream without matches. @throws UsageError */
  refuseUnknownKeys(): void {
    if (!this.#hasMissingKey || this.#counts['dead-letter'] > 0) return
    throw new UsageError('A stream that you named is missing, and no dead letter matched. Check its name.')
  }

  get #total(): number {
    return Object.values(this.#counts).reduce((sum, count) => sum + count)
  }

  /** Before anything is deleted. A stream that is gone may have left dead letters, so the search goes on. */
  async #checkServer(): Promise<void> {
    const { server } = this
    await server
      .send('XSCAN', this.selection.prefix ?? this.selection.keys.values().next().value!, '0', '0')
      .catch(({ message }: Error) => {
        if (!message.startsWith('ERR unknown command')) return
        throw new UsageError('erase needs the command XSCAN, which Redis and Millrace up to 2.0.0 do not have.')
      })
    for (const keys of batches(this.selection.keys, { items: STREAMS_AT_ONCE })) {
      const infos = await Promise.all(keys.map(key => server.infoOf(key)))
      for (const key of keys.filter((_, i) => infos[i] === undefined)) {
        this.#hasMissingKey = true
        this.#output.err(`There is no stream ${quoted(key)}.\n`)
      }
    }
  }

  async #eachStream(work: (key: string) => Promise<void>): Promise<void> {
    for await (const keys of this.selection.lists(this.server, STREAMS_AT_ONCE)) await all(keys.map(work))
  }

  async #searchStream(key: string): Promise<void> {
    const [{ server }, erasure] = [this, this.#erasure]
    let share = 0
    const reach = (reached: number): void => {
      this.#streamsDone += reached - share
      share = reached
    }
    this.#streams++
    await erasure.jobs(key)
    await erasure.scheduled(key)
    const info = await server.infoOf(key)
    if (info !== undefined) {
      if (info.groups > 0) await this.#searchCopies(key)
      await erasure.entries(key, info, reach)
    }
    reach(1)
  }

  async #searchCopies(key: string): Promise<void> {
    for (const group of await groupsOf(this.server, key)) {
      await this.#erasure.learnFormerNames(key, group)
      await this.#erasure.redriven(key, group)
    }
  }

  /** False if there is no dead-letter stream. */
  async #searchLetters(): Promise<boolean> {
    const { server } = this
    this.#recent.clear()
    this.#denied = 0
    await this.#eachStream(async key => {
      for (const letters of await letterStreamsOf(server, key)) {
        // A listing leaves to the next loop what that will find, so as to print nothing twice.
        const shows = this.#recent.has(letters) || (await showsLetters(server, letters))
        if (shows === false || (shows && this.deletes)) await this.#searchLetterStream(letters)
      }
    })
    const searchIfLetters = async (key: string): Promise<void> => {
      const shows = await showsLetters(server, key).catch((error: Error) => {
        if (!error.message.startsWith('NOPERM')) throw error
        this.#denied++
      })
      if (shows === true) await this.#searchLetterStream(key)
    }
    for await (const keys of ALL_STREAMS.lists(server, STREAMS_AT_ONCE)) await all(keys.map(searchIfLetters))
    return this.#recent.size > 0
  }

  async #searchLetterStream(key: string): Promise<void> {
    const { server, selection } = this
    const isNew = !this.#recent.delete(key)
    this.#recent.add(key)
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(this.#recent.values().next().value!)
    if (!isNew || (selection.has(key) && !this.deletes)) return
    const info = await server.infoOf(key)
    if (info !== undefined) await this.#erasure.letters(key, info, selection)
  }

  /** What has been erased is not printed, so that no log keeps it. */
  async #note(kind: Kind, key: string, entries: readonly WireEntry[]): Promise<void> {
    this.#counts[kind] += entries.length
    if (this.deletes || entries.length === 0) return
    const lines = jsonLines(bytesOf(key), wireEntriesOf(entries))
    const withKind = (): string => lines.toString('latin1').replace(/^\{/gm, `{"kind":"${kind}",`)
    await this.#output.lines(kind === 'entry' ? lines : Buffer.from(withKind(), 'latin1'))
  }
}

/** As Promise.all(), but nothing is still being deleted when it fails. */
async function all(works: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(works)
  await Promise.all(works)
}

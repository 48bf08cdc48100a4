// `millrace read`: prints the entries of streams as JSON lines, merged by ID.

import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from 'millrace-shared/clock'
import { batches } from '../../base/batches.js'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { quoted } from '../../integrity/finding-text.js'
import { ProgressBar } from '../admin/progress.js'
import { tool } from '../admin/tool-arguments.js'
import { wholeNumber } from '../admin/tool-connection.js'
import { Filter, FILTER_OPTIONS } from './filter.js'
import { firstLines, mergeGroups } from './merge.js'
import type { Lines } from './merge.js'
import { Positions } from './positions.js'
import { Selection, SELECTION_OPTIONS } from './selection.js'
import { counted, Server, SERVER_OPTIONS, URL_ARGUMENT } from './server.js'
import { StreamLines } from './stream-lines.js'
import { isTime, rangeOf } from './time-range.js'
import type { Range } from './time-range.js'

/** So many streams are merged in memory. */
const GROUP_STREAMS = 2048
const NOTICES_MAX = 10
const POLL_MS = 100
/** --follow spends at most one part in so many of its time on looking for new streams. */
const LISTING_PAUSE = 10

interface Request {
  readonly selection: Selection
  readonly range: Range
  readonly filter: Filter
  readonly count: number
  /** Only with --follow. */
  readonly positions: Positions | undefined
}

export const readTool = tool('read', {
  summary: 'Prints the entries of streams as JSON lines, merged by ID.',
  ...URL_ARGUMENT,
  ...SELECTION_OPTIONS,
  '--since <time>': 'the earliest entry: ISO 8601, an age such as 2h, or an ID',
  '--until <time>': 'the latest entry, in the same forms',
  ...FILTER_OPTIONS,
  '--count <n>': 'ends after so many entries',
  '-f, --follow': 'goes on with new entries',
  ...SERVER_OPTIONS,
}).action(async ([url, ...keys], flags, output) => {
  using positions = flags.follow === true ? new Positions() : undefined
  const request: Request = {
    selection: new Selection(keys, flags.prefix),
    range: rangeOf(flags.since, flags.until, systemClock.nowMs(), output),
    filter: new Filter(flags),
    count: flags.count === undefined ? Infinity : wholeNumber('--count', flags.count, Number.MAX_SAFE_INTEGER),
    positions,
  }
  return await Server.use(url, flags, server => new Read(server, request).run(output))
})

class Read {
  readonly #streams: StreamLines
  #output!: Required<ToolOutput>
  #printed = 0
  /** Of trims, in this round. */
  #notices = 0

  constructor(
    private readonly server: Server,
    private readonly request: Request,
  ) {
    this.#streams = new StreamLines(server, request.range, request.filter, request.positions, notice => {
      if (++this.#notices <= NOTICES_MAX) this.#output.err(`${notice}\n`)
    })
  }

  async run(output: ToolOutput): Promise<void> {
    const { server } = this
    const { selection, positions } = this.request
    const follows = positions !== undefined
    let total = Infinity
    {
      using bar = new ProgressBar(output, () => ({
        share: this.#streams.streamsDone / total,
        text: counted(this.#printed, 'entry', 'entries'),
      }))
      this.#output = bar.output
      await this.#checkKeys()
      if (bar.isShown) total = Math.max(await selection.count(server), 1)
      if (follows) server.keepReconnecting(() => this.#output.err(`Waiting for ${server.target.label} to return.\n`))
      const listed = await this.#print(selection.lists(server, GROUP_STREAMS))
      if (listed === 0) this.#output.err(`${selection.absence}\n`)
      const letters = selection.prefix === undefined ? undefined : this.#streams.letterStream
      if (letters !== undefined) {
        this.#output.err(`The prefix includes dead letters, which repeat entries, as in ${quoted(letters)}.\n`)
      }
    }
    if (follows) await this.#follow(positions)
  }

  /** A misspelt key must not pass for an empty stream. */
  async #checkKeys(): Promise<void> {
    for (const keys of batches(this.request.selection.keys, { items: GROUP_STREAMS })) {
      const infos = await Promise.all(keys.map(key => this.server.infoOf(key)))
      for (const key of keys.filter((_, i) => infos[i] === undefined)) {
        if (this.request.positions === undefined) throw new UsageError(`There is no stream ${quoted(key)}.`)
        this.#output.err(`There is no stream ${quoted(key)} yet.\n`)
      }
    }
  }

  /** One round: what the streams have now. Resolves with their number. */
  async #print(lists: AsyncIterable<string[]> | Iterable<string[]>): Promise<number> {
    const [streams, { count }] = [this.#streams, this.request]
    const left = count - this.#printed
    let listed = 0
    async function* groups(): AsyncGenerator<() => Lines> {
      for await (const keys of lists) {
        listed += keys.length
        yield () => streams.of(keys, left)
      }
    }
    for await (const page of mergeGroups(groups())) {
      const [lines, taken] = firstLines(page, count - this.#printed)
      this.#printed += taken
      if (taken > 0) await this.#output.lines(lines)
      if (this.#printed === count) break
    }
    const untold = this.#notices - NOTICES_MAX
    if (untold > 0) this.#output.err(`${counted(untold, 'more notice', 'more notices')} of trims left out.\n`)
    this.#notices = 0
    return listed
  }

  /** Polling works alike on Redis, across the shards of a cluster, and for streams that do not exist yet. */
  async #follow(positions: Positions): Promise<void> {
    const { selection, count } = this.request
    const nowMs = (): number => systemClock.monotonicUs() / 1000
    let [pauseMs, listAtMs] = [POLL_MS, 0]
    for (let isLast = false; !isLast && this.#printed < count;) {
      await sleep(pauseMs)
      isLast = this.#hasPassedEnd(positions)
      let startedMs = nowMs()
      if (selection.prefix !== undefined && (isLast || startedMs >= listAtMs)) {
        await this.#addNewStreams(positions)
        listAtMs = nowMs() + LISTING_PAUSE * (nowMs() - startedMs)
        startedMs = nowMs()
      }
      const before = this.#printed
      await this.#print(
        selection.prefix === undefined ? selection.lists(this.server, GROUP_STREAMS) : positions.lists(GROUP_STREAMS),
      )
      pauseMs = this.#printed > before ? POLL_MS : Math.min(Math.max(POLL_MS, nowMs() - startedMs), 10 * POLL_MS)
    }
  }

  /** A listing that a failover or a slot move cuts short is completed by a later one. */
  async #addNewStreams(positions: Positions): Promise<void> {
    try {
      for await (const list of this.request.selection.lists(this.server, GROUP_STREAMS)) {
        for (const key of list) positions.add(key)
      }
    } catch (error) {
      if (!this.server.connection.isCluster || (error as Error).message.startsWith('NOPERM')) throw error
    }
  }

  /** Whether no entry up to --until can come any more. */
  #hasPassedEnd(positions: Positions): boolean {
    const { selection, range } = this.request
    if (isTime(range.to) && range.to >> 64n < systemClock.nowMs()) return true
    const hasPassed = (key: string): boolean => (positions.get(key)?.head ?? -1n) >= range.to
    return selection.prefix === undefined && selection.keys.values().every(hasPassed)
  }
}

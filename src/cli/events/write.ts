// `millrace write`: adds an entry for each line of JSON. A file that was loaded in part goes on where it stopped.

import { createReadStream, fstatSync, readFileSync, realpathSync, statSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { positionOf } from 'millrace-client/internal'
import { systemClock } from 'millrace-shared/clock'
import { UsageError } from '../../base/errors.js'
import { orExplain } from '../../base/failures.js'
import { ageOfId, idOf } from '../../base/stream-id.js'
import type { ToolOutput } from '../../base/tool.js'
import { quoted } from '../../integrity/finding-text.js'
import { ProgressBar } from '../admin/progress.js'
import type { BarState } from '../admin/progress.js'
import { tool } from '../admin/tool-arguments.js'
import { BATCH_BYTES, batchesOf } from './input-entries.js'
import { BadLine } from './input-lines.js'
import { addEntries, findReceipt, finishReceipt, loadedBy } from './load-receipt.js'
import type { Loaded, Receipt } from './load-receipt.js'
import type { PackedBatch } from './packed-batch.js'
import { counted, fieldOf, keyOf, Server, SERVER_OPTIONS, URL_ARGUMENT } from './server.js'

const NEW_IDS =
  'An earlier load has added these lines with new IDs. Nothing was added. To keep their IDs, delete the stream first.'

interface Input {
  open(): Readable & { readonly bytesRead: number }
  /** Only an ordinary file can be read again. */
  readonly file?: { readonly path: string; readonly bytes: number }
}

export const writeTool = tool('write', {
  summary: 'Adds an entry to a stream for each line, which is a line of millrace read or any JSON object.',
  ...URL_ARGUMENT,
  '<key>': 'the stream, which is created if it is missing',
  '[file]': 'JSON lines (default: standard input)',
  '--keep-ids': 'gives each entry the "id" of its line, in place of a new one',
  ...SERVER_OPTIONS,
}).action(async ([url, key, file = '-'], flags, output) => {
  const input = inputOf(file)
  return Server.use(url, flags, async server => {
    const load = new Load(server, keyOf(key), input, flags.keepIds === true)
    // A bar would overwrite what the user types.
    using bar = process.stdin.isTTY && file === '-' ? undefined : new ProgressBar(output, () => load.state)
    try {
      await load.run(bar?.output ?? output)
    } catch (error) {
      throw new UsageError(load.explain(error))
    }
  })
})

function inputOf(name: string): Input {
  // `< file` is as good as the file's name, unless another program has read a part of it.
  const isUnread = (): boolean => /^pos:\s+0$/m.test(readFileSync('/proc/self/fdinfo/0', 'latin1'))
  if (name === '-' && !(fstatSync(0).isFile() && fstatSync(0).nlink > 0 && isUnread()))
    return { open: () => process.stdin }
  const path = name === '-' ? '/dev/stdin' : name
  const stats = orExplain(
    () => statSync(path),
    why => `Cannot read ${path}: ${why}`,
  )
  if (stats.isDirectory()) throw new UsageError(`${path} is a directory, not a file of JSON lines.`)
  const file = stats.isFile() ? { path: realpathSync(path), bytes: stats.size } : undefined
  return { open: () => createReadStream(path, { highWaterMark: BATCH_BYTES }), file }
}

class Load {
  #source: ReturnType<Input['open']> | undefined
  #receipt: Receipt | undefined
  #added = 0
  #firstId: string | undefined
  /** Entries that the stream had already. */
  #skipped = 0
  /** The last line that is known to be in the stream. */
  #line = 0

  constructor(
    private readonly server: Server,
    private readonly stream: string,
    private readonly input: Input,
    private readonly keepsIds: boolean,
  ) {}

  get state(): BarState {
    const { file } = this.input
    const share = file && (this.#source?.bytesRead ?? 0) / Math.max(file.bytes, 1)
    return { share, text: `${counted(this.#added, 'entry', 'entries')} added` }
  }

  async run(output: ToolOutput): Promise<void> {
    const { server, stream } = this
    const { file } = this.input
    let loaded: Loaded | undefined
    for await (const first of file === undefined ? [] : this.#batches()) {
      this.#receipt = await findReceipt(server, stream, first)
      loaded = await loadedBy(server, stream, this.#receipt, file!.path)
      break
    }
    if (!(await this.#addAfter(loaded, output))) {
      if (!loaded!.isFinished) throw this.#changedFile(loaded!)
      const before = counted(loaded!.entries, 'entry', 'entries')
      output.err(`The file has changed since an earlier load added ${before} from it, so all of it is added again.\n`)
      await this.#addAfter(undefined, output)
    } else if (loaded?.isTrimmed === true) {
      output.err(
        'The stream no longer has all that an earlier load added. To add that again, delete the stream first.\n',
      )
    }
    if (this.#receipt !== undefined) await finishReceipt(server, this.#receipt, file!.path)
    const skipped =
      this.#skipped === 0 ? '' : ` Skipped ${this.#skipped.toLocaleString('en')} that an earlier load added.`
    output.out(`Added ${counted(this.#added, 'entry', 'entries')} to ${quoted(stream)}.${skipped}\n`)
    if (this.keepsIds && this.#added > 0 && (await this.#exceedsMaxAge(this.#firstId!))) {
      output.err(`Retention removes the loaded entries that are older than the MAXAGE of ${quoted(stream)}.\n`)
    }
  }

  /** False if the server does not tell, as Redis. */
  async #exceedsMaxAge(id: string): Promise<boolean> {
    const limits = await this.server.send<unknown[]>('XCFGGET', this.stream).catch(() => [])
    const ageMs = ageOfId(idOf(Number.parseInt(id)), systemClock.nowMs()) ?? 0
    return ageMs > Number(fieldOf(limits, 'maxage') ?? Infinity)
  }

  /** The failure, and what it has left behind. */
  explain(error: unknown): string {
    const isOurs = error instanceof UsageError || 'syscall' in (error as Error)
    const why = (isOurs ? (error as Error).message : this.server.describe(error)).replace(/\.?$/, '.')
    if (this.#line === 0) return why
    const isCertain = isOurs || (error as Error).name === 'ReplyError'
    const done = `The stream has the lines up to ${this.#line}${isCertain ? '' : ', and perhaps some more'}.`
    if (this.#receipt === undefined) return `${why} ${done}`
    return `${why} ${done} ${isCertain ? 'Once the cause is removed, the' : 'The'} same command goes on after them.`
  }

  #batches(onOtherStream?: (line: number) => void): AsyncGenerator<PackedBatch> {
    const source = this.input.open()
    this.#source = source
    return batchesOf(source, this.keepsIds, onOtherStream)
  }

  /** False if the input does not begin with what was loaded. Then nothing has been added. */
  async #addAfter(loaded: Loaded | undefined, output: ToolOutput): Promise<boolean> {
    const onOtherStream = (line: number): void =>
      output.err(`Line ${line} is of another stream than the lines before it, but all go to ${quoted(this.stream)}.\n`)
    let toSkip = loaded?.entries ?? 0
    let adding: Promise<void> | undefined
    try {
      // The next batch is made while the server adds this one.
      for await (const batch of this.#batches(onOtherStream)) {
        if (toSkip > 0 && toSkip <= batch.length) {
          if (batch.checksums[toSkip - 1] !== loaded!.checksum) return false
          if (this.keepsIds && positionOf(batch.idAt(toSkip - 1)) !== positionOf(loaded!.lastId))
            throw new UsageError(NEW_IDS)
          ;[this.#skipped, this.#line] = [loaded!.entries, batch.lines[toSkip - 1]]
        }
        const count = Math.min(toSkip, batch.length)
        batch.skip(count)
        toSkip -= count
        if (batch.length === 0) continue
        await adding
        adding = this.#add(batch)
        // A pipe may have no next line for long.
        adding.catch(() => this.#source!.destroy())
      }
    } finally {
      // Its failure concerns an earlier line than any other.
      await adding
    }
    return toSkip === 0
  }

  async #add(batch: PackedBatch): Promise<void> {
    using _ = batch
    const { done, known, refusal } = await addEntries(this.server, this.stream, this.#receipt, batch)
    this.#firstId ??= batch.idAt(0)
    this.#added += done - known
    this.#skipped += known
    if (done > 0) this.#line = batch.lines[done - 1]
    if (refusal !== undefined) throw new BadLine(batch.lines[done], refusal)
  }

  #changedFile({ entries }: Loaded): UsageError {
    return new UsageError(
      `An unfinished load has added ${counted(entries, 'entry', 'entries')} from a file with the same first line, ` +
        'but this file differs within them. Nothing was added. To add all of this file anyway, delete the key ' +
        `${quoted(this.#receipt!.key)}.`,
    )
  }
}

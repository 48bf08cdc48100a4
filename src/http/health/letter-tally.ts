// Counts the letters of one dead-letter stream by prefix group, in bounded steps. The counts are kept for runs of
// entries, so after an append or a deletion only the changed runs are read again.

import { ID_MAX, ID_MIN, nextId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { takeHeader } from '../../commands/queue/delivery/letter-header.js'
import { wordsOf } from '../../types/queue/delivery/entry-fields.js'
import type { StreamValue } from '../../types/stream/stream-api.js'

const RUN_ENTRIES = 512
const RUN_BYTES = 256 << 10

/** A prefix group, with the number of its letters in all streams that have been counted. */
export interface LetterTotal {
  readonly prefix: string
  readonly group: string
  letters: number
}

/** The entries after the previous run's `lastId`, up to this run's `lastId`. */
interface Run {
  lastId: StreamId
  entries: number
  bytes: number
  /** The letters of each prefix group, in the order of `#totals`. */
  readonly letters: number[]
}

export class LetterTally {
  readonly #totals: readonly LetterTotal[]
  readonly #runs: Run[] = []
  #entries = 0
  /** The index of the next run to check for deleted entries. */
  #suspect = 0

  /** @param totals the prefix groups that write to the stream; the tally keeps its share of each total up to date */
  constructor(
    readonly streamId: number,
    totals: readonly LetterTotal[],
  ) {
    this.#totals = totals
  }

  hasLettersOf(total: LetterTotal): boolean {
    const index = this.#totals.indexOf(total)
    return index >= 0 && this.#runs.some(({ letters }) => letters[index] > 0)
  }

  /** Returns false once the counts match the stream. The stream may change between steps. */
  step(stream: StreamValue): boolean {
    const lastId = this.#runs.at(-1)?.lastId ?? ID_MIN
    const added = stream.countAfter(lastId)
    const isIntact = stream.length - added === this.#entries
    if (isIntact) this.#suspect = 0
    else this.#checkRun(stream)
    if (added > 0) this.#extend(stream, lastId)
    return added > 0 || !isIntact
  }

  /** Subtracts this stream's letters from the totals. */
  clear(): void {
    for (const run of this.#runs.splice(0)) this.#subtract(run)
  }

  #checkRun(stream: StreamValue): void {
    const index = this.#suspect % this.#runs.length
    const run = this.#runs[index]
    const afterId = index === 0 ? ID_MIN : this.#runs[index - 1].lastId
    const entries = stream.countAfter(afterId) - stream.countAfter(run.lastId)
    if (entries !== run.entries) {
      this.#subtract(run)
      this.#read(stream, run, afterId, run.lastId)
    }
    if (entries === 0) this.#runs.splice(index, 1)
    this.#suspect = entries === 0 ? index : index + 1
  }

  #extend(stream: StreamValue, lastId: StreamId): void {
    const last = this.#runs.at(-1)
    if (last === undefined || isFull(last)) {
      this.#runs.push({ lastId, entries: 0, bytes: 0, letters: this.#totals.map(() => 0) })
    }
    this.#read(stream, this.#runs.at(-1)!, lastId, ID_MAX)
  }

  /** Adds entries to the run. If `toId` is ID_MAX, stops when the run is full. */
  #read(stream: StreamValue, run: Run, afterId: StreamId, toId: StreamId): void {
    const grows = toId === ID_MAX
    for (const slices of stream.range(nextId(afterId)!, toId, grows ? RUN_ENTRIES : stream.length)) {
      for (const entry of slices.singly()) {
        const header = takeHeader(wordsOf(entry))
        if (header !== undefined) this.#add(run, header.stream, header.group)
        this.#entries++
        run.entries++
        run.bytes += entry.bytesOf(1)
        if (grows) run.lastId = entry.firstId
        if (grows && isFull(run)) return
      }
    }
  }

  #add(run: Run, key: Buffer, group: Buffer): void {
    for (const [index, total] of this.#totals.entries()) {
      if (group.length !== total.group.length || group.latin1Slice() !== total.group) continue
      if (key.toString('latin1', 0, total.prefix.length) !== total.prefix) continue
      run.letters[index]++
      total.letters++
    }
  }

  #subtract(run: Run): void {
    for (const [index, total] of this.#totals.entries()) total.letters -= run.letters[index]
    this.#entries -= run.entries
    run.letters.fill(0)
    run.entries = run.bytes = 0
  }
}

function isFull({ entries, bytes }: Run): boolean {
  return entries >= RUN_ENTRIES || bytes >= RUN_BYTES
}

// Reads streams for `read`, as JSON lines, and says where entries have been trimmed.

import { idOf, positionOf, scanPages } from 'millrace-client/internal'
import type { Position, ReplyForm } from 'millrace-client/internal'
import { jsonLines } from '../../base/json-lines.js'
import { WireEntries } from '../../base/wire-entries.js'
import { quoted } from '../../integrity/finding-text.js'
import type { Filter } from './filter.js'
import { firstLines, merge } from './merge.js'
import type { Lines, Source } from './merge.js'
import { release, takePooled } from './pooled-bytes.js'
import type { Positions, Seen } from './positions.js'
import { bytesOf } from './server.js'
import type { Server, StreamInfo } from './server.js'
import { isTime, positionAt, shareBefore } from './time-range.js'
import type { Range } from './time-range.js'

/** The pages of all streams that are merged take about so much. */
const GROUP_BYTES = 8 << 20
const PAGE_BYTES_MAX = 1 << 20

const UNDECODED: ReplyForm<WireEntries> = {
  ofScan: reply => WireEntries.ofScan(reply),
  ofRange: reply => WireEntries.ofRange(reply),
  lastIdOf: entries => entries.idAt(entries.length - 1),
  sizeOf: entries => entries.bytes.length,
}

/** What is to be read of one stream. */
interface Part {
  readonly key: string
  readonly range: Range
  readonly sampleBytes: number
}

export class StreamLines {
  /** How many streams have been read, with a fraction for each that is under way. */
  streamsDone = 0
  /** The first stream with dead letters that has been read. */
  letterStream: string | undefined

  /**
   * @param positions what earlier rounds of --follow have read
   * @param onTrim gets a sentence
   */
  constructor(
    private readonly server: Server,
    private readonly range: Range,
    private readonly filter: Filter,
    private readonly positions: Positions | undefined,
    private readonly onTrim: (notice: string) => void,
  ) {
    server.leaveEntriesUndecoded()
  }

  /** The entries that the streams have now, and that no earlier call has given. @param count the most to read */
  async *of(keys: readonly string[], count: number): Lines {
    const distinct = [...new Set(keys)]
    const infos = await Promise.all(distinct.map(key => this.server.infoOf(key)))
    const parts = distinct.flatMap((key, i) => {
      const range = this.#unread(key, infos[i])
      if (range !== undefined && infos[i]!.beginsWithLetter) this.letterStream ??= key
      return range === undefined ? [] : { key, range, sampleBytes: infos[i]!.sampleBytes }
    })
    this.streamsDone += keys.length - parts.length
    const pageBytes = Math.min(GROUP_BYTES / parts.length, PAGE_BYTES_MAX)
    let left = count
    for await (const page of merge(parts.map(part => this.#read(part, count, pageBytes)))) {
      const [lines, taken] = count === Infinity ? [page, 0] : firstLines(page, left)
      yield lines
      if ((left -= taken) === 0) return
    }
  }

  /** Ends at the stream's present head, so that a fast producer cannot keep a read going. */
  #unread(key: string, info: StreamInfo | undefined): Range | undefined {
    const seen = this.#seenOf(key, info)
    if (info === undefined || info.head === seen?.head) return undefined
    const { head, added, length, first = head + 1n } = info
    this.positions?.set(key, { head, added })
    const isResumed = seen !== undefined && seen.head >= this.range.from
    const from = isResumed ? seen!.head + 1n : this.range.from
    const to = head < this.range.to ? head : this.range.to
    if (from > to) return undefined
    if (from < first && added - (seen?.added ?? 0) > length) this.#tellOfStart(key, info, isResumed)
    return first > to ? undefined : { from: first > from ? first : from, to }
  }

  /** What earlier rounds have read of the stream that `key` has now. */
  #seenOf(key: string, info: StreamInfo | undefined): Seen | undefined {
    const seen = this.positions?.get(key)
    if (info === undefined) this.positions?.delete(key)
    if (seen === undefined || (info !== undefined && info.head >= seen.head && info.added >= seen.added)) return seen
    // A new stream has later times than the one before, so this is the old one, and its history must not come again.
    if (info?.first !== undefined && isTime(info.first) && info.first <= seen.head) {
      const back = { head: info.head < seen.head ? info.head : seen.head, added: info.added }
      this.onTrim(
        `${quoted(key)} has lost its latest entries, as in a failover. Reading goes on after ${idOf(back.head)}.`,
      )
      this.positions!.set(key, back)
      return back
    }
    this.onTrim(`${quoted(key)} has been deleted or replaced. Reading goes on with what it gets next.`)
    return undefined
  }

  /** The server counts what was trimmed together with what was deleted, and knows only the highest deleted ID. */
  #tellOfStart(key: string, { added, length, first, maxDeleted }: StreamInfo, isResumed: boolean): void {
    const rest = first === undefined ? 'it has no entries left' : `it now begins at ${idOf(first)}`
    if (isResumed)
      return this.onTrim(`Entries of ${quoted(key)} were trimmed or deleted before they were read: ${rest}.`)
    if (maxDeleted === 0n) return this.onTrim(`The start of ${quoted(key)} has been trimmed: ${rest}.`)
    if (added - length === 1) return
    const hasHole = first !== undefined && maxDeleted > first
    this.onTrim(
      `The first entries of ${quoted(key)} ${hasHole ? 'may have' : 'have'} been deleted or trimmed: ${rest}.`,
    )
  }

  async *#read({ key, range, sampleBytes }: Part, count: number, pageBytes: number): Source {
    const stream = bytesOf(key)
    const conditions = this.filter.words
    const query = { start: idOf(range.from), end: idOf(range.to), count, conditions, pageBytes, sampleBytes }
    let [from, share] = [range.from, 0]
    for await (const { entries, next } of scanPages(this.server.connection, stream, query, UNDECODED)) {
      const found = entries.length === 0 ? undefined : positionOf(entries.idAt(0)!)
      const checked = found === from ? undefined : this.#checkTrim(key, from, found)
      const lines = jsonLines(stream, entries, takePooled)
      release(entries.bytes)
      await checked
      if (next !== undefined) from = positionAt(next)
      const reached = next === undefined ? 1 : shareBefore(from, range)
      this.streamsDone += reached - share
      share = reached
      yield lines
      release(lines)
      // After a page with few matches, the next one may take long.
      if (next !== undefined && conditions.length > 0) yield idOf(from)
    }
  }

  /** A trim may have overtaken the read. @param found the first entry of the page that was asked for at `from` */
  async #checkTrim(key: string, from: Position, found: Position | undefined): Promise<void> {
    const info = await this.server.infoOf(key)
    const first = info?.first
    if (first !== undefined && (first <= from || first > (found ?? first))) return
    const what = info === undefined ? 'was deleted' : info.maxDeleted < from ? 'was trimmed' : 'lost its first entries'
    this.onTrim(`${quoted(key)} ${what} during the read, so entries from ${idOf(from)} on may be missing.`)
  }
}

// Estimates what streams take on the disk, finds the largest, and sums them by key prefix. The console and
// `millrace stats` both use it, and so agree.

import { unlessCorrupt } from '../base/errors.js'
import { ID_MAX } from '../base/stream-id.js'
import { compressedBytesOf, FILLED_BYTES_MAX, filledBytes, WIRE_BODY_BYTES_MAX } from '../storage/pages/page-fill.js'
import { occupiedBytes } from '../storage/row.js'
import { Stream } from '../types/stream/stream-api.js'
import type { StreamValue } from '../types/stream/stream-api.js'

/** A stream gets one sample for each so many bytes, up to SAMPLES_MAX. */
const BYTES_PER_SAMPLE = 1 << 20
const SAMPLES_MAX = 4
/** Beyond twice this many, the smaller prefixes join the rest. */
const PREFIXES_KEPT = 5000
const PREFIX = /[^:/.]{0,256}[:/.]/y

const sample = Buffer.alloc(FILLED_BYTES_MAX)

/** Up to `bytes` of the entries from `rank` on, valid until the next call. */
function sampleAt(stream: StreamValue, rank: number, bytes: number): Buffer {
  const start = stream.idAtRank(rank)
  let length = 0
  for (const run of stream.range(start, ID_MAX, stream.countFitting(start, stream.length, bytes))) {
    length += run.bytes.copy(sample, length, run.from, run.to)
  }
  return sample.subarray(0, length)
}

/** The share of its bytes that a page of entries keeps on the disk. */
function keptShare(stream: StreamValue, rank: number): number {
  const compression = stream instanceof Stream ? stream.compression : 'lz4'
  const first = sampleAt(stream, rank, WIRE_BODY_BYTES_MAX)
  const ratio = compressedBytesOf(first, compression) / first.length
  // Chunks share their blocks, so they are not rounded.
  if (!(stream instanceof Stream)) return ratio
  const page = sampleAt(stream, rank, filledBytes(ratio, compression))
  return occupiedBytes(compressedBytesOf(page, compression)) / page.length
}

/** Compresses a few samples of the entries as a checkpoint would. Groups and policies count uncompressed. */
export function diskBytesOf(stream: StreamValue): number {
  const { length, entryBytes } = stream
  const samples = Math.min(Math.ceil(entryBytes / BYTES_PER_SAMPLE), SAMPLES_MAX, length)
  let share = 0
  for (let i = 0; i < samples; i++) {
    share += unlessCorrupt(() => keptShare(stream, Math.floor((i * length) / samples)), 1) / samples
  }
  return Math.round(stream.memoryUsage() - entryBytes * (1 - share))
}

export interface Size {
  readonly streams: number
  readonly diskBytes: number
}

export const largestFirst = (a: { diskBytes: number }, b: { diskBytes: number }): number => b.diskBytes - a.diskBytes

/** Takes any number of streams in bounded memory. Keys are latin1. */
export class SizeTally<Item extends { readonly key: string; readonly diskBytes: number }> {
  readonly total = { streams: 0, diskBytes: 0 }
  #prefixes = new Map<string, { prefix: string; streams: number; diskBytes: number }>()
  #largest: Item[] = []
  #smallestKept = -1

  /** @param under what all keys begin with. A prefix goes on from there to the next `:`, `/` or `.`. */
  constructor(
    private readonly top: number,
    private readonly under = '',
  ) {}

  add(item: Item): void {
    const { key, diskBytes } = item
    this.total.streams++
    this.total.diskBytes += diskBytes
    if (diskBytes > this.#smallestKept && this.#largest.push(item) > 2 * this.top) {
      this.#smallestKept = this.largest().at(-1)?.diskBytes ?? Infinity
    }
    PREFIX.lastIndex = this.under.length
    if (!PREFIX.test(key)) return
    const prefix = key.slice(0, PREFIX.lastIndex)
    const sum = this.#prefixes.get(prefix) ?? { prefix, streams: 0, diskBytes: 0 }
    sum.streams++
    sum.diskBytes += diskBytes
    if (this.#prefixes.set(prefix, sum).size <= 2 * PREFIXES_KEPT) return
    this.#prefixes = new Map(this.prefixes(PREFIXES_KEPT).map(kept => [kept.prefix, { ...kept }]))
  }

  largest(): Item[] {
    this.#largest = this.#largest.sort(largestFirst).slice(0, this.top)
    return [...this.#largest]
  }

  /** The largest first. Among very many, a sum may lack small streams that came early. */
  prefixes(count: number): (Size & { readonly prefix: string })[] {
    return [...this.#prefixes.values()].sort(largestFirst).slice(0, count)
  }
}

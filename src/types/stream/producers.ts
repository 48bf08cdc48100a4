// The idempotent producers of a stream, and the order in which they expire, which does not depend on what is loaded.

import { assert } from '../../base/assert.js'
import { unlessCorrupt } from '../../base/errors.js'
import { PartTable } from './part-table.js'
import { DeletedRow, Producer } from './producer.js'

/** Two array elements, with the spare room of a growing array. */
const QUEUED_BYTES = 20
/** The producers that one added entry deletes. Those that stay are expired, so no client can tell. */
export const EXPIRED_AT_ONCE = 64
/** Rows read or made before other clients get their turn. */
export const READ_AT_ONCE = 2048

/** The figures of an unloaded producer: KNOWN of its IDs were added at SECOND or later, and no others still count. */
const FIGURE = { BYTES: 0, KNOWN: 1, SECOND: 2, BUCKETS: 3 } as const

/** Rounds down, so that the figure stays a lower bound. */
const secondOf = (ms: number): number => Math.min(Math.max(Math.floor(ms / 1000), 0), 2 ** 32 - 1)

export class Producers extends PartTable<Producer> {
  /** A binary min-heap with one item for each producer: a lower bound of its lastMs, and its number for ties. */
  readonly #times: number[] = []
  readonly #numbers: number[] = []
  /** No ID from this time on is missing from the figures. */
  #countedFromMs = -Infinity
  /** For deleteAll(). Allocating them takes most of its time. */
  #blanks: DeletedRow[] | undefined

  protected get kind(): 'producer' {
    return 'producer'
  }

  protected decode(key: Buffer, value: Buffer): Producer {
    return Producer.decode(this.parent.rows, this.parent.object, key, value)
  }

  protected figuresOf(producer: Producer): number[] {
    const { bucketCount, sizeAtMost } = producer
    // Buckets are not read for this. The second 0 leaves that to the next count.
    return [
      producer.memoryUsage(),
      sizeAtMost,
      bucketCount > 0 ? 0 : secondOf(producer.knownFrom(0).firstMs),
      bucketCount,
    ]
  }

  memoryUsage(): number {
    let bytes = 0
    this.eachUnloaded((_id, figures, at) => (bytes += figures[at + FIGURE.BYTES]))
    for (const producer of this.loaded()) bytes += producer.memoryUsage()
    return bytes
  }

  /** Counts the IDs from `addedMsMin` on, and their producers. Reads only those whose IDs have expired meanwhile. */
  countFrom(addedMsMin: number): { producers: number; ids: number } {
    const counts = { producers: 0, ids: 0 }
    const add = (known: number): void => {
      counts.ids += known
      if (known > 0) counts.producers++
    }
    const hasSteppedBack = addedMsMin < this.#countedFromMs
    this.#countedFromMs = Math.max(this.#countedFromMs, addedMsMin)
    let emptied = 0
    this.eachUnloaded((id, figures, at) => {
      const second = figures[at + FIGURE.SECOND]
      if (hasSteppedBack || second === 0 || second * 1000 < addedMsMin) {
        this.inspectStored(id, producer => {
          const { count, firstMs } = producer.knownFrom(addedMsMin)
          figures[at + FIGURE.KNOWN] = count
          figures[at + FIGURE.SECOND] = secondOf(firstMs)
        })
        // Only these are sure to need no read in the next run.
        if (!hasSteppedBack && figures[at + FIGURE.KNOWN] === 0 && ++emptied === READ_AT_ONCE)
          this.parent.rows.misses.yield()
      }
      add(figures[at + FIGURE.KNOWN])
    })
    this.#countedFromMs = addedMsMin
    for (const producer of this.loaded()) {
      if (producer.lastMs >= addedMsMin) producer.preload()
      add(producer.knownFrom(addedMsMin).count)
    }
    return counts
  }

  protected override onScanned(producer: Producer): void {
    this.#push(producer.lastMs, producer.number)
  }

  /** @param lastMs the time of the youngest entry that the caller is about to add */
  create(number: number, name: string, lastMs: number): Producer {
    const { rows, object } = this.parent
    const producer = new Producer(rows, object, number, name)
    rows.markDirty(producer)
    this.insert(producer)
    this.#push(lastMs, number)
    return producer
  }

  /**
   * Makes the producer with this number equal that of another stream, or removes it. The caller has marked the stream
   * dirty. A removed producer's item stays in the heap, where expired() passes over it.
   */
  copy(number: number, source: Producer | undefined): void {
    const known = this.withId(number)
    const exists = source !== undefined && source.sizeAtMost > 0
    const outdated = exists ? this.get(source.name) : known
    if (outdated !== undefined && (outdated !== known || !exists)) {
      outdated.remove()
      this.erase(outdated)
    }
    if (exists) (known ?? this.create(number, source.name, source.lastMs)).copyFrom(source)
  }

  /** Loads the first few of those without an entry from `addedMsMin` on. A corrupt one is left out. @throws PageMiss */
  expired(addedMsMin: number): Producer[] {
    this.open()
    const { misses } = this.parent.rows
    const found: Producer[] = []
    const isDue = (): boolean => found.length < EXPIRED_AT_ONCE && this.#times.length > 0 && this.#times[0] < addedMsMin
    try {
      for (let reads = 1; isDue(); reads++) {
        if (reads === READ_AT_ONCE) misses.yield()
        const [time, number] = [this.#times[0], this.#numbers[0]]
        const read = (): Producer | undefined => {
          const producer = this.peek(number)
          return producer === undefined || producer.lastMs > time ? producer : this.withId(number)
        }
        const producer = misses.blocking(() => unlessCorrupt(read, undefined))
        this.#pop()
        if (producer === undefined) continue
        if (producer.lastMs > time) this.#push(producer.lastMs, number)
        else found.push(producer)
      }
    } finally {
      for (const { lastMs, number } of found) this.#push(lastMs, number)
    }
    return found
  }

  /** No producer has its last entry before this time; Infinity without producers. @throws PageMiss */
  get lastMsMin(): number {
    this.open()
    return this.size === 0 ? Infinity : this.#times[0]
  }

  /** Deletes what expired() gives. The caller has marked the stream dirty. */
  expire(addedMsMin: number): void {
    for (const producer of this.expired(addedMsMin)) {
      assert(this.#pop() === producer.number, 'expired producers are the first of the heap')
      producer.remove()
      this.erase(producer)
    }
  }

  /** Does the part of deleteAll() during which other clients may run. @throws PageMiss, CorruptionError */
  prepareDeleteAll(): void {
    const { rows, object } = this.parent
    this.open()
    const blanks = (this.#blanks ??= [])
    const fill = (count: number): void => {
      while (blanks.length < count) if (blanks.push(new DeletedRow(object)) % READ_AT_ONCE === 0) rows.misses.yield()
    }
    fill(this.size)
    let buckets = 0
    this.eachUnloaded((_id, figures, at) => (buckets += figures[at + FIGURE.BUCKETS]))
    for (const producer of this.loaded()) buckets += producer.bucketCount
    fill(this.size + buckets)
  }

  /** Right after prepareDeleteAll(): deletes all rows without reading any. The table is not used afterwards. */
  deleteAll(): void {
    const { rows } = this.parent
    const deleteRow = (number: number, bucket = -1): void => {
      const row = this.#blanks!.pop()!
      // As an integer: a double would change the shape of every blank.
      row.number = number >>> 0
      row.bucket = bucket
      rows.markDirty(row)
    }
    this.eachUnloaded((number, figures, at) => {
      for (let bucket = -1; bucket < figures[at + FIGURE.BUCKETS]; bucket++) deleteRow(number, bucket)
    })
    // Marking a producer of the running checkpoint would encode it.
    for (const producer of this.loaded()) {
      if (producer.dirtyEpoch === rows.epoch) producer.removed = true
      else deleteRow(producer.number)
      if (producer.bucketCount > 0) producer.deleteBuckets(bucket => deleteRow(producer.number, bucket))
    }
    this.release()
  }

  /** The stream is being dropped or unloaded. */
  release(): void {
    for (const producer of this.loaded()) producer.release()
    this.parent.rows.cache.heldBytes -= this.#times.length * QUEUED_BYTES
    this.close()
  }

  #push(time: number, number: number): void {
    const times = this.#times
    let at = times.length
    for (
      let parent = (at - 1) >> 1;
      at > 0 && this.#follows(parent, time, number);
      at = parent, parent = (at - 1) >> 1
    ) {
      this.#put(at, times[parent], this.#numbers[parent])
    }
    this.#put(at, time, number)
    this.parent.rows.cache.heldBytes += QUEUED_BYTES
  }

  #pop(): number {
    const times = this.#times
    const numbers = this.#numbers
    const first = numbers[0]
    const last = times.length - 1
    let at = 0
    for (let child = 1; child < last; at = child, child = 2 * at + 1) {
      if (child + 1 < last && this.#follows(child, times[child + 1], numbers[child + 1])) child++
      if (this.#follows(child, times[last], numbers[last])) break
      this.#put(at, times[child], numbers[child])
    }
    this.#put(at, times[last], numbers[last])
    times.length = numbers.length = last
    this.parent.rows.cache.heldBytes -= QUEUED_BYTES
    return first
  }

  #follows(at: number, time: number, number: number): boolean {
    return (this.#times[at] - time || this.#numbers[at] - number) > 0
  }

  #put(at: number, time: number, number: number): void {
    this.#times[at] = time
    this.#numbers[at] = number
  }
}

// The idempotence window of a stream in pages, with a record for each producer. It is read when it is first needed:
// most streams have none.
//
// Section of the stream's head. Version by that of the head; frozen, see docs/format/stream.md.
// offset  size  field                          offset  size  field
//      0     4  duration, seconds                  16     8  duplicates found, ever
//      4     4  entries per producer               24     4  number of the next producer
//      8     8  entries added with an ID, ever     28     4  producer rows

import { hash } from 'node:crypto'
import type { Mutable } from 'millrace-shared/mutable'
import { CorruptionError } from '../../base/errors.js'
import type { StreamId } from '../../base/stream-id.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import { getCount, putCount } from './count.js'
import { addedMsMin, expiryMsOf } from './idempotence-window.js'
import type {
  IdempotenceFigures,
  IdempotenceLimits,
  IdempotenceTotals,
  IdempotenceWindow,
} from './idempotence-window.js'
import { DIGEST_BYTES } from './known-ids.js'
import type { Producer } from './producer.js'
import { Producers } from './producers.js'

export const IDEMPOTENCE = {
  DURATION: 0,
  SIZE_MAX: 4,
  ADDED: 8,
  DUPLICATES: 16,
  NEXT_PRODUCER: 24,
  PRODUCERS: 28,
  BYTES: 32,
} as const

const [GIVEN, AUTOMATIC] = [Buffer.from('m'), Buffer.from('a')]

/** The digest that stands for an idempotent ID as the client gave it. */
export function digestOfId(id: Uint8Array): string {
  return digestOf([GIVEN, id])
}

/** As digestOfId(), worked out of fields and values: their pairs count, not the order of the pairs. */
export function digestOfPairs(pairs: readonly Uint8Array[]): string {
  const digests: string[] = []
  for (let i = 0; i < pairs.length; i += 2) {
    const length = Buffer.allocUnsafe(4)
    length.writeUInt32BE(pairs[i].length)
    digests.push(digestOf([length, pairs[i], pairs[i + 1]]))
  }
  return digestOf([AUTOMATIC, Buffer.from(digests.sort().join(''), 'latin1')])
}

/** One call costs a third of a Hash object. */
function digestOf(parts: readonly Uint8Array[]): string {
  return hash('sha256', Buffer.concat(parts), 'latin1').slice(0, DIGEST_BYTES)
}

export class Idempotence implements IdempotenceWindow {
  lastWasDuplicate = false
  readonly #onChange: () => void
  /** Undefined until the first use; then they are the stream's own. */
  readonly limits: IdempotenceLimits | undefined = undefined
  #added = 0
  #duplicates = 0
  #nextProducer = 1
  #producers: Producers

  /** @param onChange called before the section changes */
  constructor(rows: Rows, object: StoreObject, onChange: () => void, section?: Buffer) {
    this.#onChange = onChange
    if (section === undefined || section.length === 0) {
      this.#producers = new Producers({ rows, object }, 0)
      return
    }
    if (section.length !== IDEMPOTENCE.BYTES) {
      throw new CorruptionError(`stream ${object.id} has ${section.length} bytes about idempotence`)
    }
    this.limits = {
      durationS: section.readUInt32BE(IDEMPOTENCE.DURATION),
      sizeMax: section.readUInt32BE(IDEMPOTENCE.SIZE_MAX),
    }
    this.#added = Number(getCount(section, IDEMPOTENCE.ADDED))
    this.#duplicates = Number(getCount(section, IDEMPOTENCE.DUPLICATES))
    this.#nextProducer = section.readUInt32BE(IDEMPOTENCE.NEXT_PRODUCER)
    this.#producers = new Producers({ rows, object }, section.readUInt32BE(IDEMPOTENCE.PRODUCERS))
  }

  /** Undefined when it was never used. */
  encode(): Buffer | undefined {
    if (this.limits === undefined) return undefined
    const section = Buffer.alloc(IDEMPOTENCE.BYTES)
    section.writeUInt32BE(this.limits.durationS, IDEMPOTENCE.DURATION)
    section.writeUInt32BE(this.limits.sizeMax, IDEMPOTENCE.SIZE_MAX)
    putCount(section, IDEMPOTENCE.ADDED, this.#added)
    putCount(section, IDEMPOTENCE.DUPLICATES, this.#duplicates)
    section.writeUInt32BE(this.#nextProducer, IDEMPOTENCE.NEXT_PRODUCER)
    section.writeUInt32BE(this.#producers.size, IDEMPOTENCE.PRODUCERS)
    return section
  }

  find(producer: string, digest: string, nowMs: number): StreamId | undefined {
    if (this.limits === undefined) return undefined
    const oldestMs = addedMsMin(this.limits, nowMs)
    const known = this.#producers.get(producer)?.find(digest, oldestMs)
    // add() follows a change, when other clients can no longer run.
    if (known === undefined) this.#producers.expired(oldestMs)
    return known
  }

  get nextExpiryMs(): number {
    return expiryMsOf(this.limits, this.#producers.lastMsMin)
  }

  hasExpired(nowMs: number): boolean {
    return this.limits !== undefined && this.#producers.expired(addedMsMin(this.limits, nowMs)).length > 0
  }

  expire(nowMs: number): void {
    if (!this.hasExpired(nowMs)) return
    this.#onChange()
    this.#producers.expire(addedMsMin(this.limits!, nowMs))
  }

  adopt(this: Mutable<Idempotence>, limits: IdempotenceLimits, added: number, duplicates: number): void {
    this.#onChange()
    this.limits = limits
    this.#added = added
    this.#duplicates = duplicates
  }

  get table(): Producers {
    return this.#producers
  }

  /** Takes over all of `source` but its producers. */
  copyTotals(source: Idempotence): void {
    this.adopt({ ...source.limits! }, source.#added, source.#duplicates)
    this.#nextProducer = source.#nextProducer
  }

  countDuplicate(): void {
    this.#onChange()
    this.#duplicates++
    this.lastWasDuplicate = true
  }

  add(
    this: Mutable<Idempotence>,
    name: string,
    digest: string,
    id: StreamId,
    addedMs: number,
    defaults: IdempotenceLimits,
  ): void {
    const known = this.#producers.get(name)
    this.#onChange()
    const limits = (this.limits ??= { ...defaults })
    const oldestMs = addedMsMin(limits, addedMs)
    const producer = known ?? this.#producers.create(this.#nextProducer++, name, addedMs)
    producer.add(digest, id, addedMs, oldestMs, limits.sizeMax)
    this.#producers.expire(oldestMs)
    this.#added++
    this.lastWasDuplicate = false
  }

  configure(this: Mutable<Idempotence>, limits: Partial<IdempotenceLimits>, defaults: IdempotenceLimits): boolean {
    const { durationS, sizeMax } = this.limits ?? defaults
    const wanted = { durationS: limits.durationS ?? durationS, sizeMax: limits.sizeMax ?? sizeMax }
    const differs = wanted.durationS !== durationS || wanted.sizeMax !== sizeMax
    if (this.limits !== undefined && !differs) return false
    this.#producers.prepareDeleteAll()
    this.#onChange()
    this.limits = wanted
    if (!differs) return false
    this.#producers.deleteAll()
    this.#producers = new Producers(this.#producers.parent, 0)
    return true
  }

  figures(nowMs: number, defaults: IdempotenceLimits): IdempotenceFigures {
    const limits = this.limits ?? defaults
    const { producers, ids } = this.#producers.countFrom(addedMsMin(limits, nowMs))
    return { ...limits, producers, ids, added: this.#added, duplicates: this.#duplicates }
  }

  get totals(): IdempotenceTotals | undefined {
    return this.limits && { ...this.limits, added: this.#added, duplicates: this.#duplicates }
  }

  /** The stream is being dropped or unloaded: its producers count no more. */
  release(): void {
    this.#producers.release()
  }

  memoryUsage(): number {
    return this.#producers.memoryUsage()
  }

  producers(): readonly Producer[] {
    return this.#producers.all()
  }

  get producerCount(): number {
    return this.#producers.size
  }

  /** Ascending. */
  producerNumbers(): Float64Array {
    return this.#producers.numbers()
  }

  /** For reading only. An unloaded producer stays so. */
  peekProducer(number: number): Producer | undefined {
    return this.#producers.peek(number)
  }

  hasProducer(name: string): boolean {
    return this.#producers.get(name) !== undefined
  }

  producersToCopy(): Iterable<Producer> {
    return this.#producers.toCopy()
  }
}

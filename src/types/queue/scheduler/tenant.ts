// The state of one FAIRBY value. Layout: docs/format/delivery.md.

import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'
import type { Usage } from './token-bucket.js'

/** What keeps a tenant's waiting entries from their turn. Stored. */
export const Limit = { None: 0, InFlight: 1, Rate: 2, Pause: 3 } as const
export type Limit = (typeof Limit)[keyof typeof Limit]

/** Which of the optional parts follow. Stored. */
const HAS_BUCKET = 1
const HAS_EPOCH = 2
/** An estimate for a tenant, and for each of its levels. */
const OBJECT_BYTES = 192

/** A tenant's sub-queue of one priority. */
export interface Level {
  /** The first byte of the sub-queue's name. */
  readonly level: string
  count: number
  /** Deliveries in the current turn. */
  served: number
  /** Its place in the order of turns, which it keeps while its turn is suspended. Empty before it has one. */
  place: string
  /** Where the ready set has it. Empty when it is not ready. */
  storedPlace: string
}

export class Tenant implements Usage {
  /** Entries without an owner, in its sub-queues or not. */
  waiting = 0
  /** Complete only while the group limits tenants. */
  inFlight = 0
  used = 0
  usedAtMs = 0
  /** When its token bucket or its pause is looked at again; 0 for never. */
  refillMs = 0
  limit: Limit = Limit.None
  levels: Level[] = []

  /** @param epoch see Tenants.clear() */
  constructor(
    readonly key: string,
    readonly epoch: number,
  ) {}

  /** Of a state from another epoch, only the token bucket counts. @throws CorruptionError */
  static decode(key: string, epoch: number, bytes: Buffer): Tenant {
    const reader = new ByteReader(bytes, 'the state of a tenant')
    const tenant = new Tenant(key, epoch)
    tenant.waiting = reader.varint()
    tenant.inFlight = reader.varint()
    tenant.limit = reader.u8() as Limit
    for (let left = reader.varint(); left > 0; left--) {
      const [level, count, served] = [String.fromCharCode(reader.u8()), reader.varint(), reader.varint()]
      const place = reader.sizedText()
      if (count === 0) Object.assign(tenant.level(level), { served, place })
      else tenant.levels.push({ level, count, served, place, storedPlace: place })
    }
    const parts = reader.u8()
    if (parts & HAS_BUCKET) {
      tenant.used = reader.f64()
      tenant.usedAtMs = reader.u48()
      tenant.refillMs = reader.u48()
    }
    const storedEpoch = parts & HAS_EPOCH ? reader.varint() : 0
    reader.end()
    if (storedEpoch === epoch) return tenant
    const { used, usedAtMs, refillMs } = tenant
    return Object.assign(new Tenant(key, epoch), { used, usedAtMs, refillMs })
  }

  encode(): Buffer {
    const writer = new ByteWriter(64)
    writer.varint(this.waiting)
    writer.varint(this.inFlight)
    writer.u8(this.limit)
    // A kept place is an item without members, because every release takes the place of the others to be in the tree.
    let items = 0
    for (const { count, place, storedPlace } of this.levels) items += Number(count > 0) + Number(place !== storedPlace)
    writer.varint(items)
    for (const level of this.levels) if (level.count > 0) writeLevel(writer, level, level.count, level.storedPlace)
    for (const level of this.levels) if (level.place !== level.storedPlace) writeLevel(writer, level, 0, level.place)
    const hasBucket = this.used + this.refillMs > 0
    writer.u8((hasBucket ? HAS_BUCKET : 0) | (this.epoch > 0 ? HAS_EPOCH : 0))
    if (hasBucket) {
      writer.f64(this.used)
      writer.u48(this.usedAtMs)
      writer.u48(this.refillMs)
    }
    if (this.epoch > 0) writer.varint(this.epoch)
    return writer.done()
  }

  /** Makes it what decode() would return, so that the time of a checkpoint changes no result. */
  normalize(): this {
    const { levels } = this
    if (this.used + this.refillMs === 0) this.usedAtMs = 0
    if (levels.every(({ count }) => count > 0)) return this
    const suspended = levels.filter(({ count, place }) => count <= 0 && place !== '')
    this.levels = levels.filter(({ count }) => count > 0).concat(suspended)
    return this
  }

  get memoryBytes(): number {
    return (1 + this.levels.length) * OBJECT_BYTES
  }

  get isEmpty(): boolean {
    return this.waiting + this.inFlight + this.used + this.refillMs === 0
  }

  /** Adds it if need be. */
  level(level: string): Level {
    for (const known of this.levels) if (known.level === level) return known
    const added = { level, count: 0, served: 0, place: '', storedPlace: '' }
    this.levels.push(added)
    return added
  }
}

function writeLevel(writer: ByteWriter, { level, served }: Level, count: number, place: string): void {
  writer.u8(level.charCodeAt(0))
  writer.varint(count)
  writer.varint(served)
  // For so few bytes, a loop is cheaper than a call into the runtime.
  writer.varint(place.length)
  for (let i = 0; i < place.length; i++) writer.u8(place.charCodeAt(i))
}

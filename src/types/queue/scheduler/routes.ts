// The routes of a group's pending entries. A change of the policy outdates them all in constant time, by raising an
// epoch. They are kept, since an entry that was deleted in flight has no other record of its lane and its tenant.

import { idKey } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { BufferedMap } from './buffered-map.js'
import type { ValueCodec } from './buffered-map.js'
import { NUMBER_BYTES, numberKey, TREE } from './keys.js'
import { laneOf, NO_VALUE, subQueueOf } from './route.js'
import type { Route } from './route.js'

/** Counters in the policy's state: the present epoch, and the first ones whose lanes and tenants still hold. */
const EPOCH = 'route-epoch'
const LANES_SINCE = 'lanes-since'
const TENANTS_SINCE = 'tenants-since'
/** Precedes the epoch of a stored route, unless that is 0. No route begins with it. */
const TAG = '\xfe'
const TAG_BYTES = TAG.length + NUMBER_BYTES
const TEXT: ValueCodec<string> = {
  encode: text => text,
  decode: bytes => bytes.latin1Slice(),
  memoryBytes: text => text.length,
}

/** The parts of a route that a change of the policy leaves true. */
export interface KeptParts {
  readonly lanes: boolean
  readonly tenants: boolean
}

export class Routes {
  readonly #record: PolicyRecord
  readonly #tree: BufferedMap<string>

  constructor(record: PolicyRecord) {
    this.#record = record
    this.#tree = new BufferedMap(record.tree(TREE.ROUTES), TEXT)
  }

  /** Including outdated ones. */
  get count(): number {
    return this.#tree.count
  }

  get mayBeOutdated(): boolean {
    return this.#record.counter(EPOCH) > 0
  }

  /** Empty if it is outdated. */
  get(id: StreamId): Route {
    const text = this.#stored(id)
    if (text === '' || !this.mayBeOutdated) return text
    return text.startsWith(this.#tag(EPOCH)) ? text.slice(TAG_BYTES) : ''
  }

  /** What is still true of a route, outdated or not. */
  surviving(id: StreamId): Route {
    const text = this.#stored(id)
    if (text === '' || !this.mayBeOutdated) return text
    const [tag, route] =
      text[0] === TAG ? [text.slice(0, TAG_BYTES), text.slice(TAG_BYTES)] : [TAG + numberKey(0), text]
    const lane = tag >= this.#tag(LANES_SINCE) ? laneOf(route) : ''
    const subQueue = tag >= this.#tag(TENANTS_SINCE) ? subQueueOf(route) : ''
    return subQueue === '' ? lane : (lane || NO_VALUE) + subQueue
  }

  set(id: StreamId, route: Route): void {
    if (route !== '') this.#tree.set(idKey(id), this.mayBeOutdated ? this.#tag(EPOCH) + route : route)
    else if (this.#tree.delete(idKey(id)) && this.count === 0) this.#resetEpochs()
  }

  outdate({ lanes, tenants }: KeptParts): void {
    const record = this.#record
    if (this.count === 0 || !(lanes || tenants)) {
      this.#tree.clear()
      return this.#resetEpochs()
    }
    record.count(EPOCH)
    if (!lanes) record.setCounter(LANES_SINCE, record.counter(EPOCH))
    if (!tenants) record.setCounter(TENANTS_SINCE, record.counter(EPOCH))
  }

  #resetEpochs(): void {
    if (this.mayBeOutdated)
      for (const name of [EPOCH, LANES_SINCE, TENANTS_SINCE]) this.#record.setValue(name, undefined)
  }

  #stored(id: StreamId): string {
    return this.count === 0 ? '' : (this.#tree.get(idKey(id)) ?? '')
  }

  #tag(counter: string): string {
    return TAG + numberKey(this.#record.counter(counter))
  }
}

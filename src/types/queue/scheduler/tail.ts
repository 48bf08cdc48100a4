// Counts the few entries that an indexed group has yet to index. It is only in memory, and reads each entry once, so
// that a command can ask after every XADD.

import { equalIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { ReadStream } from '../../stream/stream-value.js'
import { laneOf, subQueueOf, tenantOf } from './route.js'
import type { Router } from './route.js'

export class Tail {
  /** Entries that FILTER lets through. */
  accepted = 0
  hasLanes = false
  readonly #byTenant = new Map<string, number>()
  #entries = 0
  #lastId: StreamId

  /** @param after the last ID that the group has looked at */
  constructor(
    private readonly router: Router,
    private readonly after: StreamId,
  ) {
    this.#lastId = after
  }

  /** @param key of a tenant */
  acceptedOf(key: string): number {
    return this.#byTenant.get(key) ?? 0
  }

  /** Whether the stream's `entries` after `after` begin with those that it has counted. */
  isStartOf(stream: ReadStream, router: Router, after: StreamId, entries: number): boolean {
    if (router !== this.router || !equalIds(after, this.after)) return false
    return this.#entries + stream.countAfter(this.#lastId) === entries
  }

  /** Until it has counted so many. @throws PageMiss */
  extend(stream: ReadStream, entries: number): void {
    if (entries === this.#entries) return
    for (const run of stream.range(nextId(this.#lastId)!, ID_MAX, entries - this.#entries)) {
      for (const { firstId, bytes, from, to } of run.singly()) {
        const route = this.router.routeIfAccepted(bytes, from, to)
        this.#entries++
        this.#lastId = firstId
        if (route === undefined) continue
        const key = tenantOf(subQueueOf(route))
        this.#byTenant.set(key, this.acceptedOf(key) + 1)
        this.hasLanes ||= laneOf(route) !== ''
        this.accepted++
      }
    }
  }
}

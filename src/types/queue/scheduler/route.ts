// What the fields of an entry say about its delivery: its lane for ORDERBY, and its sub-queue for PRIORITYBY and
// FAIRBY. Layout: docs/format/delivery.md.

import { hash } from 'node:crypto'
import type { StreamId } from '../../../base/stream-id.js'
import { FieldFinder } from '../delivery/entry-fields.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { WireSlice } from '../../stream/entries/entry-run.js'

/** A value key for the lane, and then optionally a sub-queue: a level and the tenant's value key. Empty for neither. */
export type Route = string

export interface RoutedEntry {
  readonly id: StreamId
  readonly route: Route
}

/** Shorter values are their own key; others are hashed to this length. */
const HASH_BYTES = 40
/** The value key of an entry without the field. */
export const NO_VALUE = '\xff'
const PRIORITY_MAX = 255
/** Of a *plain* entry, which has no ORDERBY value, no tenant and the lowest priority. */
export const PLAIN_SUB_QUEUE = String.fromCharCode(PRIORITY_MAX) + NO_VALUE
export const PLAIN_ROUTE: Route = NO_VALUE + PLAIN_SUB_QUEUE
const PRIORITY = /^(0|[1-9]\d{0,2})$/
const [LANE, TENANT, LEVEL, FILTER] = [0, 1, 2, 3]

/** No value key is a prefix of another. */
export function valueKey(bytes: Buffer, from = 0, to: number = bytes.length): string {
  if (to - from < HASH_BYTES) return String.fromCharCode(to - from) + bytes.latin1Slice(from, to)
  return String.fromCharCode(HASH_BYTES) + hash('sha512', bytes.subarray(from, to), 'latin1').slice(0, HASH_BYTES)
}

export function isValueKey(key: string): boolean {
  return key === NO_VALUE || (key.length === 1 + key.charCodeAt(0) && key.length <= 1 + HASH_BYTES)
}

/** @param value latin1 */
export function tenantKey(value: string): string {
  return valueKey(Buffer.from(value, 'latin1'))
}

/** Undefined when the value is missing or hashed. */
export function valueOfKey(key: string): string | undefined {
  return key.charCodeAt(0) < HASH_BYTES ? key.slice(1) : undefined
}

function laneEnd(route: Route): number {
  return route === '' ? 0 : route[0] === NO_VALUE ? 1 : 1 + route.charCodeAt(0)
}

/** Empty for an entry that is not ordered. It is itself a route. */
export function laneOf(route: Route): string {
  return route === '' || route[0] === NO_VALUE ? '' : route.slice(0, laneEnd(route))
}

/** Empty outside an indexed group. Sub-queues sort by priority, highest first. */
export function subQueueOf(route: Route): string {
  return route.slice(laneEnd(route))
}

export function tenantOf(subQueue: string): string {
  return subQueue.slice(1)
}

/** Reads entries under one policy. */
export class Router {
  readonly #fields: FieldFinder
  readonly #accepted: ReadonlySet<string> | undefined
  readonly #acceptedBytesMax: number

  constructor(readonly policy: GroupPolicy) {
    const values = JSON.parse(policy.filterValues ?? '[]') as string[]
    this.#fields = new FieldFinder([policy.orderBy, policy.fairBy, policy.priorityBy, policy.filter])
    this.#accepted = policy.filter === undefined ? undefined : new Set(values)
    this.#acceptedBytesMax = values.reduce((max, value) => Math.max(max, value.length), 0)
  }

  /** False if all entries pass and have the same route, so that none has to be read. */
  get readsFields(): boolean {
    const { orderBy, fairBy, priorityBy, filter } = this.policy
    return (orderBy ?? fairBy ?? priorityBy ?? filter) !== undefined
  }

  /** Whether FILTER lets the entry through. */
  accepts(entry: WireSlice): boolean {
    if (this.#accepted === undefined) return true
    this.#fields.find(entry.bytes, entry.from, entry.to)
    return this.#isAccepted(entry.bytes)
  }

  /** As accepts(), given the entry's value of the field that FILTER names. */
  acceptsValue(value: Buffer | undefined): boolean {
    if (this.#accepted === undefined) return true
    return value !== undefined && value.length <= this.#acceptedBytesMax && this.#accepted.has(value.latin1Slice())
  }

  route({ bytes, from, to }: WireSlice, withSubQueue: boolean): Route {
    if (!withSubQueue && this.policy.orderBy === undefined) return ''
    this.#fields.find(bytes, from, to)
    const lane = this.#keyOf(bytes, LANE)
    return withSubQueue ? lane + this.#subQueue(bytes) : laneOf(lane)
  }

  /** The route, with a sub-queue, of the entry in bytes[from, to); undefined when FILTER excludes it. */
  routeIfAccepted(bytes: Buffer, from: number, to: number): Route | undefined {
    this.#fields.find(bytes, from, to)
    return this.#isAccepted(bytes) ? this.#keyOf(bytes, LANE) + this.#subQueue(bytes) : undefined
  }

  /** Ignores FILTER. */
  isPlain(bytes: Buffer, from: number, to: number): boolean {
    const { starts } = this.#fields
    this.#fields.find(bytes, from, to)
    return starts[LANE] < 0 && starts[TENANT] < 0 && (starts[LEVEL] < 0 || this.#subQueue(bytes) === PLAIN_SUB_QUEUE)
  }

  #isAccepted(bytes: Buffer): boolean {
    if (this.#accepted === undefined) return true
    const value = this.#text(bytes, FILTER, this.#acceptedBytesMax)
    return value !== undefined && this.#accepted.has(value)
  }

  #subQueue(bytes: Buffer): string {
    const text = this.#text(bytes, LEVEL, 3)
    const priority = text !== undefined && PRIORITY.test(text) && Number(text) <= PRIORITY_MAX ? Number(text) : 0
    return String.fromCharCode(PRIORITY_MAX - priority) + this.#keyOf(bytes, TENANT)
  }

  #keyOf(bytes: Buffer, field: number): string {
    const { starts, ends } = this.#fields
    return starts[field] < 0 ? NO_VALUE : valueKey(bytes, starts[field], ends[field])
  }

  #text(bytes: Buffer, field: number, bytesMax: number): string | undefined {
    const { starts, ends } = this.#fields
    if (starts[field] < 0 || ends[field] - starts[field] > bytesMax) return undefined
    return bytes.latin1Slice(starts[field], ends[field])
  }
}

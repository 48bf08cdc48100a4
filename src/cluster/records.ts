// The cluster's records in etcd, as JSON under one prefix. See docs/format/cluster.md.

import { unlessThrown } from '../base/failures.js'

export const RECORD_VERSION = 1
export const SLOT_COUNT = 16384
export const DEFAULT_CLUSTER_NAME = 'default'

export const SLOTS_KEY = 'slots'
export const GENERATION_KEY = 'generation'
export const PREFIXES_KEY = 'prefixes'
export const nodeKey = (id: string): string => `nodes/${id}`
export const presenceKey = (id: string): string => `presence/${id}`
export const shardKey = (id: string): string => `shards/${id}`

/** Written by the node at startup. A node that no shard lists is a spare. */
export interface NodeRecord {
  /** 40 hex digits. */
  readonly id: string
  readonly host: string
  /** 0 if there is no such listener. */
  readonly port: number
  readonly tlsPort: number
  /** Empty if none is announced. */
  readonly hostname: string
  /** Where other nodes connect, if not to `host`. */
  readonly linkHost?: string
  /** Changes whenever the node may have lost data that it had journaled. */
  readonly incarnation: string
  /** Counts registrations, to expose a data directory that was put back to an earlier state. */
  readonly starts: number
  /** Only nodes of 1.5.0 read it: they refuse to define prefixes unless every node lists `prefixes`. */
  readonly features?: readonly string[]
}

export interface NodeHealth {
  /** `replica-priority`. */
  readonly priority?: number
  readonly diskFull?: boolean
  readonly corrupt?: boolean
  /** A sync has been running for `sync-stall-timeout`. */
  readonly diskStalled?: boolean
  /** The whole seconds of its longest sync in the last ten minutes, running or not. Absent for 0. */
  readonly longestSync?: number
}

/** Exists while the node renews its lease. */
export interface PresenceRecord extends NodeHealth {
  readonly id: string
  readonly report?: ElectionReport
  readonly conflict?: ConflictNotice
}

/** The node has evidence against the records in etcd. The shard that it names stops. */
export interface ConflictNotice {
  readonly shard: string
  /** The latest that the node has seen. */
  readonly epoch: number
  /** Of the records that it objects to. */
  readonly generation: number
  readonly reason: string
  /** The slot map is wrong, so all shards stop. */
  readonly ofSlots: boolean
}

/** What a member of the in-sync set publishes while any member calls for an election. */
export interface ElectionReport {
  readonly epoch: number
  readonly incarnation: string
  /** Of its last journal record. */
  readonly sequence: number
  /** It has no working primary. */
  readonly suspects: boolean
  /** The last of its records that a client may have seen, as far as it knows. */
  readonly confirmed?: number
  /** Unless 0: its journal has lost its tail, up to this record. */
  readonly lostUpTo?: number
  /** It has not been in touch with its shard since it started. */
  readonly restarted?: boolean
}

/** Changed only by compare-and-swap. */
export interface ShardRecord {
  readonly id: string
  /** Grows with every election and handover. */
  readonly epoch: number
  readonly primary: string
  /** All its nodes, the primary included. */
  readonly nodes: readonly string[]
  /** Incarnations by node id, the primary included. Each has journaled everything that was acknowledged. */
  readonly inSync: Readonly<Record<string, string>>
  /** Asks the primary to hand over to this member. The primary clears it if that fails. */
  readonly successor?: string
  /** The last epoch that an operator began by force. What was acknowledged before it may be discarded. */
  readonly forcedEpoch?: number
}

/** Counts the times that the records were rebuilt, after which their revisions say nothing. Absent for 0. */
export interface GenerationRecord {
  readonly number: number
}

/** Both ends are included. */
export interface SlotRange {
  readonly from: number
  readonly to: number
  readonly shard: string
}

/** One record for all slots, so that none can have two owners. */
export interface SlotsRecord {
  /** Ascending and disjoint. */
  readonly ranges: readonly SlotRange[]
}

type Fields = Record<string, unknown>

const isText = (value: unknown): value is string => typeof value === 'string'
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0
const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null

const VALIDATORS = new Map<string, (record: Fields, id: string) => boolean>([
  [
    'nodes',
    ({ id, host, hostname, linkHost = '', incarnation, port, tlsPort, starts, features = [] }, name) =>
      id === name &&
      [host, hostname, linkHost, incarnation].every(isText) &&
      [port, tlsPort, starts].every(isCount) &&
      Array.isArray(features),
  ],
  ['presence', (record, name) => record.id === name && isPresence(record)],
  [GENERATION_KEY, ({ number }) => isCount(number)],
  [PREFIXES_KEY, ({ stamp, definitions }) => isCount(stamp) && Array.isArray(definitions)],
  ['shards', (record, name) => record.id === name && isShard(record)],
  [SLOTS_KEY, ({ ranges }) => Array.isArray(ranges) && ranges.every((one, i) => isRange(one, ranges[i - 1]?.to ?? -1))],
])

function isPresence({ report, conflict, priority = 0 }: Fields): boolean {
  if (!isCount(priority) || (report !== undefined && !isReport(report))) return false
  return conflict === undefined || (isObject(conflict) && isCount(conflict.epoch) && isText(conflict.reason))
}

function isReport(report: unknown): boolean {
  if (!isObject(report)) return false
  const { epoch, sequence, confirmed = 0, lostUpTo = 0, incarnation } = report
  return [epoch, sequence, confirmed, lostUpTo].every(isCount) && isText(incarnation)
}

function isShard({ epoch, primary, nodes, inSync, successor = '', forcedEpoch = 0 }: Fields): boolean {
  if (!isCount(epoch) || !isCount(forcedEpoch) || !isText(primary) || !isText(successor) || !isObject(inSync))
    return false
  if (!Array.isArray(nodes) || !nodes.every(isText) || !Object.hasOwn(inSync, primary)) return false
  return Object.entries(inSync).every(([id, incarnation]) => nodes.includes(id) && isText(incarnation))
}

function isRange(range: unknown, after: number): boolean {
  if (!isObject(range) || !isCount(range.from) || !isCount(range.to)) return false
  return after < range.from && range.from <= range.to && range.to < SLOT_COUNT && isText(range.shard)
}

/** @throws Error for a record that nodes would refuse */
export function encodeRecord(key: string, record: object): string {
  const json = JSON.stringify({ version: RECORD_VERSION, ...record })
  decodeRecord(key, json)
  return json
}

/** Of other kinds of record than those above, only the version is checked. @throws Error */
export function decodeRecord(key: string, json: string): object {
  const malformed = (): Error => new Error(`the cluster record '${key}' is malformed`)
  const parsed: unknown = unlessThrown(SyntaxError, () => JSON.parse(json))
  if (!isObject(parsed) || !isCount(parsed.version)) throw malformed()
  const { version, ...record } = parsed
  if (version !== RECORD_VERSION) throw new Error(`the cluster record '${key}' has the unknown version ${version}`)
  const [kind] = key.split('/')
  if (VALIDATORS.get(kind)?.(record, key.slice(kind.length + 1)) === false) throw malformed()
  return record
}

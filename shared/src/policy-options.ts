// The options of stream and group policies, for the server, the client helpers and the console: their names, and their
// forms as arguments of XCFGSET and as fields of XCFGGET.

import { inMs } from './durations.js'
import { UsageError } from './usage-error.js'

/** `null` means not set. A client may set a `Time` as a Duration, and reads milliseconds. */
export interface StreamOptions<Time = number> {
  maxAgeMs: Time | null
  maxLen: number | null
  /** Can be set as a size, such as '10mb'. */
  maxBytes: number | string | null
  drop: 'acked' | 'any' | null
  maxBacklog: number | null
  fsync: 'always' | null
  idleTtlMs: Time | null
  /** Of the pages that are written from now on. The default is 'lz4'. */
  compression: 'lz4' | 'zstd' | null
  /** Destroys a group that nobody has used for this long. */
  groupTtlMs: Time | null
}

export interface PrefixOptions<Time = number> extends StreamOptions<Time> {
  /** Of all streams under the prefix together. Can be set as a size, such as '500gb'. */
  maxTotalBytes: number | string | null
}

export interface Rate<Time = number> {
  count: number
  periodMs: Time
}

/** `null` means not set. */
export interface GroupOptions<Time = number> {
  ackWaitMs: Time | null
  maxDeliver: number | null
  backoff: { minMs: Time; maxMs: Time } | null
  deadLetter: string | null
  maxPending: number | null
  consumerTtlMs: Time | null
  orderBy: string | null
  lookAhead: number | null
  fairBy: string | null
  /** By tenant. Tenants that are left out keep their weight, and `null` clears one. */
  weights: Record<string, number | null> | null
  priorityBy: string | null
  maxPendingPer: number | null
  rate: Rate<Time> | null
  ratePer: Rate<Time> | null
  filter: { field: string; values: string[] } | null
  /** From now. */
  pauseMs: Time | null
  maxBacklogPer: number | null
  /** What becomes of an entry that the group gives up on. By default it is kept as a dead letter. */
  exhausted: 'keep' | 'discard' | null
  /** With 'no', the group holds no retention back, and does not count towards `maxBacklog`. The default is 'yes'. */
  hold: 'yes' | 'no' | null
}

/** What XTENANT SET gives one tenant. `null` means not set. */
export interface TenantOptions<Time = number> {
  /** From now. */
  pauseMs: Time | null
  rate: Rate<Time> | null
  maxPending: number | null
  maxBacklog: number | null
  weight: number | null
}

/** Why entries that could be delivered wait: the keyword of an option in lower case, or the PAUSE of tenants. */
export type GroupLimit = 'rate' | 'maxpending' | 'tenant-pause' | TenantLimit
export type TenantLimit = 'pause' | 'maxpendingper' | 'rateper'

export type OptionKind = 'count' | 'size' | 'duration' | 'name' | 'choice' | 'range' | 'rate' | 'filter' | 'weights'

export interface PolicyOption {
  readonly keyword: string
  readonly kind: OptionKind
  readonly label: string
  readonly summary: string
  /** Of a choice: its labels by value. */
  readonly choices?: Readonly<Record<string, string>>
  /** Clearing that option clears this one. */
  readonly needs?: keyof GroupOptions
}

/** One XTENANT PURGE removes at most this many retries, so a smaller reply means that no retry is left. */
export const PURGED_RETRIES_MAX = 10_000

export type OptionTable<Options> = { readonly [Name in keyof Options]: PolicyOption }

function option(keyword: string, kind: OptionKind, label: string, summary: string): PolicyOption {
  return { keyword, kind, label, summary }
}

export const STREAM_OPTIONS: OptionTable<StreamOptions> = {
  maxAgeMs: option('MAXAGE', 'duration', 'Max age', 'deletes entries older than this'),
  maxLen: option('MAXLEN', 'count', 'Max length', 'deletes the oldest entries beyond this number'),
  maxBytes: option('MAXBYTES', 'size', 'Max bytes', 'deletes the oldest entries beyond this size'),
  drop: {
    ...option('DROP', 'choice', 'Limits delete', 'acknowledged entries only, by default'),
    choices: { acked: 'Acknowledged entries', any: 'Any entry' },
  },
  maxBacklog: option('MAXBACKLOG', 'count', 'Max backlog', 'refuses entries while a group is this far behind'),
  fsync: { ...option('FSYNC', 'choice', 'Sync writes', 'replies wait for the disk'), choices: { always: 'Always' } },
  idleTtlMs: option('IDLETTL', 'duration', 'Idle expiry', 'deletes the stream once it has been empty for this long'),
  compression: {
    ...option('COMPRESSION', 'choice', 'Compression', 'of new pages on disk, LZ4 by default'),
    choices: { lz4: 'LZ4 (faster)', zstd: 'zstd (smaller)' },
  },
  groupTtlMs: option('GROUPTTL', 'duration', 'Group expiry', 'destroys a group that nobody has used for this long'),
}

export const PREFIX_OPTIONS: OptionTable<PrefixOptions> = {
  ...STREAM_OPTIONS,
  maxTotalBytes: option('MAXTOTALBYTES', 'size', 'Max total bytes', 'deletes the oldest entries beyond this sum'),
}

export const GROUP_OPTIONS: OptionTable<GroupOptions> = {
  ackWaitMs: option('ACKWAIT', 'duration', 'Ack timeout', 'time to acknowledge'),
  maxDeliver: option('MAXDELIVER', 'count', 'Max deliveries', 'attempts before an entry is given up'),
  backoff: option('BACKOFF', 'range', 'Backoff', 'delay before a retry'),
  deadLetter: option('DEADLETTER', 'name', 'Dead-letter stream', 'KEY:dead by default, under MAXDELIVER'),
  maxPending: option('MAXPENDING', 'count', 'Max pending', 'new deliveries pause at this many'),
  consumerTtlMs: option('CONSUMERTTL', 'duration', 'Consumer expiry', 'removes consumers idle for this long'),
  orderBy: option('ORDERBY', 'name', 'Order by', 'one entry in flight per value of this field'),
  lookAhead: {
    ...option('LOOKAHEAD', 'count', 'Lookahead', 'entries that may wait behind busy values'),
    needs: 'orderBy',
  },
  fairBy: option('FAIRBY', 'name', 'Tenant field', 'the values of this field take turns'),
  weights: { ...option('WEIGHT', 'weights', 'Weights', 'turns of a tenant, 1 by default'), needs: 'fairBy' },
  priorityBy: option('PRIORITYBY', 'name', 'Priority field', 'from 0 to 255, highest first'),
  maxPendingPer: {
    ...option('MAXPENDINGPER', 'count', 'Max in flight per tenant', 'a tenant waits at this many'),
    needs: 'fairBy',
  },
  rate: option('RATE', 'rate', 'Rate', 'deliveries per period, retries included'),
  ratePer: { ...option('RATEPER', 'rate', 'Rate per tenant', 'deliveries per period and tenant'), needs: 'fairBy' },
  filter: option('FILTER', 'filter', 'Filter', 'only entries with one of these values are delivered'),
  pauseMs: option('PAUSE', 'duration', 'Pause', 'no deliveries for this long'),
  maxBacklogPer: {
    ...option('MAXBACKLOGPER', 'count', 'Max backlog per tenant', 'refuses entries of a tenant that has this many'),
    needs: 'fairBy',
  },
  exhausted: {
    ...option('EXHAUSTED', 'choice', 'Entries given up', 'are kept as dead letters, by default'),
    choices: { keep: 'Keep', discard: 'Discard' },
  },
  hold: {
    ...option('HOLD', 'choice', 'Holds entries', 'against retention, and counts for MAXBACKLOG, by default'),
    choices: { yes: 'Yes', no: 'No, it may miss entries' },
  },
}

export const TENANT_OPTIONS: OptionTable<TenantOptions> = {
  pauseMs: option('PAUSE', 'duration', 'Pause', 'no deliveries for this long'),
  rate: option('RATE', 'rate', 'Rate', 'deliveries per period, retries included'),
  maxPending: option('MAXPENDING', 'count', 'Max in flight', 'the tenant waits at this many'),
  maxBacklog: option('MAXBACKLOG', 'count', 'Max backlog', 'refuses entries while it has this many'),
  weight: option('WEIGHT', 'count', 'Weight', 'entries per turn, 1 by default'),
}

export function optionsIn<Options>(table: OptionTable<Options>): [name: keyof Options & string, PolicyOption][] {
  return Object.entries(table) as [keyof Options & string, PolicyOption][]
}

/** The properties of an option with two parts, and what follows its keyword in the XCFGGET field of each. */
const PARTS: Partial<Record<OptionKind, Readonly<Record<string, string>>>> = {
  range: { minMs: '-min', maxMs: '-max' },
  rate: { count: '', periodMs: '-ms' },
  filter: { field: '', values: '-values' },
}
const WEIGHTS_FIELD = 'weights'

export type FieldValue = string | number | null | readonly (string | number)[]
type Parts = Readonly<Record<string, FieldValue>>
type MapText = (text: string) => string
const asItIs: MapText = text => text

/**
 * The arguments of XCFGSET that make these changes. Options that are undefined stay as they are.
 * @param encode applied to the names and values that users chose
 * @throws UsageError
 */
export function policyArguments<Options>(
  table: OptionTable<Options>,
  changes: Partial<Options>,
  encode: MapText = asItIs,
): (string | number)[] {
  return Object.entries(changes).flatMap(([name, value]): (string | number)[] => {
    if (!Object.hasOwn(table, name)) {
      throw new UsageError(`unknown option '${name}'; expected ${Object.keys(table).join(', ')}`)
    }
    const { keyword, kind } = table[name as keyof Options]
    if (value === undefined) return []
    if (value === null) return [keyword, 'NONE']
    if (kind === 'weights') {
      const weights = Object.entries(value as Record<string, number | null>)
      return weights.flatMap(([tenant, weight]) => [keyword, encode(tenant), weight ?? 'NONE'])
    }
    if (kind === 'filter') {
      const { field, values } = value as NonNullable<GroupOptions['filter']>
      if (!Array.isArray(values)) throw new UsageError(`${name} needs a field and an array of values`)
      return [keyword, encode(field), values.length, ...values.map(encode)]
    }
    if (kind in PARTS) {
      const parts = Object.keys(PARTS[kind]!)
      if (Object.keys(value).length > parts.length || parts.some(part => (value as Parts)[part] === undefined))
        throw new UsageError(`${name} must be { ${parts.join(', ')} } or null`)
      const given = parts.map(part => [part, (value as Parts)[part] as number] as const)
      return [keyword, ...given.map(([part, one]) => (part.endsWith('Ms') ? inMs(`${name}.${part}`, one) : one))]
    }
    if (typeof value !== 'string') return [keyword, value as number]
    if (/^none$/i.test(encode(value))) throw new UsageError(`${name} cannot be '${value}'; use null to clear it`)
    return [keyword, kind === 'duration' ? inMs(name, value) : encode(value)]
  })
}

/** The fields of XCFGGET for one option. */
export function fieldsOfOption({ keyword, kind }: PolicyOption, value: unknown): [string, FieldValue][] {
  const field = keyword.toLowerCase()
  if (kind === 'weights') return [[WEIGHTS_FIELD, value === null ? null : Object.entries(value as object).flat()]]
  if (!(kind in PARTS)) return [[field, value as FieldValue]]
  return Object.entries(PARTS[kind]!).map(([part, suffix]) => [field + suffix, (value as Parts | null)?.[part] ?? null])
}

/** Removes the options from the fields of an XCFGGET reply. Those that the reply lacks are null. */
export function takeOptions<Options>(table: OptionTable<Options>, fields: Map<string, FieldValue>): Options {
  const take = (field: string): FieldValue => {
    const value = fields.get(field) ?? null
    fields.delete(field)
    return value
  }
  const valueOf = ({ keyword, kind }: PolicyOption): unknown => {
    if (kind === 'weights') {
      const list = take(WEIGHTS_FIELD) as readonly (string | number)[] | null
      return list && Object.fromEntries(list.flatMap((tenant, i) => (i % 2 === 0 ? [[tenant, list[i + 1]]] : [])))
    }
    if (!(kind in PARTS)) return take(keyword.toLowerCase())
    const parts = Object.entries(PARTS[kind]!).map(([part, suffix]) => [part, take(keyword.toLowerCase() + suffix)])
    return parts[0][1] === null ? null : Object.fromEntries(parts)
  }
  return Object.fromEntries(optionsIn(table).map(([name, one]) => [name, valueOf(one)])) as Options
}

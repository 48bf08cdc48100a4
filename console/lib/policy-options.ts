// The options of stream and group policies: their labels, and their conversion to and from text.

import type { GroupPolicy, StreamPolicy } from '../../src/http/api.js'
import { exactDuration, parseCount, parseDuration } from './format.js'

interface Codec<T> {
  format(value: T): string
  parse(text: string): T
  readonly choices?: Readonly<Record<string, string>>
}

interface PolicyOption<T> extends Codec<T> {
  readonly label: string
  readonly hint: string
}

export type PolicyOptions<P> = { readonly [K in keyof P]: PolicyOption<NonNullable<P[K]>> }

const DURATION: Codec<number> = { format: exactDuration, parse: parseDuration }
const COUNT: Codec<number> = { format: String, parse: parseCount }
const NAME: Codec<string> = { format: String, parse: String }
const BACKOFF: Codec<NonNullable<GroupPolicy['backoff']>> = {
  format: ({ minMs, maxMs }) => `${exactDuration(minMs)} to ${exactDuration(maxMs)}`,
  parse(text) {
    const [, min = text, max = text] = /^(.*?)to(.*)$/.exec(text) ?? []
    return { minMs: parseDuration(min), maxMs: parseDuration(max) }
  },
}

function choice<T extends string>(choices: Record<T, string>): Codec<T> {
  return { format: String, parse: text => text as T, choices: { '': 'Not set', ...choices } }
}

export const GROUP_OPTIONS: PolicyOptions<GroupPolicy> = {
  ackWaitMs: { ...DURATION, label: 'Ack timeout', hint: 'ACKWAIT: time to acknowledge, such as 30s' },
  maxDeliver: { ...COUNT, label: 'Max deliveries', hint: 'MAXDELIVER: attempts before an entry is given up' },
  backoff: { ...BACKOFF, label: 'Backoff', hint: 'BACKOFF: delay before a retry, such as 1s to 5min' },
  deadLetter: {
    ...NAME,
    label: 'Dead-letter stream',
    hint: 'DEADLETTER: without it, entries that are given up are discarded',
  },
  maxPending: { ...COUNT, label: 'Max pending', hint: 'MAXPENDING: new deliveries pause at this many' },
  consumerTtlMs: { ...DURATION, label: 'Consumer expiry', hint: 'CONSUMERTTL: removes consumers idle for this long' },
  orderBy: { ...NAME, label: 'Order by', hint: 'ORDERBY: one entry in flight per value of this field' },
  lookAhead: { ...COUNT, label: 'Lookahead', hint: 'LOOKAHEAD: entries that may wait behind busy values' },
}

export const STREAM_OPTIONS: PolicyOptions<StreamPolicy> = {
  maxAgeMs: { ...DURATION, label: 'Max age', hint: 'MAXAGE: deletes entries older than this, such as 7d' },
  maxLen: { ...COUNT, label: 'Max length', hint: 'MAXLEN: deletes the oldest entries beyond this number' },
  maxBytes: { ...COUNT, label: 'Max bytes', hint: 'MAXBYTES: deletes the oldest entries beyond this size' },
  drop: {
    ...choice({ acked: 'Acknowledged entries', any: 'Any entry' }),
    label: 'Limits delete',
    hint: 'DROP: acknowledged entries only, by default',
  },
  maxBacklog: { ...COUNT, label: 'Max backlog', hint: 'MAXBACKLOG: refuses entries while a group is this far behind' },
  fsync: { ...choice({ always: 'Always' }), label: 'Sync writes', hint: 'FSYNC: replies wait for the disk' },
}

export interface PolicyRow extends PolicyOption<unknown> {
  readonly name: string
  /** Empty if the option is not set. */
  readonly text: string
}

export function policyRows<P>(options: PolicyOptions<P>, policy: P): PolicyRow[] {
  return (Object.keys(options) as (keyof P & string)[]).map(name => {
    const option: PolicyOption<unknown> = options[name]
    return { ...option, name, text: policy[name] === null ? '' : option.format(policy[name]) }
  })
}

/** Only the edited options, so that another operator's change to the others survives. */
export function policyChanges(rows: readonly PolicyRow[], values: Readonly<Record<string, string>>): object {
  const changes: Record<string, unknown> = {}
  for (const { name, label, text, parse } of rows) {
    try {
      if (values[name] !== text) changes[name] = values[name].trim() === '' ? null : parse(values[name])
    } catch (cause) {
      throw new Error(`${label}: ${(cause as Error).message}`, { cause })
    }
  }
  return changes
}

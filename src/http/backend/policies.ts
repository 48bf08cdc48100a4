// Translates policies between the API and XCFGGET or XCFGSET.

import type { Counters, GroupPolicy, StreamPolicy } from '../api.js'
import { HttpError } from '../http-error.js'
import { fromName } from '../names.js'
import type { Command, HttpClient, Scalar } from './http-client.js'

const STREAM_OPTIONS: readonly (keyof StreamPolicy)[] = [
  'maxAgeMs',
  'maxLen',
  'maxBytes',
  'drop',
  'maxBacklog',
  'fsync',
]
const GROUP_OPTIONS: readonly (keyof GroupPolicy)[] = [
  'ackWaitMs',
  'maxDeliver',
  'backoff',
  'deadLetter',
  'maxPending',
  'consumerTtlMs',
  'orderBy',
  'lookAhead',
]

function keywordOf(option: string): string {
  return option.replace(/Ms$/, '').toLowerCase()
}

/** Of the group, or without one of the stream. */
export async function readPolicy<Policy extends StreamPolicy | GroupPolicy>(
  client: HttpClient,
  db: number,
  key: string,
  group?: string,
): Promise<{ policy: Policy | null; counters: Counters }> {
  const command: Command = group === undefined ? ['XCFGGET', key] : ['XCFGGET', key, 'GROUP', group]
  if (!client.may(command)) return { policy: null, counters: {} }
  const reply = await client.run(db, command)
  const counters: Record<string, Scalar> = {}
  for (let i = 0; i < reply.length; i += 2) counters[String(reply[i])] = reply[i + 1]
  const take = (field: string): Scalar => {
    const value = counters[field]
    delete counters[field]
    return value
  }
  const backoff = { minMs: take('backoff-min'), maxMs: take('backoff-max') }
  const options = (group === undefined ? STREAM_OPTIONS : GROUP_OPTIONS).map(option => {
    if (option === 'backoff') return [option, backoff.minMs === null ? null : backoff]
    return [option, take(keywordOf(option))]
  })
  return { policy: Object.fromEntries(options) as Policy, counters }
}

export function policyArguments(policy: Partial<StreamPolicy & GroupPolicy>): (string | number)[] {
  return Object.entries(policy).flatMap(([option, value]) => {
    const keyword = keywordOf(option).toUpperCase()
    if (value === null) return [keyword, 'NONE']
    if (typeof value === 'number') return [keyword, value]
    if (typeof value === 'object') return [keyword, value.minMs, value.maxMs]
    if (/^none$/i.test(fromName(value))) throw new HttpError('bad-request', `${keyword} cannot take the name NONE.`)
    return [keyword, fromName(value)]
  })
}

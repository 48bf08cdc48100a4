// The fields that make an entry a request, and the keys that carry its outcome. Programs in other languages rely on
// both: see docs/guides/redis-libraries.md.

import { randomBytes } from 'node:crypto'
import type { Connection } from '../client/connection.js'
import { asError } from '../client/events.js'
import { toJson } from './payload.js'
import { inSlotOf, SLOT_DIGITS } from './slot-suffix.js'

export interface ReplyAddress {
  /** The keys of the string for the outcome, and of the list that announces it. Both include the `keyPrefix`. */
  readonly key: string
  readonly list: string
  readonly ttlMs: number
}

export interface Outcome {
  readonly value?: unknown
  readonly error?: string
  readonly cancelled?: true
  /** The ID of the job that has this outcome. A worker may leave it out. */
  readonly id?: string
}

const KEY_SUFFIX = /^:reply:[0-9a-f]{32}$/
const LIST_SUFFIX = /:replies:[0-9a-f]{32}$/

export const REQUEST_FIELDS = ['reply.group', 'reply.key', 'reply.list', 'reply.ttl']

/**
 * The key begins with the stream's name, so that one ACL pattern covers the stream and its reply keys. It has the
 * stream's hash slot, so that an outcome depends on no other shard.
 */
export function newKey(stream: string, kind: 'reply' | 'replies'): string {
  return inSlotOf(stream, `${stream}:${kind}:${randomBytes(16 - SLOT_DIGITS / 2).toString('hex')}`)
}

export function requestFields(group: string, { key, list, ttlMs }: ReplyAddress): string[] {
  return ['reply.group', group, 'reply.key', key, 'reply.list', list, 'reply.ttl', String(ttlMs)]
}

/**
 * Undefined unless the entry is a request to this group of this stream. The names are checked, so that a producer
 * cannot make a worker overwrite other keys.
 */
export function addressOf(
  entry: { field(name: string): string | undefined },
  streamKey: Buffer | string,
  group: string,
): ReplyAddress | undefined {
  if (entry.field('reply.group') !== group) return undefined
  const [key = '', list = '', ttl = ''] = ['reply.key', 'reply.list', 'reply.ttl'].map(name => entry.field(name))
  const stream = String(streamKey)
  const isValid = key.startsWith(stream) && KEY_SUFFIX.test(key.slice(stream.length)) && LIST_SUFFIX.test(list)
  return isValid && /^[1-9]\d{0,11}$/.test(ttl) ? { key, list, ttlMs: Number(ttl) } : undefined
}

/** An outcome that JSON cannot hold becomes an error. */
export function encodeOutcome(outcome: Outcome, id: string): string {
  try {
    return toJson({ ...outcome, id })
  } catch (error) {
    return toJson({ error: `the result cannot be stored as JSON: ${asError(error).message}`, id })
  }
}

export function decodeOutcome(text: string): Outcome {
  try {
    const outcome: unknown = JSON.parse(text)
    if (typeof outcome === 'object' && outcome !== null && !Array.isArray(outcome)) return outcome
  } catch {
    // The error below covers text that is not JSON.
  }
  return { error: 'the stored result is not a JSON object' }
}

/** @param replaces false keeps an outcome that is already stored */
export async function storeOutcome(
  connection: Connection,
  { key, ttlMs }: ReplyAddress,
  json: string,
  replaces = true,
): Promise<void> {
  await connection.textWithStoredKey('SET', Buffer.from(key), json, 'PX', ttlMs, replaces ? [] : 'NX')
}

/** Tells a requester that the stored outcomes are final. The addresses must have the same list. */
export async function wakeRequester(connection: Connection, addresses: readonly ReplyAddress[]): Promise<void> {
  const list = Buffer.from(addresses[0].list)
  const keys = addresses.map(({ key }) => key)
  await Promise.all([
    connection.textWithStoredKey('RPUSH', list, keys),
    connection.textWithStoredKey('PEXPIRE', list, addresses[0].ttlMs),
  ])
}

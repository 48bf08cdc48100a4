// Adds a job and waits for its result, and cancels a job.

import { randomUUID } from 'node:crypto'
import { UsageError } from '../../base/errors.js'
import { Connection } from '../client/connection.js'
import type { RedisClient } from '../client/redis-client.js'
import { pairsOf } from '../client/replies.js'
import { TIMER_MAX_MS } from '../client/waiting.js'
import { sendAdd } from './add-queue.js'
import { checkNames, checkWhole } from './arguments.js'
import { RequestTimeoutError } from './errors.js'
import { Inbox } from './inbox.js'
import type { Waiter } from './inbox.js'
import { fieldWords } from './payload.js'
import { addressOf, encodeOutcome, newKey, requestFields, storeOutcome, wakeRequester } from './results.js'
import { withActiveTrace } from './tracing.js'

export interface RequestOptions {
  /** How long to wait for the result (60,000), or Infinity. A timeout does not cancel the job. */
  readonly timeoutMs?: number
  /** Gets the job's ID, which cancel() takes. */
  readonly onAdded?: (id: string) => void
}

const TIMEOUT_MS = 60_000
/** An outcome lasts as long as its requester may wait, within these bounds. */
const TTL_MIN_MS = 10_000
const TTL_MAX_MS = 86_400_000

const producers = new WeakMap<Connection, string>()

/**
 * Resolves with what the handler of `group` returns, passed through JSON.
 * @throws JobFailedError, CancelledError, RequestTimeoutError, or the error of XADD
 */
export async function request<Result = unknown, Payload extends object = object>(
  redis: RedisClient,
  key: string,
  group: string,
  fields: Payload,
  options: RequestOptions = {},
): Promise<Result> {
  const { timeoutMs = TIMEOUT_MS, onAdded = () => undefined } = options
  checkStrings({ key, group })
  checkNames(options, ['timeoutMs', 'onAdded'])
  if (timeoutMs !== Infinity) checkWhole('timeoutMs', timeoutMs, TIMER_MAX_MS)
  if (typeof onAdded !== 'function') throw new UsageError('onAdded must be a function')
  const words = withActiveTrace(fieldWords(fields))
  const connection = Connection.borrow(redis)
  const inbox = Inbox.of(connection, key)
  const ttlMs = Math.min(Math.max(timeoutMs, TTL_MIN_MS), TTL_MAX_MS)
  const address = { key: newKey(connection.keyPrefix + key, 'reply'), list: inbox.list, ttlMs }
  let timer: NodeJS.Timeout | undefined
  try {
    return (await new Promise<unknown>((resolve, reject) => {
      const waiter: Waiter = { stream: key, group, resolve, reject }
      inbox.add(address.key, waiter)
      if (timeoutMs < Infinity) timer = setTimeout(() => reject(new RequestTimeoutError(timeoutMs)), timeoutMs)
      const once = ['IDMP', producerOf(connection), address.key]
      const added = sendAdd(connection, key, [...once, '*', ...words, ...requestFields(group, address)])
      added.then(id => onAdded((waiter.id = id))).catch(reject)
    })) as Result
  } finally {
    clearTimeout(timer)
    inbox.delete(address.key)
  }
}

/** Cancels a job in this group: a waiting job never runs, and a running job is aborted. False if the job has ended. */
export async function cancel(redis: RedisClient, key: string, group: string, id: string): Promise<boolean> {
  checkStrings({ key, group, id })
  const connection = Connection.borrow(redis)
  // The entry is read first, because retention may delete it once it is cancelled.
  const [found, [state]] = await Promise.all([
    connection.textWithKey<[string, string[]][]>('XRANGE', key, id, id, 'COUNT', 1).catch(() => []),
    connection.textWithKey<number[]>('XCANCEL', key, group, 'IDS', 1, id),
  ])
  if (state === 0 && found.length === 0 && (await isScheduled(connection, key, id))) {
    throw new UsageError(`'${id}' is the token of a scheduled job, not an entry's ID; pass it to unschedule()`)
  }
  if (state === 0) return false
  const fields = new Map(pairsOf(found[0]?.[1] ?? []))
  const address = addressOf({ field: name => fields.get(name) }, connection.keyPrefix + key, group)
  if (address === undefined) return true
  // If this fails, the requester's poll finds that the job has ended.
  await storeOutcome(connection, address, encodeOutcome({ cancelled: true }, found[0][0]))
    .then(() => wakeRequester(connection, [address]))
    .catch(() => undefined)
  return true
}

/** The name under which a stream remembers the requests of one client. */
function producerOf(connection: Connection): string {
  if (!producers.has(connection)) producers.set(connection, `request-${randomUUID()}`)
  return producers.get(connection)!
}

/** The token of a scheduled entry has the form of an ID. False if the user may not list scheduled entries. */
async function isScheduled(connection: Connection, key: string, token: string): Promise<boolean> {
  const [dueMs, sequence] = token.split('-')
  const after = ['AFTER', `${dueMs}-${Number(sequence) - 1}`, 'COUNT', 1]
  const [next] = await connection.textWithKey<string[][]>('XSCHEDULED', key, after).catch(() => [])
  return next?.[0] === token
}

function checkStrings(values: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(values)) {
    if (typeof value !== 'string') throw new UsageError(`${name} must be a string`)
  }
}

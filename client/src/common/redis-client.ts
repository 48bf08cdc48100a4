// What the libraries accept as a Redis client. The types are structural, because the application's ioredis may be
// another copy or major version than ours.

import type { RedisOptions } from 'ioredis'
import { UsageError } from 'millrace-shared/usage-error'

/** A `Redis` (standalone or Sentinel) or a `Cluster` of ioredis 5 or 6. */
export interface RedisClient {
  readonly status: string
  readonly options: object
  sendCommand(command: never): unknown
  duplicate(): unknown
}

/** Options of ioredis 5 or 6. */
export type ClientOptions = Omit<RedisOptions, 'Connector' | 'replyMapping'> & {
  Connector?: new (options: never) => object
  replyMapping?: 'legacy' | 'resp3'
}

/** Where to connect: a client whose settings are copied, ioredis options, or a `redis://` or `rediss://` URL. */
export type RedisTarget = RedisClient | ClientOptions | string

export function isRedisClient(value: unknown): value is RedisClient {
  const client = value as Partial<RedisClient> | null | undefined
  return (
    typeof client?.sendCommand === 'function' &&
    typeof client.duplicate === 'function' &&
    typeof client.status === 'string'
  )
}

/** @throws UsageError for what ioredis would read as empty options, and so as localhost:6379 */
export function checkTarget(target: unknown): void {
  if (isRedisClient(target) || isOptions(target) || (typeof target === 'string' && /^rediss?:\/\/./.test(target)))
    return
  throw new UsageError('expected an ioredis 5 or 6 client (Redis or Cluster), ioredis options, or a redis:// URL')
}

function isOptions(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value) || value instanceof URL) return false
  const has = (name: string): boolean => name in value
  if (['sendCommand', 'duplicate', 'then'].some(has)) return false
  const hasForeignAddress = ['url', 'socket', 'redis', 'client', 'connection'].some(has)
  return !hasForeignAddress || ['host', 'port', 'path', 'sentinels'].some(has)
}

export function addressOf(node: RedisClient): string {
  const { host, port } = node.options as ClientOptions
  return `${host}:${port}`
}

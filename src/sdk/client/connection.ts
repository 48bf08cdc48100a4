// A connection that comes back by itself and sends nothing twice: what was on the way when it broke fails at once, and
// its caller decides. Used by: queue, worker.

import { Redis } from 'ioredis'
import type { RedisOptions } from 'ioredis'
import { doubledMs } from './waiting.js'

const RECONNECT_FIRST_MS = 20
const RECONNECT_MAX_MS = 1000

const CONNECTION: RedisOptions = {
  autoResendUnfulfilledCommands: false,
  maxRetriesPerRequest: 2,
  retryStrategy: attempt => doubledMs(attempt, RECONNECT_FIRST_MS, RECONNECT_MAX_MS),
}

/** A new one, to the server of `where`. @param own options that count whatever `where` says */
export function openConnection(where: Redis | RedisOptions, own: RedisOptions): Redis {
  const redis = new Redis({ ...(where instanceof Redis ? where.options : where), ...CONNECTION, ...own })
  // Without a listener ioredis prints; failures reach the caller with the request they ended.
  redis.on('error', () => undefined)
  // ioredis fails them only when the server stays away; when it is back at once their promises are never settled.
  redis.on('close', () => {
    while (redis.commandQueue.length > 0) redis.commandQueue.shift()!.command.reject(new Error('Connection is closed.'))
  })
  return redis
}

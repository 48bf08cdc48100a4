// The Redis that behaviour is compared with: 8.8 if REDIS8_SERVER names one, otherwise Debian's 7.0.15. The runner
// repeats every test that imports this file with Redis 8.

import { startRedisServer } from '../../support/redis-server.js'
import type { RedisServer } from '../../support/redis-server.js'

export const HAS_REDIS8 = Boolean(process.env.REDIS8_SERVER)
export const needsRedis8 = { skip: !HAS_REDIS8 && 'REDIS8_SERVER names no redis-server 8.8' }

export function startReference(flags: readonly string[] = []): Promise<RedisServer> {
  return startRedisServer(flags, process.env.REDIS8_SERVER || undefined)
}

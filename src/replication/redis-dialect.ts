// Infers what a Redis or Valkey replica understands from its handshake. Only Valkey states its version.

import { backLengthsFor, DIALECTS, LOSSLESS, RDB_VERSION } from '../rdb/rdb-dialect.js'
import type { Dialect, DialectName } from '../rdb/rdb-dialect.js'
import type { Loss } from '../rdb/rdb-export.js'

export interface Handshake {
  readonly capabilities: ReadonlySet<string>
  readonly version?: string | undefined
}

/** Up to 8.4, Redis would discard a transaction that has one of the newer commands. */
const ANY_REDIS_8: Dialect = { ...DIALECTS['7.4'], ...backLengthsFor('auto') }

/** The reader would lose data, and nobody has allowed that. */
export class LossRefusal extends Error {
  static of({ what, where }: Loss): LossRefusal {
    return new LossRefusal(`Redis cannot hold ${what}, as in ${where}. To go on without them, set repl-allow-loss yes`)
  }
}

/** Whether it is a tool, such as redis-cli --rdb, whose file may be meant for Millrace. */
export function isUnknownReader({ capabilities, version }: Handshake, configured: DialectName | 'auto'): boolean {
  return (
    version === undefined &&
    configured === 'auto' &&
    !capabilities.has('psync2') &&
    !capabilities.has('rdb-channel-repl')
  )
}

export function dialectOf({ capabilities, version }: Handshake, configured: DialectName | 'auto'): Dialect {
  if (version?.startsWith('9.0.')) return { ...DIALECTS['valkey-9'], shortBackLengths: false }
  if (version !== undefined) return DIALECTS[parseInt(version, 10) >= 9 ? 'valkey-9' : '7.2']
  if (configured !== 'auto') return DIALECTS[configured]
  if (capabilities.has('rdb-channel-repl')) return ANY_REDIS_8
  // Without psync2 it is a tool, such as redis-cli --rdb.
  return capabilities.has('psync2') ? DIALECTS['7.0'] : { ...LOSSLESS, ...backLengthsFor('auto') }
}

/** For a command stream that both must understand. */
export function commonDialect(a: Dialect, b: Dialect): Dialect {
  // A mark does not do here: a replica that refuses a command carries on without it.
  const agree = a.shortBackLengths === b.shortBackLengths && a.marksBackLengths !== true && b.marksBackLengths !== true
  return {
    version: Math.min(redisVersion(a), redisVersion(b)),
    activeTimes: a.activeTimes && b.activeTimes,
    fieldExpiry: a.fieldExpiry && b.fieldExpiry,
    idempotence: a.idempotence && b.idempotence,
    releasedEntries: a.releasedEntries && b.releasedEntries,
    serverApi: a.serverApi && b.serverApi,
    shortBackLengths: agree ? a.shortBackLengths : undefined,
  }
}

/** The newest of Redis' RDB versions that it reads. */
function redisVersion({ version }: Dialect): number {
  return version === RDB_VERSION.VALKEY ? RDB_VERSION.ACTIVE_TIMES : version
}

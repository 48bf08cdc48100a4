// Adds an entry, with the trace that is active.

import { UsageError } from '../../base/errors.js'
import { Connection } from '../client/connection.js'
import type { RedisClient } from '../client/redis-client.js'
import { idempotenceArguments } from './arguments.js'
import type { Fields, Idempotence } from './arguments.js'
import { withActiveTrace } from './tracing.js'

/** Resolves with its ID. With `idempotence`, a resend resolves with the first ID and adds nothing. */
export async function add(redis: RedisClient, key: string, fields: Fields, idempotence?: Idempotence): Promise<string> {
  const words = Object.entries(withActiveTrace(fields)).flat()
  if (words.length === 0) throw new UsageError('an entry needs at least one field')
  return Connection.borrow(redis).text<string>('XADD', key, idempotenceArguments(idempotence), '*', words)
}

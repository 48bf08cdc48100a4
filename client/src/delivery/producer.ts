// Adds entries, together with the active trace context.

import { UsageError } from 'millrace-shared/usage-error'
import { checkArity } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { sendAdd, sendSeries } from './add-queue.js'
import { idempotenceArguments } from './arguments.js'
import type { Fields, Idempotence } from './arguments.js'
import { fieldWords } from './payload.js'
import type { AnyFields } from './payload.js'
import { withActiveTrace } from './tracing.js'

/** The error of addMany. Its message comes from the first failure. */
export class AddManyError extends Error {
  override readonly name = 'AddManyError'

  /** @param ids for each entry its ID, or undefined if the server has not confirmed the entry */
  constructor(
    readonly ids: (string | undefined)[],
    cause: Error,
  ) {
    super(cause.message, { cause })
  }
}

/** Resolves with its ID. With `idempotence`, a resend resolves with the first ID. Without it, a lost reply rejects. */
export async function add<Payload extends AnyFields = Fields>(
  redis: RedisClient,
  key: string,
  fields: Payload,
  idempotence?: Idempotence,
): Promise<string> {
  checkArity(arguments, 4)
  return sendAdd(Connection.borrow(redis), key, addArguments(fields, idempotence))
}

/** Resolves with the IDs. The entries are added in order, but not atomically. @throws AddManyError */
export async function addMany<Payload extends AnyFields = Fields>(
  redis: RedisClient,
  key: string,
  entries: readonly Payload[],
  idempotenceOf?: (fields: Payload, index: number) => Idempotence,
): Promise<string[]> {
  checkArity(arguments, 4)
  if (!Array.isArray(entries)) throw new UsageError('expected an array of entries')
  if (idempotenceOf !== undefined && typeof idempotenceOf !== 'function') {
    throw new UsageError('expected a function that returns { producer, id } as the last argument')
  }
  const connection = Connection.borrow(redis)
  const commands = Array.from(entries, (fields, i) => addArguments(fields, idempotenceOf?.(fields, i)))
  const { ids, failure } = await sendSeries(connection, key, commands)
  if (failure !== undefined) throw new AddManyError(ids, failure)
  return ids as string[]
}

function addArguments(fields: object, idempotence: Idempotence | undefined): Argument[] {
  return [...idempotenceArguments(idempotence), '*', ...withActiveTrace(fieldWords(fields))]
}

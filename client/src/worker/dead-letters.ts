// Dead letters: what a worker gave up, with where it came from and why, and the way back.
//
// A dead letter is an entry with the fields dead.stream, dead.id, dead.group, dead.consumer, dead.deliveries,
// dead.reason, dead.job, optionally the dead.error of an XNACK, and then the fields of the original entry.

import { UsageError } from 'millrace-shared/usage-error'
import { checkNames } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { decodeFields, pairsOf } from '../common/replies.js'
import type { JobFields } from './authority.js'
import { VERSION_FIELD } from './redis-authority.js'
import { isUnscriptable, WORKER_SCRIPTS } from './worker-scripts.js'

export interface DeadLetter {
  readonly id: string
  readonly stream: string
  /** The entry it was. */
  readonly entryId: string
  readonly group: string
  readonly consumer: string
  readonly deliveries: number
  readonly reason: string
  readonly jobId: string
  readonly fields: JobFields
}

type StoredLetter = [id: Buffer, words: Buffer[]]

const PREFIX = 'dead.'
/** The seven `dead.` fields. A payload may have fields of such names too. */
const HEADER_WORDS = 14
const REASON_AT = 11
const SLICE = 100

/** From the oldest on; `after` is a dead letter's id. */
export async function* listDeadLetters(
  redis: RedisClient,
  key: string,
  options: { after?: string; signal?: AbortSignal } = {},
): AsyncGenerator<DeadLetter> {
  checkNames(options, ['after', 'signal'])
  const { after = '-', signal } = options
  const connection = Connection.borrow(redis)
  for (let from = after === '-' ? '-' : `(${after}`; !signal?.aborted;) {
    const entries = await connection.send<StoredLetter[]>('XRANGE', key, from, '+', 'COUNT', SLICE)
    for (const [id, words] of entries) yield letterOf(connection, String(id), words)
    if (entries.length < SLICE) return
    from = `(${entries[entries.length - 1][0]}`
  }
}

/**
 * Adds the job to its stream again, under a new version, and removes the letter. That is one step if a script can do
 * it; otherwise the letter is removed last.
 * @returns the new entry's id
 * @throws UsageError when the letter is no longer there
 */
export async function requeueDeadLetter(
  redis: RedisClient,
  key: string,
  letter: DeadLetter,
  version: string,
): Promise<string> {
  const connection = Connection.borrow(redis)
  const gone = (): UsageError => new UsageError(`the dead letter ${letter.id} is no longer in '${key}'`)
  const [stored] = await connection.send<StoredLetter[]>('XRANGE', key, letter.id, letter.id)
  if (stored === undefined) throw gone()
  const words = withEdits(payloadOf(stored[1]), { ...letter.fields, [VERSION_FIELD]: version })
  try {
    const id = await WORKER_SCRIPTS.run(connection, 'requeue', [key, letter.stream], [letter.id, ...words])
    if (id === null) throw gone()
    return String(id)
  } catch (error) {
    if (!isUnscriptable(error)) throw error
    const id = await connection.atMostOnce(() => connection.text<string>('XADD', letter.stream, '*', words))
    await connection.send('XDEL', key, letter.id)
    return id
  }
}

/** `fields` as words. Those that still read as in `payload` keep its bytes, order and repetitions. */
function withEdits(payload: readonly Buffer[], fields: JobFields): (string | Buffer)[] {
  const original = decodeFields(payload)
  const isUnchanged = (name: string): boolean => fields[name] === original[name]
  return [
    ...pairsOf(payload).filter(([name]) => isUnchanged(String(name))),
    ...Object.entries(fields).filter(([name]) => !isUnchanged(name)),
  ].flat()
}

/** The words of the entry that the letter was made from. */
function payloadOf(words: readonly Buffer[]): Buffer[] {
  const rest = words.slice(HEADER_WORDS)
  const isNacked = ['nack', 'fatal'].includes(String(words[REASON_AT]))
  return isNacked && rest.length > 2 && String(rest[0]) === `${PREFIX}error` ? rest.slice(2) : rest
}

function letterOf(connection: Connection, id: string, words: readonly Buffer[]): DeadLetter {
  const own = decodeFields(words.slice(0, HEADER_WORDS))
  const fields = decodeFields(payloadOf(words))
  const at = (name: string): string => own[PREFIX + name] ?? ''
  return {
    id,
    stream: connection.withoutKeyPrefix(at('stream')),
    entryId: at('id'),
    group: at('group'),
    consumer: at('consumer'),
    deliveries: Number(at('deliveries')),
    reason: at('reason'),
    jobId: at('job'),
    fields,
  }
}

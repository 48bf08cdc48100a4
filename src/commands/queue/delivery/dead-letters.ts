// Moves entries to a group's dead-letter stream, in the fields that millrace-client/worker uses, and reads such
// letters.

import { bulkBytesMax, EncodedArguments, putBulk } from '../../../base/bulk.js'
import type { BulkValue } from '../../../base/bulk.js'
import { CorruptionError, ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { formatId, idKey, idOf, isZeroId, parseId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { buffersFit, UNCHECKED_BYTES } from '../../../base/working-memory.js'
import { KEY_BYTES_MAX } from '../../../keyspace/key-directory.js'
import { deliveryOf, jobsOfGroup } from '../../../types/queue/accessors.js'
import { encodedWordsOf, encodeWords, FieldFinder, wordsOf } from '../../../types/queue/delivery/entry-fields.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { entryLocation, LETTER } from '../../../types/queue/jobs/job-record.js'
import { letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { Count, WireSlice } from '../../../types/stream/stream-api.js'
import { pagedStream } from '../../stream/forms.js'
import { nodeLimits } from '../../stream/write/node-limits.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { AttemptError, JobEvent } from '../jobs/job-events.js'
import { adoptStream } from '../prefix/adoption.js'
import { sourcesOf } from '../prefix/letter-targets.js'
import { awaitsCheck } from '../prefix/unchecked.js'
import { backlogRefusal } from '../policy/policies.js'
import { queuesOf } from '../queues-of.js'
import { letterRefusal } from './disk-limits.js'
import { errorWords, HEADER, headersOf, originalWords, takeHeader } from './letter-header.js'
import type { LetterHeader } from './letter-header.js'
import { isNamesake } from './namesakes.js'
import type { PolicyOutcome } from './policy-outcome.js'
import { checkDeadLetterSlot } from '../../cluster/restrictions.js'

export const LAST_REFUSAL = 'dead-letter-error'
const ORIGINS = 'origins'
const ORIGINS_MAX = 8
/** The letter, its journal record and its page. */
const COPIES = 3
const JOB_FIELDS = new FieldFinder(['job', 'version'])

export interface Failure {
  readonly id: StreamId
  readonly deliveries: Count
  readonly consumer: string
  readonly reason: string
  /** The REASON of an XNACK. */
  readonly error?: string | undefined
  /** The delivery does not count as an attempt. */
  readonly isRefunded?: boolean
  readonly stack?: string | undefined
}

/** What the entry's job record keeps of a failure. */
export function attemptErrorOf({ error, reason, stack = '', isRefunded }: Failure): AttemptError | undefined {
  return isRefunded === true ? undefined : { message: error || reason, stack }
}

/** @param letter see JobRecord */
export function deathOf(failure: Failure, letter: string): JobEvent {
  return { kind: 'dead', error: attemptErrorOf(failure), letter }
}

/**
 * Appends the letter and acknowledges the entry. EXHAUSTED DISCARD only acknowledges it.
 * @returns false when the entry has to stay pending
 */
export function deadLetter(outcome: PolicyOutcome, failure: Failure, entry: WireSlice): boolean {
  const { delivery, target } = outcome
  if (delivery.policy.exhausted === 'discard') {
    if (awaitsCheck(outcome.ctx, target.key)) return false
    outcome.ack(failure.id, 'discarded', deathOf(failure, LETTER.DISCARDED))
    return true
  }
  // A corrupt record must fail the command before the letter is written.
  jobsOfGroup(target.stream, target.group)?.openAt(entryLocation(failure.id))
  const key = letterTargetOf(queuesOf(outcome.ctx.db), target.key, delivery.policy)
  let letterId: StreamId
  try {
    if (key === undefined) throw new ReplyError('ERR the group has no DEADLETTER stream')
    letterId = outcome.ctx.db.fenced(key, () => append(outcome, key, failure, entry))
  } catch (error) {
    if (!(error instanceof ReplyError || error instanceof CorruptionError)) throw error
    if (delivery.record.value(LAST_REFUSAL) !== error.message) outcome.setValue(LAST_REFUSAL, error.message)
    return false
  }
  outcome.ack(failure.id, 'dead-lettered', deathOf(failure, idKey(letterId)))
  addOrigin(outcome, target.key)
  return true
}

/** Whether the latest letter that was refused lacked disk space. */
export function lettersWaitForDisk({ record }: GroupDelivery): boolean {
  return record.value(LAST_REFUSAL)?.startsWith('MISCONF') === true
}

export function addOrigin(outcome: PolicyOutcome, key: string): void {
  const delivery = deliveryOf(outcome.target.group)
  const origins = delivery === undefined ? [] : originsOf(delivery)
  if (!origins.includes(key)) outcome.setValue(ORIGINS, JSON.stringify([...origins, key].slice(-ORIGINS_MAX)))
}

/** The latest names that the stream had when the group wrote letters. */
export function originsOf({ record }: GroupDelivery): string[] {
  return JSON.parse(record.value(ORIGINS) ?? '[]') as string[]
}

/** @throws ReplyError or CorruptionError, before any change, when the target refuses */
function append(outcome: PolicyOutcome, key: string, failure: Failure, entry: WireSlice): StreamId {
  const { ctx, target } = outcome
  if (key === target.key) throw new ReplyError('ERR the stream is its own DEADLETTER target')
  checkDeadLetterSlot(ctx, target.key, key)
  const existing = pagedStream(ctx, key)
  if (existing !== undefined && isNamesake(ctx, target, key, existing)) {
    throw new ReplyError('ERR the default dead-letter stream is in use for other entries; set DEADLETTER')
  }
  const sources = queuesOf(ctx.db).prefixes === undefined ? [] : [target.key, ...sourcesOf(headersOf(entry))]
  // It leaves the work queues first, so that their MAXBACKLOG does not refuse the letter.
  if (existing !== undefined && !adoptStream(ctx, key, ctx.db, sources)) {
    throw new ReplyError('TRYAGAIN the DEADLETTER stream cannot be changed at present')
  }
  const errorBytes = failure.error?.length ?? 0
  const refusal =
    (existing && backlogRefusal(ctx, existing)) ??
    letterRefusal(ctx, existing, target.group, entry.bytesOf(1), errorBytes)
  if (refusal !== undefined) throw new ReplyError(refusal)
  const next = existing === undefined ? idOf(Math.max(ctx.nowMs, 1)) : existing.idAt(ctx.nowMs)
  const id = next && (jobsOfGroup(target.stream, target.group)?.freeLetterId(next) ?? next)
  if (id === undefined) throw new ReplyError(streamErrors.exhausted)
  const bytes = COPIES * entry.bytesOf(1)
  const keyFits = existing !== undefined || ctx.keyspace.directoryMemory.hasRoomFor(KEY_BYTES_MAX + key.length)
  if (!keyFits || (bytes > UNCHECKED_BYTES && !buffersFit(bytes))) {
    throw new ReplyError('OOM no memory is left for the dead letter')
  }
  const fields = letterFields(target, failure, entry)
  outcome.reserveBeside(key.length + fields.to)
  const stream = existing ?? Stream.create(ctx.keyspace.rows)
  if (existing === undefined) ctx.db.put(key, stream)
  stream.append(id, fields.count / 2, fields.bytes, 0, fields.to, nodeLimits(ctx))
  ctx.effect('XADD', key, formatId(id), fields)
  ctx.signalModified(key)
  ctx.notify('t', 'xadd', key)
  if (existing === undefined) adoptStream(ctx, key, ctx.db, sources)
  return id
}

/** The header, and then the entry's fields, which are copied as they are encoded. */
function letterFields({ key, group }: KeyedGroup, failure: Failure, entry: WireSlice): EncodedArguments {
  const { consumer, deliveries, reason } = failure
  const origin = formatId(failure.id)
  const values = [key, origin, group.name, consumer, deliveries, reason, jobId(origin, entry)]
  const header: BulkValue[] = []
  for (let i = 0; i < HEADER.length; i++) header.push(HEADER[i], values[i])
  for (const word of errorWords(reason, failure.error, entry)) header.push(word)
  const own = encodedWordsOf(entry)
  const bytes = Buffer.allocUnsafe(header.reduce<number>((sum, word) => sum + bulkBytesMax(word), own.to - own.from))
  let at = 0
  for (const word of header) at = putBulk(bytes, at, word)
  return new EncodedArguments(bytes, 0, at + own.bytes.copy(bytes, at, own.from, own.to), header.length + own.count)
}

/** The worker's default job ID. */
function jobId(entryId: string, { bytes, from, to }: WireSlice): BulkValue {
  const { starts, ends } = JOB_FIELDS
  JOB_FIELDS.find(bytes, from, to)
  const job = starts[0] < 0 ? Buffer.from(entryId) : bytes.subarray(starts[0], ends[0])
  return starts[1] < 0 ? job : Buffer.concat([job, Buffer.from('@'), bytes.subarray(starts[1], ends[1])])
}

/** The entry that a letter was made from. */
export interface Original {
  readonly id: StreamId
  readonly entry: Buffer
}

export interface Letter extends Original {
  readonly letterId: StreamId
}

/** Undefined unless the entry is a letter that `isWanted` accepts. */
export function originalOf(letter: WireSlice, isWanted: (header: LetterHeader) => boolean): Original | undefined {
  const words = wordsOf(letter)
  const header = takeHeader(words)
  if (header === undefined || !isWanted(header)) return undefined
  const id = parseId(header.id, 0, header.id.length)
  const payload = originalWords(header, words)
  return id === undefined || isZeroId(id) || payload.length === 0 ? undefined : { id, entry: encodeWords(payload, id) }
}

// XADD. It never looks at an entry's fields: their bytes go from the request to the stream's last page.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { streamErrors } from '../../../base/stream-errors.js'
import {
  compareIds,
  equalIds,
  ID_MAX,
  ID_MIN,
  idOf,
  isZeroId,
  nextId,
  parseAutoSeqId,
} from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Request } from '../../../resp/request.js'
import { ReferenceSearch } from '../../../types/stream/groups/reference-search.js'
import { RoomSurvey } from '../../../types/stream/groups/room-survey.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { windowRoom } from '../../../types/stream/packed/packed-idempotence.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { idAt } from '../arguments.js'
import { extensionToAdd } from '../extension.js'
import { putStream, withRoom } from '../forms.js'
import { streamToWrite } from '../lookup.js'
import { nodeLimits } from './node-limits.js'
import { digestFromRedis, digestOfAdd, idempotenceDefaults, takeIdempotence } from './idempotence.js'
import type { IdempotentAdd } from './idempotence.js'
import { TrimClause } from './trim-clause.js'
import { PlannedTrim } from './trim.js'

/** Redis' bound for the fields and values of one entry. */
export const FIELD_BYTES_MAX = 1 << 30
const STAR = 42
const NINE = 57
const NO_ARGUMENTS = [] as const

interface AddOptions {
  key: string
  /** Index of the ID's argument; fields begin behind it. */
  idIndex: number
  /** '<ms>-<seq>', or '<ms>-0' for '<ms>-*'; undefined for '*'. */
  id: StreamId | undefined
  autoSeq: boolean
  makeStream: boolean
  trim: TrimClause | undefined
  idempotence: IdempotentAdd | undefined
}

function parseAdd(a: Args): AddOptions {
  const request = a.request
  const key = a.key()
  let trim: TrimClause | undefined
  let makeStream = true
  let idempotence: IdempotentAdd | undefined
  // Options begin with a letter; an ID begins with a digit or '*'.
  while (a.at < request.argc && request.buffer[request.starts[a.at]] > NINE) {
    const idempotent = takeIdempotence(a, idempotence)
    if (idempotent !== undefined) {
      idempotence = idempotent
    } else if (a.take('NOMKSTREAM')) {
      makeStream = false
    } else {
      const clause: TrimClause = trim ?? new TrimClause()
      if (!clause.take(a)) break
      trim = clause
    }
  }
  const idIndex = a.at
  const options: AddOptions = { key, idIndex, id: undefined, autoSeq: false, makeStream, trim, idempotence }
  if (a.remaining > 0 && !isStar(a)) parseAddId(a, options)
  try {
    checkAdd(options, request.argc - idIndex - 1)
  } catch (error) {
    // Only the journal may name the ID of an idempotent entry, and Redis says that first.
    throw idempotence !== undefined && options.id !== undefined
      ? new ReplyError(streamErrors.idempotenceNeedsStar)
      : error
  }
  return options
}

function checkAdd({ trim, id, autoSeq }: AddOptions, fields: number): void {
  trim?.check(false)
  if (fields < 2 || fields % 2 === 1) throw new ReplyError(replyErrors.wrongArity('xadd'))
  if (id !== undefined && !autoSeq && isZeroId(id)) throw new ReplyError(streamErrors.idIsZero)
}

function isStar(a: Args): boolean {
  return a.request.lengths[a.at] === 1 && a.request.buffer[a.request.starts[a.at]] === STAR
}

function parseAddId(a: Args, options: AddOptions): void {
  const start = a.request.starts[a.at]
  options.id = idAt(a.request, a.at)
  if (options.id !== undefined) return
  options.id = parseAutoSeqId(a.request.buffer, start, start + a.request.lengths[a.at])
  options.autoSeq = true
  if (options.id === undefined) throw new ReplyError(streamErrors.invalidId)
}

/** The ID of the new entry. @throws ReplyError when none above the stream's last fits */
function newId(options: AddOptions, stream: StreamValue | undefined, nowMs: number): StreamId {
  if (options.id !== undefined) return namedId(options.id, options.autoSeq, stream?.lastId ?? ID_MIN)
  const id = stream === undefined ? idOf(nowMs, nowMs > 0 ? 0 : 1) : stream.idAt(nowMs)
  if (id === undefined) throw new ReplyError(streamErrors.exhausted)
  return id
}

function namedId(named: StreamId, autoSeq: boolean, last: StreamId): StreamId {
  if (equalIds(last, ID_MAX)) throw new ReplyError(streamErrors.exhausted)
  let id = named
  if (autoSeq && id.msLo === last.msLo && id.msHi === last.msHi) {
    const following = nextId(last)!
    if (following.msLo !== id.msLo) throw new ReplyError(streamErrors.idNotAbove)
    id = following
  }
  if (compareIds(id, last) <= 0) throw new ReplyError(streamErrors.idNotAbove)
  return id
}

/** The room that a packed stream needs for the entry. */
function roomFor({ starts, to, argc }: Request, { idIndex, idempotence }: AddOptions): number {
  // A new macro node keeps a copy of the field names.
  let bytes = to - starts[idIndex] + (idempotence === undefined ? 0 : windowRoom(idempotence.producer))
  for (let i = idIndex + 1; i + 1 < argc; i += 2) bytes += starts[i + 1] - starts[i]
  return bytes
}

/**
 * Checks, appends, and then journals and notifies. Nothing is changed before the append, except by a trim's steps.
 * False if a further step must follow.
 */
function runAdd(ctx: CommandContext, options: AddOptions, search?: ReferenceSearch, survey?: RoomSurvey): boolean {
  const { key, idIndex, idempotence } = options
  const { request } = ctx
  if (idempotence !== undefined && options.id !== undefined && !ctx.replaying)
    throw new ReplyError(streamErrors.idempotenceNeedsStar)
  let stream = streamToWrite(ctx, key)
  if (stream?.record !== undefined) stream = withRoom(ctx, key, stream, roomFor(request, options))
  if (stream === undefined && !options.makeStream) {
    ctx.reply.nullBulk()
    return true
  }
  const digest = idempotence && digestOfAdd(idempotence, request, idIndex + 1)
  if (digest !== undefined && answersDuplicate(ctx, options, stream, digest)) return true
  const addition = extensionToAdd(key, stream)?.beforeAdd(ctx, key, stream!, idIndex + 1)
  if (addition?.duplicateId !== undefined) {
    ctx.reply.streamId(addition.duplicateId)
    return true
  }
  const id = newId(options, stream, ctx.nowMs)
  const fields = request.encoded(idIndex + 1)
  if (fields.to - fields.from > FIELD_BYTES_MAX) throw new ReplyError(streamErrors.tooLarge)
  if (addition !== undefined && !options.trim?.removedEarlier && !addition.admit(survey)) return false
  const trim = options.trim && new PlannedTrim(ctx, key, options.trim, stream, 1, search)
  // The entry comes with the last step, so a command that is cut off has added nothing.
  if (trim?.isStep === true) {
    trim.takeStep(stream!)
    return false
  }
  const record = addition?.prepare(id)

  stream ??= putStream(ctx, key, roomFor(request, options))
  stream.append(id, fields.count / 2, fields.bytes, fields.from, fields.to, nodeLimits(ctx))
  record?.()
  if (digest !== undefined) {
    stream.idempotence.add(idempotence!.producer, digest, id, ctx.nowMs, idempotenceDefaults(ctx))
    ctx.keyspace.producerExpiry.watch(ctx.db, key, stream)
  }
  trim?.apply(stream)

  ctx.reply.streamId(id)
  if (options.trim?.needsOutcome === true) journalTrimmedAdd(ctx, options, id, trim!)
  else if (options.id !== undefined && !options.autoSeq) ctx.changed()
  else ctx.effect(request.encoded(0, idIndex), id, fields)
  ctx.signalModified(key)
  ctx.notify('t', 'xadd', key)
  trim?.finish()
  addition?.finish()
  return true
}

function* addInSteps(ctx: CommandContext, options: AddOptions): Steps {
  using search = new ReferenceSearch()
  using survey = new RoomSurvey()
  yield
  while (!(yield* step(() => runAdd(ctx, options, search, survey))));
}

function journalTrimmedAdd(ctx: CommandContext, options: AddOptions, id: StreamId, trim: PlannedTrim): void {
  const { idIndex, idempotence } = options
  const { request } = ctx
  const producer = idempotence === undefined ? NO_ARGUMENTS : request.encoded(idempotence.from, idempotence.to)
  ctx.effect(request.encoded(0, 2), trim.exactClause, producer, id, request.encoded(idIndex + 1))
}

/** Answers an entry that its producer sent before with the ID it got then. False when it is new. */
function answersDuplicate(
  ctx: CommandContext,
  { id, idIndex, idempotence }: AddOptions,
  stream: StreamValue | undefined,
  digest: string,
): boolean {
  if (stream === undefined) return false
  let known = stream.idempotence.find(idempotence!.producer, digest, ctx.nowMs)
  if (known === undefined && id === undefined && idempotence!.digest === undefined) {
    known = stream.idempotence.find(idempotence!.producer, digestFromRedis(ctx.request, idIndex + 1), ctx.nowMs)
  }
  // At replay the journaled ID decides: a version 1 journal may have recorded the window's limits too late.
  if (id !== undefined && (known === undefined || !equalIds(known, id))) {
    known = compareIds(id, stream.lastId) <= 0 ? id : undefined
  }
  if (known === undefined) return false
  stream.idempotence.countDuplicate()
  ctx.reply.streamId(known)
  ctx.effect(ctx.request.encoded(0, idIndex), known, ctx.request.encoded(idIndex + 1))
  return true
}

export const xadd = defineStreamCommand<AddOptions>({
  name: 'xadd',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Adds an entry at the end of a stream, which is created if needed, and trims it if asked.',
  complexity: 'O(1) to add; to trim, O(N) in the entries removed',
  tips: ['nondeterministic_output'],
  parse: parseAdd,
  run: (ctx, options) => (runAdd(ctx, options) ? undefined : addInSteps(ctx, options)),
})

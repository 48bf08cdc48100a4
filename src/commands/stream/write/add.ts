// XADD, XDEL, XTRIM, XSETID.
// XADD is the hottest command of all: its fields are never looked at; their bytes go from the request to the tail page.

import { ReplyError, replyErrors } from '../../../base/errors.js'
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
import { entryIdOf, entryLocation } from '../../../types/queue/jobs/job-record.js'
import { jobsOf } from '../../../types/queue/jobs/job-status.js'
import { eachOnce } from '../../../types/stream/stream-api.js'
import type { Count, StreamValue } from '../../../types/stream/stream-api.js'
import { windowRoom } from '../../../types/stream/packed/packed-idempotence.js'
import { preloadDeletion } from '../../../types/stream/preload.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { HeldEntries } from '../../queue/delivery/deleted-entries.js'
import { indexAdded, mayNeedIndexing } from '../../queue/delivery/indexing.js'
import { checkTenantBacklogs, mayLimitTenants } from '../../queue/delivery/tenant-backlog.js'
import { admitJob, arrivalOf, countDuplicates } from '../../queue/jobs/job-arrival.js'
import type { JobArrival } from '../../queue/jobs/job-arrival.js'
import {
  tryParse,
  unwrap,
  idAt,
  nodeLimits,
  noteRemoval,
  putStream,
  streamToWrite,
  takeId,
  takeIds,
  withRoom,
} from '../arguments.js'
import { digestOfAdd, idempotenceDefaults, takeIdempotence } from './idempotence.js'
import type { IdempotentAdd } from './idempotence.js'
import { checkBacklog } from '../../queue/policy/policies.js'
import { TrimClause } from './trim-clause.js'
import { exactClause, journalHoles, planTrim, removedEarlier, reportTrim, runTrim, trimStep } from './trim.js'
import type { TrimOutcome } from './trim.js'

/** Redis' bound for the fields and values of one entry. */
const ENTRY_BYTES_MAX = 1 << 30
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
  while (a.remaining > 0 && mayBeOption(a)) {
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
    throw namesIdempotentId(options) ? new ReplyError(streamErrors.idempotenceNeedsStar) : error
  }
  return options
}

function checkAdd({ trim, id, autoSeq }: AddOptions, fields: number): void {
  trim?.check(false)
  if (fields < 2 || fields % 2 === 1) throw new ReplyError(replyErrors.wrongArity('xadd'))
  if (id !== undefined && !autoSeq && isZeroId(id)) throw new ReplyError(streamErrors.idIsZero)
}

function namesIdempotentId({ idempotence, id }: AddOptions): boolean {
  return idempotence !== undefined && id !== undefined
}

/** Options begin with a letter; an ID begins with a digit or '*'. */
function mayBeOption(a: Args): boolean {
  return a.request.buffer[a.request.starts[a.at]] > NINE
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

/** @throws ReplyError */
function requireAddable(ctx: CommandContext, { idIndex }: AddOptions, present: StreamValue | undefined): void {
  const { request } = ctx
  if (request.to - request.headerOf(idIndex + 1) > ENTRY_BYTES_MAX) throw new ReplyError(streamErrors.tooLarge)
  if (present?.limits?.maxbacklog !== undefined) checkBacklog(ctx, present)
  if (present !== undefined && mayLimitTenants(present)) checkTenantBacklogs(ctx, present, idIndex + 1, request.argc)
}

/** Appends the entry of the request; gives the stream, new if there was none. @throws ReplyError before any change */
function append(ctx: CommandContext, options: AddOptions, present: StreamValue | undefined, id: StreamId): StreamValue {
  const { idIndex } = options
  const { request } = ctx
  const from = request.headerOf(idIndex + 1)
  requireAddable(ctx, options, present)
  const stream = present ?? putStream(ctx, options.key, roomFor(request, options))
  stream.append(id, (request.argc - idIndex - 1) / 2, request.buffer, from, request.to, nodeLimits(ctx))
  return stream
}

function journalAdd(ctx: CommandContext, { id: asked, autoSeq, idIndex }: AddOptions, id: StreamId): void {
  if (asked !== undefined && !autoSeq) ctx.changed()
  else journalWithId(ctx, idIndex, id)
}

function journalWithId(ctx: CommandContext, idIndex: number, id: StreamId): void {
  ctx.effect(ctx.request.encoded(0, idIndex), id, ctx.request.encoded(idIndex + 1))
}

/** The XADD without options. The others are handled apart, so that this stays small enough to be inlined. */
function runAdd(ctx: CommandContext, options: AddOptions): void {
  if (options.idempotence !== undefined || options.trim !== undefined) return runAddWith(ctx, options)
  const { key } = options
  const stream = withRoom(ctx, key, streamToWrite(ctx, key), roomFor(ctx.request, options))
  if (stream === undefined && !options.makeStream) return ctx.reply.nullBulk()
  if (jobsOf(stream) !== undefined) return runAddWith(ctx, options)
  const id = newId(options, stream, ctx.nowMs)
  append(ctx, options, stream, id)
  ctx.reply.streamId(id)
  journalAdd(ctx, options, id)
  ctx.signalModified(key)
  ctx.notify('t', 'xadd', key)
  if (stream !== undefined && mayNeedIndexing(stream)) indexAdded(ctx, key, stream)
}

function runAddWith(ctx: CommandContext, options: AddOptions): void {
  const { key, idIndex, idempotence, trim } = options
  const { request } = ctx
  if (namesIdempotentId(options) && !ctx.replaying) throw new ReplyError(streamErrors.idempotenceNeedsStar)
  const present = withRoom(ctx, key, streamToWrite(ctx, key), roomFor(request, options))
  if (present === undefined && !options.makeStream) return ctx.reply.nullBulk()
  const digest = idempotence === undefined ? undefined : digestOfAdd(idempotence, request, idIndex + 1)
  if (digest !== undefined && answersDuplicate(ctx, options, present, digest)) return
  const arrival = arrivalOf(ctx, key, present, idIndex + 1)
  if (arrival?.known !== undefined) {
    countDuplicates(ctx, arrival.target)
    return ctx.reply.streamId(entryIdOf(arrival.known) ?? ID_MIN)
  }
  const id = newId(options, present, ctx.nowMs)
  // This comes before any change, because with very many groups the command may yield and be retried.
  const trimmable = present && trim && planTrim(ctx, trim, present, 1)
  // The entry comes with the last step, so a command that is refused later has added nothing.
  if (trimmable?.next !== undefined) {
    requireAddable(ctx, options, present)
    return trimStep(ctx, key, trim!, present!, trimmable)
  }
  const held = trim && HeldEntries.of(ctx, key, present)
  const stream =
    arrival === undefined
      ? append(ctx, options, present, id)
      : admitJob(ctx, arrival, entryLocation(id), () => append(ctx, options, present, id))
  if (digest !== undefined) {
    stream.idempotence.add(idempotence!.producer, digest, id, ctx.nowMs, idempotenceDefaults(ctx))
  }
  const trimmed = trim && runTrim(ctx, trim, stream, trimmable)
  ctx.reply.streamId(id)
  if (trim?.needsOutcome === true) journalTrimmedAdd(ctx, options, id, trimmed!)
  else journalAdd(ctx, options, id)
  ctx.signalModified(key)
  ctx.notify('t', 'xadd', key)
  if (trimmed !== undefined && trimmed.removed > 0) {
    ctx.notify('t', 'xtrim', key)
    held?.releaseTrimmed()
  }
  if (mayNeedIndexing(stream)) indexAdded(ctx, key, stream)
}

/** As XADD with `*`. Writes no reply. @throws ReplyError before any change */
export function addJob(ctx: CommandContext, arrival: JobArrival): void {
  const { key, stream } = arrival.target
  const { from, to } = arrival.request
  const fields = ctx.request.encoded(from, to)
  const id = stream.idAt(ctx.nowMs)
  if (id === undefined) throw new ReplyError(streamErrors.exhausted)
  if (fields.to - fields.from > ENTRY_BYTES_MAX) throw new ReplyError(streamErrors.tooLarge)
  if (stream.limits?.maxbacklog !== undefined) checkBacklog(ctx, stream)
  if (mayLimitTenants(stream)) checkTenantBacklogs(ctx, stream, from, to)
  admitJob(ctx, arrival, entryLocation(id), () =>
    stream.append(id, (to - from) / 2, ctx.request.buffer, fields.from, fields.to, nodeLimits(ctx)),
  )
  ctx.effect('XADD', key, id, fields)
  ctx.signalModified(key)
  ctx.notify('t', 'xadd', key)
  if (mayNeedIndexing(stream)) indexAdded(ctx, key, stream)
}

function journalTrimmedAdd(ctx: CommandContext, options: AddOptions, id: StreamId, trimmed: TrimOutcome): void {
  const { key, idIndex, idempotence, trim } = options
  const { request } = ctx
  const producer = idempotence === undefined ? NO_ARGUMENTS : request.encoded(idempotence.from, idempotence.to)
  ctx.effect(request.encoded(0, 2), exactClause(trim!, trimmed), producer, id, request.encoded(idIndex + 1))
  journalHoles(ctx, key, trimmed)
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
  // At replay the journaled ID decides: a version 1 journal may have recorded the window's limits too late.
  if (id !== undefined && (known === undefined || !equalIds(known, id))) {
    known = compareIds(id, stream.lastId) <= 0 ? id : undefined
  }
  if (known === undefined) return false
  stream.idempotence.countDuplicate()
  ctx.reply.streamId(known)
  journalWithId(ctx, idIndex, known)
  return true
}

export const xadd = defineCommand<AddOptions>({
  name: 'xadd',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  categories: ['stream'],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Adds an entry at the end of a stream, which is created if needed, and trims it if asked.',
  complexity: 'O(1) to add; to trim, O(N) in the entries removed',
  tips: ['nondeterministic_output'],
  parse: parseAdd,
  run: runAdd,
})

interface DeleteOptions {
  key: string
  ids: StreamId[] | ReplyError
}

export const xdel = defineCommand<DeleteOptions>({
  name: 'xdel',
  arity: -3,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  categories: ['stream'],
  keys: keysAt(['RW', 'delete'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Deletes entries by ID and returns how many there were; the key stays even when the stream becomes empty.',
  complexity: 'O(log N) per ID',
  parse: a => ({ key: a.key(), ids: tryParse(a, takeIds) }),
  preload(db, options) {
    const entry = db.findEvenExpired(options.key)
    if (entry?.type === 'stream') preloadDeletion(entry.value as StreamValue, unwrap(options.ids), 'keep')
  },
  run(ctx, options) {
    const stream = streamToWrite(ctx, options.key)
    if (stream === undefined) return ctx.reply.integer(0)
    preloadDeletion(stream, unwrap(options.ids), 'keep')
    const held = HeldEntries.of(ctx, options.key, stream)
    let deleted = 0
    for (const was of eachOnce(unwrap(options.ids), ids => stream.deleteAll(ids))) if (was) deleted++
    ctx.reply.integer(deleted)
    if (deleted === 0) return
    ctx.changed(deleted)
    noteRemoval(ctx, options.key, stream)
    ctx.signalModified(options.key)
    ctx.notify('t', 'xdel', options.key)
    held?.releaseDeleted(unwrap(options.ids))
  },
})

interface TrimOptions {
  key: string
  trim: TrimClause
}

export const xtrim = defineCommand<TrimOptions>({
  name: 'xtrim',
  arity: -4,
  flags: Flag.Write | Flag.Frees,
  categories: ['stream'],
  keys: keysAt(['RW', 'delete'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Removes the oldest entries until a length or a lowest ID is reached; returns how many were removed.',
  complexity: 'O(N) in the entries removed; with ~ in the nodes removed',
  tips: ['nondeterministic_output'],
  parse(a) {
    const key = a.key()
    const trim = new TrimClause()
    while (a.remaining > 0) if (!trim.take(a)) a.end()
    trim.check(true)
    return { key, trim }
  },
  run(ctx, { key, trim }) {
    const stream = streamToWrite(ctx, key)
    if (stream === undefined) return ctx.reply.integer(removedEarlier(ctx))
    const plan = planTrim(ctx, trim, stream, 0)
    if (plan?.next !== undefined) return trimStep(ctx, key, trim, stream, plan)
    const held = HeldEntries.of(ctx, key, stream)
    const trimmed = runTrim(ctx, trim, stream, plan)
    ctx.reply.integer(removedEarlier(ctx) + trimmed.removed)
    if (trimmed.removed === 0) return
    if (trim.needsOutcome) ctx.effect('XTRIM', key, exactClause(trim, trimmed))
    else ctx.changed(trimmed.removed)
    reportTrim(ctx, key, stream, trimmed, held)
  },
})

interface SetIdOptions {
  key: string
  id: StreamId
  entriesAdded: Count | undefined
  maxDeletedId: StreamId | undefined
}

function parseSetId(a: Args): SetIdOptions {
  const options: SetIdOptions = { key: a.key(), id: takeId(a), entriesAdded: undefined, maxDeletedId: undefined }
  while (a.remaining > 1) {
    if (a.take('ENTRIESADDED')) {
      options.entriesAdded = a.int64()
      if (options.entriesAdded < 0) throw new ReplyError(streamErrors.entriesAddedNegative)
    } else if (a.take('MAXDELETEDID')) {
      const id = takeId(a)
      if (compareIds(options.id, id) < 0) throw new ReplyError(streamErrors.setIdBelowGivenTombstone)
      options.maxDeletedId = isZeroId(id) ? undefined : id
    } else {
      a.end()
    }
  }
  a.end()
  return options
}

export const xsetid = defineCommand<SetIdOptions>({
  name: 'xsetid',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  categories: ['stream'],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '5.0.0',
  summary: 'Sets the last ID of a stream, and its counters, for tools that rebuild streams.',
  complexity: 'O(1)',
  parse: parseSetId,
  run(ctx, { key, id, entriesAdded, maxDeletedId }) {
    const stream = streamToWrite(ctx, key)
    if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
    // The mailbox library of 0.1.0 lowers both IDs in one call. Old journals and Redis 7.0 lower only the last ID.
    if (!ctx.replaying && compareIds(id, maxDeletedId ?? stream.maxDeletedId) < 0) {
      throw new ReplyError(streamErrors.setIdBelowTombstone)
    }
    if (stream.length > 0) {
      const above = nextId(id)
      if (above !== undefined && stream.countRange(above, ID_MAX) > 0) throw new ReplyError(streamErrors.setIdBelowTop)
      if (entriesAdded !== undefined && entriesAdded < stream.length) {
        throw new ReplyError(streamErrors.entriesAddedBelowLength)
      }
    }
    stream.setId(id, entriesAdded, maxDeletedId)
    ctx.reply.ok()
    ctx.changed()
    ctx.notify('t', 'xsetid', key)
  },
})

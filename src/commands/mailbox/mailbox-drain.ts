// MBDRAIN: the step of a shard's owner for a log on the same server, so that no event passes through the owner. It has
// the rules of MBMATERIALIZE and is journaled like it. MBWAIT waits for the log's next record without returning it.
//
// Invariant: the watermark moves past a record only after all its groups and its dispatch id are written.

import { writeValue } from '../shared/reply-fields.js'
import { hashTag } from 'millrace-shared/hash-slot'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { equalIds, ID_MAX, idOf } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { KEY_BYTES_MAX } from '../../keyspace/key-directory.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { requirePrefixAccess } from '../acl/implied-access.js'
import { takeBetween } from '../stream/arguments.js'
import { streamAt, streamIfAny } from '../stream/lookup.js'
import { takeTimeoutMs } from '../stream/read/options.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag, keysAt } from '../table/spec.js'
import { DispatchIds } from './dispatch-ids.js'
import { promoteInSteps } from './group-entries.js'
import { LANES } from './lane-watermark.js'
import { decodeRecord } from './log-record.js'
import type { LogRecord, Mailboxes } from './log-record.js'
import { EFFECT_FRAMING_BYTES, GROUPS_MAX, preloadGroups, takeRetention, writeGroup } from './mailbox-append.js'
import type { Group, Groups } from './mailbox-append.js'
import { checkAhead, defineMailboxCommand, OFFSET_MAX, takeAhead, takeEpoch, takeOffset } from './mailbox-arguments.js'
import { fencedWatermarks, SHARD_KEYS, shardKeysOf } from './mailbox-materialize.js'
import type { Owner } from './mailbox-materialize.js'

const COUNT_DEFAULT = 256
/** A call takes no further record once it has this much. */
const STEP_MAX = { events: 1024, bytes: 256 * 1024 }
const FIRST_OFFSET = 1

interface Drain extends Owner, Mailboxes {
  readonly logKey: string
  readonly retentionS: number
  readonly count: number
  readonly aheadS: number
}

/** 'end': the log has no further record. 'more': call again. 'stuck': the owner must handle the next record itself. */
type Stop = 'end' | 'more' | 'stuck'
/** In the order of the reply. */
type Counts = Record<'records' | 'groups' | 'duplicates' | 'expired' | 'replayed', number>

const COUNTED_AS = {
  appended: 'groups',
  trimmed: 'groups',
  expired: 'expired',
  replayed: 'replayed',
  replaced: 'replayed',
} as const

function parse(a: Args): Drain {
  const keys = Array.from({ length: SHARD_KEYS + 3 }, () => a.key())
  const [logKey, statePrefix, streamPrefix] = keys.slice(SHARD_KEYS)
  for (const [i, key] of keys.entries()) {
    const isMailbox = i <= SHARD_KEYS && (key.startsWith(statePrefix) || key.startsWith(streamPrefix))
    if (isMailbox || keys.includes(key, i + 1)) throw new ReplyError('MBXMALFORMED a key of the shard is named twice')
  }
  const shard = shardKeysOf(keys)
  const [epoch, previous, retentionS] = [takeEpoch(a), takeOffset(a, 'previous'), takeRetention(a)]
  const count = a.take('COUNT') ? takeBetween(a, 'COUNT', 1, GROUPS_MAX) : COUNT_DEFAULT
  const movedLanes = new Set<number>()
  for (let left = a.take('MOVED') ? takeBetween(a, 'numlanes', 0, LANES) : 0; left > 0; left--) {
    if (a.remaining === 0) throw new ReplyError(replyErrors.syntax)
    movedLanes.add(takeBetween(a, 'lane', 0, LANES - 1))
  }
  const aheadS = takeAhead(a)
  a.end()
  return { shard, logKey, statePrefix, streamPrefix, epoch, previous, retentionS, count, movedLanes, aheadS }
}

/** The request does not name the mailboxes, so admission has not checked their slot or the user's access to them. */
function requireMailboxAccess(ctx: CommandContext, { statePrefix, streamPrefix }: Drain): void {
  for (const prefix of [statePrefix, streamPrefix]) {
    requirePrefixAccess(ctx, 'MBDRAIN', prefix, 'RW')
    if (ctx.server.cluster !== undefined && hashTag(prefix) === undefined) {
      throw new ReplyError('MBXMALFORMED in a cluster, each prefix must contain the hash tag of the shard')
    }
  }
}

function idAfter(offset: number): StreamId {
  return idOf(Math.max(offset + 1, FIRST_OFFSET))
}

function hasRecordAfter(log: StreamValue | undefined, offset: number): boolean {
  return log !== undefined && log.rank(idAfter(offset)) < log.length
}

/** The records that follow the watermark without a hole. @throws PageMiss, CorruptionError */
function readRecords(ctx: CommandContext, drain: Drain): { records: LogRecord[]; stop: Stop } {
  const log = streamAt(ctx, drain.logKey)
  const records: LogRecord[] = []
  if (log === undefined) return { records, stop: 'end' }
  const start = idAfter(drain.previous)
  let offset = Math.max(drain.previous + 1, FIRST_OFFSET)
  let [events, bytes] = [0, 0]
  for (const slice of log.range(start, ID_MAX, log.countFitting(start, drain.count, STEP_MAX.bytes))) {
    for (const entry of slice.singly()) {
      if (events >= STEP_MAX.events || bytes >= STEP_MAX.bytes) return { records, stop: 'more' }
      bytes += entry.to - entry.from
      const isNext = offset <= OFFSET_MAX && equalIds(entry.firstId, idOf(offset))
      const record = isNext ? decodeRecord(entry, offset++, drain) : undefined
      if (record === undefined || meetsQuarantine(ctx, record)) return { records, stop: 'stuck' }
      for (const { entries } of record.groups) events += entries.length
      records.push(record)
    }
  }
  return { records, stop: hasRecordAfter(log, offset - 1) ? 'more' : 'end' }
}

function meetsQuarantine({ keyspace, db }: CommandContext, { groups }: LogRecord): boolean {
  if (!keyspace.hasQuarantined) return false
  return groups.some(({ stateKey, streamKey }) =>
    [stateKey, streamKey].some(key => db.findEvenExpired(key)?.quarantined),
  )
}

/** False if the key directory may have no room for the mailboxes. @throws ReplyError */
function reserveRoom(ctx: CommandContext, groups: readonly Group[], records: readonly LogRecord[]): boolean {
  let [keyBytes, bytes] = [0, 2 * EFFECT_FRAMING_BYTES]
  for (const { dispatchId } of records) bytes += EFFECT_FRAMING_BYTES + dispatchId.length
  for (const { stateKey, streamKey, words } of groups) {
    keyBytes += stateKey.length + streamKey.length
    bytes += EFFECT_FRAMING_BYTES + words.to - words.from
  }
  if (!ctx.keyspace.directoryMemory.hasRoomFor(keyBytes + 2 * groups.length * KEY_BYTES_MAX)) return false
  ctx.reserveEffects(bytes + keyBytes)
  ctx.reserveOutput(bytes + keyBytes)
  return true
}

/** False if a mailbox refuses its group. The groups before it stay, above the watermark. */
function writeRecord(ctx: CommandContext, batch: Groups, { groups }: LogRecord, counts: Counts): boolean {
  const outcomes: (keyof typeof COUNTED_AS)[] = []
  for (const group of groups) {
    const outcome = writeGroup(ctx, batch, group)
    if (outcome instanceof ReplyError) return false
    outcomes.push(outcome)
  }
  for (const outcome of outcomes) counts[COUNTED_AS[outcome]]++
  return true
}

function drainInto(counts: Counts, ctx: CommandContext, drain: Drain): Stop {
  const marks = fencedWatermarks(ctx, drain)
  if (!marks.isUniform || marks.lowest !== drain.previous) return 'stuck'
  const { records, stop } = readRecords(ctx, drain)
  if (records.length === 0) return stop
  const groups: Group[] = []
  for (const record of records) for (const group of record.groups) groups.push(group)
  const batch = { retentionS: drain.retentionS, aheadS: drain.aheadS, groups }
  preloadGroups(ctx.db, batch)
  promoteInSteps(ctx, batch.groups)
  const known = new DispatchIds(ctx, drain.shard, drain.previous)
  const isKnown: boolean[] = []
  ctx.keyspace.rows.misses.readFirst(records.length, i => {
    isKnown[i] = known.isDuplicate(records[i].dispatchId, records[i].offset)
  })
  if (!reserveRoom(ctx, batch.groups, records)) return 'stuck'

  for (const record of records) {
    if (isKnown[counts.records] || known.hasAdded(record.dispatchId)) counts.duplicates++
    else if (writeRecord(ctx, batch, record, counts)) known.add(record.dispatchId, record.offset)
    else break
    counts.records++
  }
  if (counts.records === 0) return 'stuck'
  known.save(drain.epoch)
  marks.advance(ctx, drain.shard.watermarks, records[0].offset, records[counts.records - 1].offset)
  return counts.records < records.length ? 'stuck' : stop
}

export const mbdrain = defineMailboxCommand<Drain>({
  name: 'mbdrain',
  arity: -13,
  flags: Flag.Write | Flag.DenyOom,
  keys: [...keysAt(['RW', 'update'], 1, SHARD_KEYS), ...keysAt(['RO', 'access'], SHARD_KEYS + 1, SHARD_KEYS + 3)],
  summary: "Writes the next records of a shard's log into mailboxes, each dispatch once, and advances its watermarks.",
  complexity: 'O(log N) in the known dispatch ids for each record',
  syntax:
    'watermarks:0 claims:0 earlier:0 periods:0 ids0:0 ids1:0 log:1 state-prefix:1 stream-prefix:1 epoch:integer ' +
    'previous:integer retention:integer [COUNT count] [MOVED numlanes lane:integer [lane:integer ...]] [AHEAD seconds]',
  parse,
  run(ctx, drain) {
    checkAhead(ctx, drain.aheadS)
    requireMailboxAccess(ctx, drain)
    const counts = { records: 0, groups: 0, duplicates: 0, expired: 0, replayed: 0 }
    const stop = drainInto(counts, ctx, drain)
    writeValue(ctx.reply, [stop, ...Object.values(counts)])
  },
})

export const mbwait = defineMailboxCommand<{ logKey: string; after: number; timeoutMs: number }>({
  name: 'mbwait',
  arity: 4,
  flags: Flag.ReadOnly | Flag.Blocking,
  keys: keysAt(['RO', 'access'], 1),
  summary: "Waits until a shard's log has a record after an offset.",
  complexity: 'O(log N)',
  syntax: 'log:0 after:integer milliseconds:integer',
  parse: a => ({ logKey: a.key(), after: takeOffset(a, 'after'), timeoutMs: takeTimeoutMs(a) }),
  run(ctx, { logKey, after, timeoutMs }) {
    const hasRecord = hasRecordAfter(streamAt(ctx, logKey), after)
    if (hasRecord || !ctx.mayBlock) return ctx.reply.integer(Number(hasRecord))
    ctx.block({
      kind: 'stream',
      keys: [logKey],
      timeoutMs,
      serve(woken) {
        if (!hasRecordAfter(streamIfAny(woken, logKey), after)) return false
        woken.reply.integer(1)
        return true
      },
      onTimeout: reply => reply.integer(0),
    })
  },
})

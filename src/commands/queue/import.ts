// XIMPORT, a journal-only command: adds one part to a stream that is being copied from another shard. The stream is
// valid after each part, so a checkpoint may fall anywhere. See docs/format/resharding.md.

import { ReplyError } from '../../base/errors.js'
import { compareIds, parseId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import { hasOwnPolicy, isMember, setMembership } from '../../types/queue/accessors.js'
import type { EncodedEntries } from '../../types/stream/entries/entry-run.js'
import { PEL_RECORD_BYTES, RELEASED } from '../../types/stream/pel/pel-record.js'
import { decodePolicy, TREES_MAX } from '../../types/queue/policy/policy-codec.js'
import type { PolicyRecord } from '../../types/queue/policy/policy-record.js'
import { NO_PROFILE, uncounted } from '../../types/queue/prefix/membership.js'
import { DIGEST_BYTES } from '../../types/stream/producer.js'
import type { Count } from '../../types/stream/stream-api.js'
import { addPart } from '../../types/stream/stream-builder.js'
import { packedStreamOf, Stream } from '../../types/stream/stream.js'
import { nodeLimits, pagedGroup } from '../stream/lookup.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag } from '../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from './define.js'
import { applyProfile } from './prefix/adoption.js'
import { takeId, takeInRange } from '../stream/arguments.js'
import { streamNeeded } from '../stream/write/idempotence.js'
import { ensureGroupPolicy, ensureStreamPolicy } from './policy/policies.js'
import { queuesOf } from './queues-of.js'

export const IMPORT_COMMAND = 'XIMPORT'

const UINT32_MAX = 0xffffffff
const ENTRY_PREFIX = '*2\r\n$'
const LINE_FEED = 10

type Part = (ctx: CommandContext, key: string, a: Args) => void

function check(condition: boolean): asserts condition {
  if (!condition) throw new ReplyError('ERR malformed part of a stream')
}

const takeUint32 = (a: Args): number => takeInRange(a, 'a number', 0, UINT32_MAX)
const takeUnsigned = (a: Args): number => takeInRange(a, 'a number', 0, Number.MAX_SAFE_INTEGER)
const takeOptionalCount = (a: Args): Count | undefined => (a.take('') ? undefined : a.int64())

/** Checks that `bytes` are whole entries whose IDs ascend from above `lastId`. */
function decodeEntries(bytes: Buffer, lastId: StreamId): EncodedEntries {
  const starts = [0]
  const ids: StreamId[] = []
  const fields = new Request()
  for (let at = 0; at < bytes.length; at = fields.to) {
    const idFrom = bytes.indexOf(LINE_FEED, at + ENTRY_PREFIX.length) + 1
    const fieldsFrom = bytes.indexOf(LINE_FEED, idFrom) + 1
    const id = idFrom > at && fieldsFrom > idFrom ? parseId(bytes, idFrom, fieldsFrom - 2) : undefined
    check(bytes.latin1Slice(at, Math.min(at + ENTRY_PREFIX.length, bytes.length)) === ENTRY_PREFIX)
    check(id !== undefined && compareIds(id, ids.at(-1) ?? lastId) > 0)
    check(parseOne(bytes, fieldsFrom, fields) > 0 && fields.argc % 2 === 0)
    ids.push(id)
    starts.push(fields.to)
  }
  return { bytes, count: ids.length, startOf: index => starts[index], idAt: index => ids[index] }
}

function takePolicy(ctx: CommandContext, key: string, a: Args): PolicyRecord {
  if (!a.take('GROUP')) return ensureStreamPolicy(ctx, key, streamNeeded(ctx, key))
  return ensureGroupPolicy(ctx, { key, ...pagedGroup(ctx, key, a.text()) })
}

const PARTS: Readonly<Record<string, Part>> = {
  CREATE(ctx, key) {
    ctx.db.put(key, Stream.create(ctx.keyspace.rows))
    ctx.db.packLater(key)
  },

  /** A whole packed stream that has the settings of its prefixes, which are the same here. */
  RECORD(ctx, key, a) {
    const stream = packedStreamOf(ctx.keyspace.rows, a.bytes())
    check(isMember(stream) && !hasOwnPolicy(stream))
    // Profile numbers and tickets are the source's own.
    setMembership(stream, uncounted(queuesOf(ctx.db).prefixes?.profileOf(key)?.number ?? NO_PROFILE))
    applyProfile(ctx, ctx.db, ctx.db.put(key, stream.detached()), [])
  },

  ENTRIES(ctx, key, a) {
    check(a.remaining === 1)
    const stream = streamNeeded(ctx, key)
    const run = decodeEntries(a.request.bytes(a.at), stream.lastId)
    addPart(stream, { kind: 'appends', run, limits: nodeLimits(ctx) })
  },

  COUNTERS(ctx, key, a) {
    const stream = streamNeeded(ctx, key)
    const lastId = takeId(a)
    check(compareIds(lastId, stream.lastId) >= 0)
    addPart(stream, { kind: 'counters', state: { lastId, entriesAdded: a.int64(), maxDeletedId: takeId(a) } })
  },

  GROUP(ctx, key, a) {
    const stream = streamNeeded(ctx, key)
    const [name, lastDeliveredId, entriesRead] = [a.text(), takeId(a), takeOptionalCount(a)]
    const counters = { position: takeOptionalCount(a), nextConsumer: takeUint32(a), nextRelease: takeUnsigned(a) }
    check(stream.group(name) === undefined)
    addPart(stream, { kind: 'group', state: { name, lastDeliveredId, entriesRead, counters } })
  },

  CONSUMER(ctx, key, a) {
    const { stream, group } = pagedGroup(ctx, key, a.text())
    const [number, name, seenMs] = [takeUint32(a), a.text(), takeUnsigned(a)]
    const activeMs = a.take('') ? undefined : Number(a.int64())
    const consumers = group.contentsToRestore().consumers()
    check(number !== RELEASED && consumers.withId(number) === undefined && consumers.get(name) === undefined)
    addPart(stream, { kind: 'consumer', group: group.name, state: { number, name, seenMs, activeMs } })
  },

  PENDING(ctx, key, a) {
    const { stream, group } = pagedGroup(ctx, key, a.text())
    const records = a.bytes()
    check(records.length % PEL_RECORD_BYTES === 0)
    addPart(stream, { kind: 'pending', group: group.name, records: [records] })
  },

  DROPPED(ctx, key, a) {
    const [first, last] = [takeId(a), takeId(a)]
    check(compareIds(first, last) <= 0)
    addPart(streamNeeded(ctx, key), { kind: 'dropped', first, last })
  },

  POLICY(ctx, key, a) {
    const policy = takePolicy(ctx, key, a)
    const { settings, state, dueMs } = decodePolicy(a.bytes(), 'an imported stream')
    policy.configure(settings)
    for (const [name, value] of Object.entries(state)) {
      if (typeof value === 'number') policy.setCounter(name, value)
      else policy.setValue(name, value)
    }
    policy.wakeAt(dueMs)
  },

  ITEMS(ctx, key, a) {
    const tree = takePolicy(ctx, key, a).tree(takeInRange(a, 'a tree', 0, TREES_MAX - 1))
    while (a.remaining > 0) tree.set(a.bytes(), a.bytes())
  },

  PRODUCER(ctx, key, a) {
    const name = a.text()
    const entries = []
    while (a.remaining > 0) entries.push({ digest: a.text(), id: takeId(a), addedMs: takeUnsigned(a) })
    check(entries.every(({ digest }) => digest.length === DIGEST_BYTES))
    addPart(streamNeeded(ctx, key), { kind: 'producer', name, entries })
  },

  IDMP(ctx, key, a) {
    const [durationS, sizeMax, added, duplicates] = [takeUint32(a), takeUint32(a), takeUnsigned(a), takeUnsigned(a)]
    addPart(streamNeeded(ctx, key), { kind: 'idempotence', totals: { durationS, sizeMax, added, duplicates } })
  },
}

export const ximport = defineQueueCommand<Args>({
  name: IMPORT_COMMAND.toLowerCase(),
  arity: -3,
  flags: Flag.Write | Flag.DenyOom | Flag.Internal,
  categories: [],
  keys: UPDATES_KEY,
  summary: 'Adds one part to a stream that is being copied from another shard.',
  // A journal-only command is never retried, so each part reads its own arguments.
  parse: a => a,
  run(ctx, a) {
    const [key, part] = [a.key(), a.text()]
    check(Object.hasOwn(PARTS, part))
    PARTS[part](ctx, key, a)
  },
})

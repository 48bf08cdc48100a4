// XIMPORT, a journal-only command: adds one part to a stream that is being copied from another shard. The stream is
// valid after each part, so a checkpoint may fall anywhere. See docs/format/resharding.md.

import { ReplyError } from '../../base/errors.js'
import { compareIds, parseId } from '../../base/stream-id.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import type { Count } from '../../types/stream/count.js'
import { PEL_RECORD_BYTES, RELEASED } from '../../types/stream/pel/pel-record.js'
import { decodePolicy, TREES_MAX } from '../../types/stream/policy/policy-codec.js'
import type { PolicyRecord } from '../../types/stream/policy/policy-record.js'
import { NO_PROFILE, uncounted } from '../../types/stream/prefix/membership.js'
import { DIGEST_BYTES } from '../../types/stream/producer.js'
import { UNLIMITED_WINDOW } from '../../types/stream/idempotence-window.js'
import { packedStreamOf, Stream } from '../../types/stream/stream.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { applyProfile } from './prefix/adoption.js'
import { pagedGroup, nodeLimits, takeId } from './stream-arguments.js'
import { streamNeeded } from './stream-idempotence.js'
import { ensureGroupPolicy, ensureStreamPolicy, takeInRange } from './stream-policy.js'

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

function takePolicy(ctx: CommandContext, key: string, a: Args): PolicyRecord {
  if (!a.take('GROUP')) return ensureStreamPolicy(ctx, key, streamNeeded(ctx, key))
  const { stream, group } = pagedGroup(ctx, key, a.text())
  return ensureGroupPolicy(ctx, key, stream, group)
}

const PARTS: Readonly<Record<string, Part>> = {
  CREATE(ctx, key) {
    ctx.db.put(key, Stream.create(ctx.keyspace.rows))
    ctx.db.packLater(key)
  },

  /** A whole packed stream that has the settings of its prefixes, which are the same here. */
  RECORD(ctx, key, a) {
    const stream = packedStreamOf(ctx.keyspace.rows, a.bytes())
    check(stream.isMember && !stream.hasOwnPolicy)
    // Profile numbers and tickets are the source's own.
    stream.setMembership(uncounted(ctx.db.prefixes?.profileOf(key)?.number ?? NO_PROFILE))
    applyProfile(ctx, ctx.db, ctx.db.put(key, stream.copy()), [])
  },

  ENTRIES(ctx, key, a) {
    check(a.remaining === 1)
    const stream = streamNeeded(ctx, key)
    const bytes = a.request.bytes(a.at)
    const limits = nodeLimits(ctx)
    const fields = new Request()
    for (let at = 0; at < bytes.length; at = fields.to) {
      const idFrom = bytes.indexOf(LINE_FEED, at + ENTRY_PREFIX.length) + 1
      const fieldsFrom = bytes.indexOf(LINE_FEED, idFrom) + 1
      const id = idFrom > at && fieldsFrom > idFrom ? parseId(bytes, idFrom, fieldsFrom - 2) : undefined
      check(id !== undefined && compareIds(id, stream.lastId) > 0)
      check(parseOne(bytes, fieldsFrom, fields) > 0 && fields.argc % 2 === 0)
      stream.append(id, fields.argc / 2, bytes, fields.headerOf(0), fields.to, limits)
    }
  },

  COUNTERS(ctx, key, a) {
    const stream = streamNeeded(ctx, key)
    const lastId = takeId(a)
    check(compareIds(lastId, stream.lastId) >= 0)
    stream.setId(lastId, a.int64(), takeId(a))
  },

  GROUP(ctx, key, a) {
    const stream = streamNeeded(ctx, key)
    const [name, lastDeliveredId, entriesRead] = [a.text(), takeId(a), takeOptionalCount(a)]
    const counters = { position: takeOptionalCount(a), nextConsumer: takeUint32(a), nextRelease: takeUnsigned(a) }
    check(stream.group(name) === undefined)
    stream.createGroup(name, lastDeliveredId, entriesRead).restoreCounters(counters)
  },

  CONSUMER(ctx, key, a) {
    const { group } = pagedGroup(ctx, key, a.text())
    const [number, name, seenMs, activeMs] = [takeUint32(a), a.text(), takeUnsigned(a), takeOptionalCount(a)]
    const consumers = group.contentsToRestore().consumers()
    check(number !== RELEASED && consumers.withId(number) === undefined && consumers.get(name) === undefined)
    const consumer = consumers.create(number, name, seenMs)
    if (activeMs !== undefined) consumer.setActive(Number(activeMs))
  },

  PENDING(ctx, key, a) {
    const contents = pagedGroup(ctx, key, a.text()).group.contentsToRestore()
    const records = a.bytes()
    check(records.length % PEL_RECORD_BYTES === 0)
    contents.restorePending(records)
  },

  DROPPED(ctx, key, a) {
    const [first, last] = [takeId(a), takeId(a)]
    check(compareIds(first, last) <= 0)
    streamNeeded(ctx, key).noteDropped(dropped => dropped.addRange(first, last))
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
    const { idempotence } = streamNeeded(ctx, key)
    const name = a.text()
    while (a.remaining > 0) {
      const digest = a.text()
      check(digest.length === DIGEST_BYTES)
      idempotence.add(name, digest, takeId(a), takeUnsigned(a), UNLIMITED_WINDOW)
    }
  },

  IDMP(ctx, key, a) {
    const limits = { durationS: takeUint32(a), sizeMax: takeUint32(a) }
    streamNeeded(ctx, key).idempotence.adopt(limits, takeUnsigned(a), takeUnsigned(a))
  },
}

export const ximport = defineCommand<Args>({
  name: IMPORT_COMMAND.toLowerCase(),
  arity: -3,
  flags: Flag.Write | Flag.DenyOom | Flag.Internal,
  categories: [],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'Adds one part to a stream that is being copied from another shard.',
  // A journal-only command is never retried, so each part reads its own arguments.
  parse: a => a,
  run(ctx, a) {
    const [key, part] = [a.key(), a.text()]
    check(Object.hasOwn(PARTS, part))
    PARTS[part](ctx, key, a)
  },
})

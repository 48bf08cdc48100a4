// XIMPORT, a journal-only command: adds one part to a stream that is being copied from another shard. The stream is
// valid after each part, so a checkpoint may fall anywhere. See docs/format/resharding.md.

import { compareIds, parseId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { checkPart, importPart } from '../../rdb/stream-import.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import { hasOwnPolicy, isMember, setMembership } from '../../types/queue/accessors.js'
import type { EncodedEntries } from '../../types/stream/entries/entry-run.js'
import { NO_PROFILE, uncounted } from '../../types/queue/prefix/membership.js'
import { addPart } from '../../types/stream/stream-builder.js'
import { packedStreamOf, Stream } from '../../types/stream/stream.js'
import { nodeLimits } from '../stream/write/node-limits.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag } from '../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from './define.js'
import { applyProfile } from './prefix/adoption.js'
import { streamNeeded } from '../stream/write/idempotence.js'
import { ensureStreamPolicy } from './policy/policies.js'
import { queuesOf } from './queues-of.js'

export const IMPORT_COMMAND = 'XIMPORT'

const ENTRY_PREFIX = '*2\r\n$'
const LINE_FEED = 10

type Part = (ctx: CommandContext, key: string, a: Args) => void

/** Checks that `bytes` are whole entries whose IDs ascend from above `lastId`. */
function decodeEntries(bytes: Buffer, lastId: StreamId): EncodedEntries {
  const starts = [0]
  const ids: StreamId[] = []
  const fields = new Request()
  for (let at = 0; at < bytes.length; at = fields.to) {
    const idFrom = bytes.indexOf(LINE_FEED, at + ENTRY_PREFIX.length) + 1
    const fieldsFrom = bytes.indexOf(LINE_FEED, idFrom) + 1
    const id = idFrom > at && fieldsFrom > idFrom ? parseId(bytes, idFrom, fieldsFrom - 2) : undefined
    checkPart(bytes.latin1Slice(at, Math.min(at + ENTRY_PREFIX.length, bytes.length)) === ENTRY_PREFIX)
    checkPart(id !== undefined && compareIds(id, ids.at(-1) ?? lastId) > 0)
    checkPart(parseOne(bytes, fieldsFrom, fields) > 0 && fields.argc % 2 === 0)
    ids.push(id)
    starts.push(fields.to)
  }
  return { bytes, count: ids.length, startOf: index => starts[index], idAt: index => ids[index] }
}

const PARTS: Readonly<Record<string, Part>> = {
  CREATE(ctx, key, a) {
    const stream = Stream.create(ctx.keyspace.rows)
    if (a.take('ZSTD')) stream.sourceCompression = 'zstd'
    ctx.db.put(key, stream)
    ctx.db.packLater(key)
  },

  /** A whole packed stream that has the settings of its prefixes, which are the same here. */
  RECORD(ctx, key, a) {
    const stream = packedStreamOf(ctx.keyspace.rows, a.bytes())
    checkPart(isMember(stream) && !hasOwnPolicy(stream))
    // Profile numbers and tickets are the source's own.
    setMembership(stream, uncounted(queuesOf(ctx.db).prefixes?.profiles.of(key)?.number ?? NO_PROFILE))
    applyProfile(ctx, ctx.db, ctx.db.put(key, stream.detached()), [])
  },

  ENTRIES(ctx, key, a) {
    checkPart(a.remaining === 1)
    const stream = streamNeeded(ctx, key)
    const run = decodeEntries(a.request.bytes(a.at), stream.lastId)
    addPart(stream, { kind: 'appends', run, limits: nodeLimits(ctx) })
  },
}

export const ximport = defineQueueCommand<Args>({
  name: IMPORT_COMMAND.toLowerCase(),
  arity: -3,
  flags: Flag.Write | Flag.DenyOom | Flag.Internal,
  keys: UPDATES_KEY,
  summary: 'Adds one part to a stream that is being copied from another shard.',
  // A journal-only command is never retried, so each part reads its own arguments.
  parse: a => a,
  run(ctx, a) {
    const [key, part] = [a.key(), a.text()]
    if (Object.hasOwn(PARTS, part)) return PARTS[part](ctx, key, a)
    const stream = streamNeeded(ctx, key)
    importPart({ stream, ensurePolicy: () => ensureStreamPolicy(ctx, key, stream) }, a.request, a.at - 1)
  },
})

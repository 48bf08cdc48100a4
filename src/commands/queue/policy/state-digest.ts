// XCFGGET … DIGEST: a checksum for each kind of state that no command lists in full. It works in short steps. Each
// is a sum over items, so it does not depend on the order in which a server keeps them.

import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { writeFields } from '../../shared/reply-fields.js'
import { createHash } from 'node:crypto'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import { GROUP_TREES, IDEMPOTENT_IDS, RECEIPTS } from '../../../rdb/losses.js'
import { deliveryOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { isReceiptOfChange } from '../../../types/queue/jobs/job-receipts.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import type { PolicyRecord } from '../../../types/queue/policy/policy-record.js'
import { decodeHold, Queue } from '../../../types/queue/scheduler/hold.js'
import { TREE } from '../../../types/queue/scheduler/keys.js'
import { decodeLimits } from '../../../types/queue/scheduler/tenant-limits.js'
import { addedMsMin } from '../../../types/stream/idempotence-window.js'
import type { ProducerWindow } from '../../../types/stream/idempotence-window.js'
import { Stream } from '../../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { groupAt, streamAt } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'

/** The work of one step, in items of up to so many bytes. Reading a producer counts as several. */
const STEP_ITEMS = 1024
const ITEM_BYTES = 1024
const PRODUCER_ITEMS = 16

/** `valueOf` gives the part of an item that all copies share, or undefined to leave the item out. */
type Source = readonly [kind: string, tree: number, valueOf?: (item: Item) => Buffer | string | undefined]

interface Walk {
  readonly sums: Record<string, bigint>
  /** The next item is at `from` in the source with this index. The producers follow the last one. */
  source: number
  from?: Buffer | undefined
  producers?: Float64Array
  work: number
  isDone?: boolean
}

const STREAM_SOURCES: readonly Source[] = [
  RECEIPTS,
  ['receipts of ONCE', JOB_TREE.RECEIPTS, item => (isReceiptOfChange(item) ? item.value : undefined)],
  ['failures of jobs', JOB_TREE.FAILURES],
]

/** A copy may lack the duration of a wait, and its timer may not have seen yet that a retry is due. */
const SHARED_PARTS: Readonly<Record<number, Source[2]>> = {
  [TREE.LIMITS]: ({ value }) => JSON.stringify({ ...decodeLimits(value), pausedFor: 0 }),
  [TREE.HOLDS]({ value }) {
    const { queue, dueMs, consumer, reason, error } = decodeHold(value)
    return JSON.stringify([queue === Queue.Due ? Queue.Retry : queue, dueMs, consumer, reason, error])
  },
}

function sourcesOf(group: StreamGroup): Source[] {
  const { scheduler, policy, record } = deliveryOf(group)!
  const { staleCount } = scheduler.skips
  return [
    ...GROUP_TREES.map(([kind, tree]) => [kind, tree, SHARED_PARTS[tree]] as const),
    ['cancelled entries', TREE.SKIPS, ({ key }) => (record.tree(TREE.SKIPS).rank(key) < staleCount ? undefined : '')],
    // A copy may store the inherited weights as its own.
    ['weights', TREE.WEIGHTS, ({ value }) => (policy.weights === undefined ? value : undefined)],
  ]
}

function add(walk: Walk, kind: string, key: Buffer | string, value: Buffer | string): void {
  const hash = createHash('sha256').update(`${key.length} `).update(key).update(value).digest()
  walk.sums[kind] = BigInt.asUintN(64, (walk.sums[kind] ?? 0n) + hash.readBigUInt64BE())
}

/** Returns false if it needs another step. */
function addTrees(walk: Walk, record: PolicyRecord, sources: readonly Source[]): boolean {
  for (; walk.source < sources.length; walk.source++, walk.from = undefined) {
    const [kind, tree, valueOf = ({ value }: Item) => value] = sources[walk.source]
    for (const item of record.trees.at(tree)?.from(walk.from) ?? []) {
      walk.from = Buffer.from(item.key)
      if (walk.work <= 0) return false
      walk.work -= 1 + item.value.length / ITEM_BYTES
      const value = valueOf(item)
      if (value !== undefined) add(walk, kind, item.key, value)
    }
  }
  return true
}

/** As addTrees(). */
function addProducers(walk: Walk, stream: StreamValue, nowMs: number): boolean {
  const knownFromMs = addedMsMin(stream.idempotence.limits!, nowMs)
  const addIds = (producer: ProducerWindow | undefined): void => {
    walk.work -= PRODUCER_ITEMS + (producer?.sizeAtMost ?? 0)
    for (const { digest, id, addedMs } of producer?.contents() ?? []) {
      if (addedMs >= knownFromMs) add(walk, IDEMPOTENT_IDS, producer!.name, digest + formatId(id))
    }
  }
  if (!(stream instanceof Stream)) {
    delete walk.sums[IDEMPOTENT_IDS]
    stream.idempotence.producers().forEach(addIds)
    return true
  }
  let numbers = walk.producers ?? stream.idempotence.producerNumbers()
  for (; numbers.length > 0 && walk.work > 0; numbers = numbers.subarray(1)) {
    addIds(stream.rows.misses.blocking(() => stream.idempotence.peekProducer(numbers[0])))
  }
  walk.producers = numbers
  return numbers.length === 0
}

/** A step that misses a page is repeated, so it works on a copy. */
function walkOn(ctx: CommandContext, key: string, name: string | undefined, before: Walk): Walk {
  const { stream, group } =
    name === undefined ? { stream: streamAt(ctx, key), group: undefined } : groupAt(ctx, key, name)
  if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
  const walk: Walk = { ...before, sums: { ...before.sums }, work: STEP_ITEMS }
  const record = group === undefined ? policyOf(stream) : policyRecordOf(group)
  walk.isDone = record === undefined || addTrees(walk, record, group === undefined ? STREAM_SOURCES : sourcesOf(group))
  if (walk.isDone && group === undefined && stream.usesIdempotence) walk.isDone = addProducers(walk, stream, ctx.nowMs)
  return walk
}

/** Of the group if there is one, and else of the stream without its groups. */
export function* replyDigests(ctx: CommandContext, key: string, group: string | undefined): Steps {
  let walk: Walk = { source: 0, sums: {}, work: 0 }
  while (walk.isDone !== true) walk = yield* step(() => walkOn(ctx, key, group, walk))
  writeFields(
    ctx.reply,
    Object.entries(walk.sums).map(([kind, sum]) => [kind, sum.toString(16)]),
  )
}

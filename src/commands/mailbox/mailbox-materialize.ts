// MBMATERIALIZE: the step of a shard's owner for records with one recipient each. It checks the fence, drops
// duplicates, appends the groups and advances all lanes. It is journaled as MBAPPEND and HSET.
//
// Invariant: the watermark moves past a record only after the record's whole group and its dispatch id are written.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { hashToWrite } from '../hash/hash-store.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag } from '../table/spec.js'
import { DispatchIds } from './dispatch-ids.js'
import type { ShardKeys } from './dispatch-ids.js'
import { promoteInSteps } from './group-entries.js'
import { Watermarks } from './lane-watermark.js'
import {
  COUNTED_KEYS,
  EFFECT_FRAMING_BYTES,
  parseGroup,
  preloadGroups,
  takeKeys,
  takeRetention,
  writeGroup,
  writeOutcomes,
} from './mailbox-append.js'
import type { Group, Groups } from './mailbox-append.js'
import { checkAhead, defineMailboxCommand, NO_OFFSET, takeAhead, takeEpoch, takeOffset } from './mailbox-arguments.js'

export const SHARD_KEYS = 6
/** The number of fields in the layout that only `millrace mailbox convert` reads. */
const LEGACY_FIELDS = 192

export interface Owner {
  readonly shard: ShardKeys
  readonly epoch: number
  /** The watermark that the first record expects. Each later record expects the offset of its predecessor. */
  readonly previous: number
}

interface Batch extends Groups, Owner {
  /** The dispatch id of each group. */
  readonly dispatchIds: readonly string[]
}

function parse(a: Args): Batch {
  const keys = takeKeys(a, SHARD_KEYS)
  for (let i = 0; i < SHARD_KEYS; i++) {
    if (keys.includes(keys[i], i + 1)) throw new ReplyError('MBXMALFORMED a key of the shard is named twice')
  }
  const epoch = takeEpoch(a)
  const previous = takeOffset(a, 'previous')
  const retentionS = takeRetention(a)
  const aheadS = takeAhead(a)
  if (!a.take('RECORDS')) throw new ReplyError(replyErrors.syntax)
  const dispatchIds: string[] = []
  const groups: Group[] = []
  for (let i = SHARD_KEYS; i < keys.length; i += 2) {
    dispatchIds.push(a.text())
    groups.push(parseGroup(a, keys[i], keys[i + 1], epoch))
  }
  a.end()
  return { shard: shardKeysOf(keys), epoch, previous, retentionS, aheadS, dispatchIds, groups }
}

/** From the first SHARD_KEYS keys of a request. */
export function shardKeysOf([watermarks, claims, earlier, periods, ids0, ids1]: readonly string[]): ShardKeys {
  return { watermarks, claims, earlier, periods, ids: [ids0, ids1] }
}

/** @throws ReplyError unless the shard is in the owner's epoch */
export function fencedWatermarks(ctx: CommandContext, { shard, epoch }: Owner): Watermarks {
  const hash = hashToWrite(ctx, shard.watermarks)
  if (hash?.count === LEGACY_FIELDS) throw new ReplyError('MBXLEGACY the watermarks are in the layout of 192 fields')
  const marks = new Watermarks(hash)
  marks.requireEpoch(epoch)
  return marks
}

function run(ctx: CommandContext, batch: Batch): void {
  const { groups, dispatchIds } = batch
  checkAhead(ctx, batch.aheadS)
  preloadGroups(ctx.db, batch)
  promoteInSteps(ctx, groups)
  const marks = fencedWatermarks(ctx, batch)
  const { lowest, isUniform } = marks
  const known = new DispatchIds(ctx, batch.shard, lowest)
  const isKnown: boolean[] = []
  ctx.keyspace.rows.misses.readFirst(groups.length, i => {
    isKnown[i] = known.isDuplicate(dispatchIds[i], groups[i].offset)
  })
  ctx.reserveEffects(2 * (groups.length + 1) * EFFECT_FRAMING_BYTES)

  const outcomes: (string | ReplyError)[] = []
  let [reached, first, isStopped] = [lowest, NO_OFFSET, false]
  for (let i = 0; i < groups.length; i++) {
    const group = groups[i]
    const id = dispatchIds[i]
    if (isStopped) outcomes.push('gap')
    else if (reached >= group.offset) outcomes.push('past')
    else if (!isUniform) outcomes.push('diverged')
    else if (reached !== (i === 0 ? batch.previous : groups[i - 1].offset)) outcomes.push('gap')
    else {
      const outcome = isKnown[i] || known.hasAdded(id) ? 'duplicate' : writeGroup(ctx, batch, group)
      outcomes.push(outcome)
      isStopped = outcome instanceof ReplyError
      if (isStopped) continue
      if (outcome !== 'duplicate') known.add(id, group.offset)
      if (first === NO_OFFSET) first = group.offset
      reached = group.offset
    }
  }
  known.save(batch.epoch)
  if (reached !== lowest) marks.advance(ctx, batch.shard.watermarks, first, reached)
  writeOutcomes(ctx.reply, outcomes)
}

export const mbmaterialize = defineMailboxCommand<Batch>({
  name: 'mbmaterialize',
  arity: -20,
  flags: Flag.Write | Flag.DenyOom | Flag.MovableKeys,
  keys: COUNTED_KEYS,
  summary: "Writes a shard's next log records into mailboxes, each dispatch once, and advances its watermarks.",
  complexity: 'O(log N) in the known dispatch ids for each record',
  syntax:
    'numkeys watermarks:0 claims:0 earlier:0 periods:0 ids0:0 ids1:0 state:0 stream:0 [state:0 stream:0 ...] ' +
    'epoch:integer previous:integer retention:integer [AHEAD seconds] ' +
    'RECORDS dispatch-id offset numevents ordinal:integer day:integer body [argument ...]',
  parse,
  preload: preloadGroups,
  run,
})

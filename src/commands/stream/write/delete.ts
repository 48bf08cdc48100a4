// XDEL, XDELEX and XACKDEL, and the one place where a stream command deletes entries by ID. Each is journaled as it
// came.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ascending, dropReferences, eachAmong, eachOnce } from '../../../types/stream/stream-api.js'
import { findNeeded, textsOf, untilSearched } from '../../../types/stream/stream-api.js'
import type { ReferencePolicy, ReferenceSearch, StreamValue } from '../../../types/stream/stream-api.js'
import { hasChunks, preloadDeletion, preloadPending } from '../../../types/stream/preload.js'
import { writeValue } from '../../shared/reply-fields.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { takeIds, tryParse, unwrap } from '../arguments.js'
import { extensionOf } from '../extension.js'
import { acknowledge } from '../groups/ack.js'
import { openGroup } from '../groups/preload.js'
import { noteRemoval } from '../forms.js'
import { streamOf, streamToWrite } from '../lookup.js'
import type { FoundGroup } from '../target.js'
import { idsOfBlock, takeIdBlock, takePolicy } from './reference-policy.js'
import type { IdBlock } from './reference-policy.js'

const NONE: ReadonlySet<string> = new Set()
/** What is answered for each ID. */
const ANSWER = { absent: -1, deleted: 1, referenced: 2 } as const

interface Deletion {
  readonly policy: ReferencePolicy
  readonly count: number
  /** Without stream or group Redis does not look at them. */
  readonly ids: readonly StreamId[] | ReplyError
}

/**
 * The rest of the arguments: a policy and a block of IDs, in either order.
 * @throws ReplyError, which must wait until the key's type is checked, as in Redis
 */
function parseDeletion(a: Args): Deletion {
  let policy: ReferencePolicy | undefined
  let block: IdBlock | undefined
  while (a.remaining > 0) {
    const word = policy === undefined ? takePolicy(a) : undefined
    if (word !== undefined) {
      policy = word
    } else if (a.remaining > 1 && a.take('IDS')) {
      block = takeIdBlock(a, { notPositive: streamErrors.idsNotPositive, mismatch: streamErrors.idsMismatch })
    } else {
      throw new ReplyError(replyErrors.syntax)
    }
  }
  if (block === undefined) throw new ReplyError(replyErrors.syntax)
  return { policy: policy ?? 'keep', count: block.count, ids: tryParse(a, () => idsOfBlock(a, block)) }
}

/**
 * Those of `ids` that the policy spares, as text. An entry that is gone but pending somewhere is still referred to.
 * Undefined if the search needs a further step, with the same IDs. @throws PageMiss
 */
function sparedAmong(
  stream: StreamValue,
  ids: readonly StreamId[],
  policy: ReferencePolicy,
  search: ReferenceSearch | undefined,
  except?: string,
): ReadonlySet<string> | undefined {
  if (policy !== 'acked') return NONE
  const sorted = search?.idsIn(stream) ?? ascending(ids)
  const isNeeded = findNeeded(stream, sorted, search, except)
  return isNeeded && textsOf(sorted, isNeeded)
}

/**
 * Deletes `ids` as `policy` says, journals the request, and gives the answer for each ID.
 * @param referenced what sparedAmong() gave before the command's first change
 */
function deleteEntries(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  ids: readonly StreamId[],
  policy: ReferencePolicy,
  referenced = NONE,
): number[] {
  const observer = extensionOf(stream)?.beforeRemoval(ctx, key, stream)
  const isReferenced = (id: StreamId): boolean => referenced.size > 0 && referenced.has(formatId(id))
  const free = referenced.size > 0 ? ids.filter(id => !isReferenced(id)) : ids
  const copies = observer?.findCopies(free) ?? NONE
  const references = policy === 'drop' ? dropReferences(stream, ids) : 0
  const wasThere = eachOnce(free, some => stream.deleteAll(some))
  const deleted = wasThere.reduce((count, was) => count + Number(was), 0)
  if (deleted + references > 0) ctx.changed(deleted + references)
  // An extension may have readers wait for pending entries to go.
  if (references > 0 && stream.isExtended) ctx.wake(key)
  if (deleted > 0) {
    noteRemoval(ctx, key, stream)
    ctx.signalModified(key)
    ctx.notify('t', 'xdel', key)
  }
  if (deleted + copies.size > 0) observer?.onDeleted(ids)
  const hadCopy = copies.size === 0 ? [] : eachOnce(free, some => some.map(id => copies.has(formatId(id))))
  let at = -1
  return ids.map(id =>
    isReferenced(id) ? ANSWER.referenced : wasThere[++at] || hadCopy[at] ? ANSWER.deleted : ANSWER.absent,
  )
}

function countDeleted(answers: readonly number[]): number {
  return answers.reduce((count, answer) => count + Number(answer === ANSWER.deleted), 0)
}

const allAbsent = (count: number): number[] => Array<number>(count).fill(ANSWER.absent)

export const xdel = defineStreamCommand({
  name: 'xdel',
  arity: -3,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'delete'], 1),
  summary: 'Deletes entries by ID and returns how many there were; the key stays even when the stream becomes empty.',
  complexity: 'O(log N) per ID',
  parse: a => ({ key: a.key(), ids: tryParse(a, takeIds) }),
  preload(db, options) {
    const stream = streamOf(db.findEvenExpired(options.key))
    if (stream !== undefined) preloadDeletion(stream, unwrap(options.ids), 'keep')
  },
  run(ctx, options) {
    const stream = streamToWrite(ctx, options.key)
    if (stream === undefined) return ctx.reply.integer(0)
    preloadDeletion(stream, unwrap(options.ids), 'keep')
    ctx.reply.integer(countDeleted(deleteEntries(ctx, options.key, stream, unwrap(options.ids), 'keep')))
  },
})

interface DeleteOptions {
  readonly key: string
  readonly deletion: Deletion | ReplyError
}

/** False if the search needs a further step. All changes come with the last one. */
function runDelete(ctx: CommandContext, { key, deletion }: DeleteOptions, search?: ReferenceSearch): boolean {
  const stream = streamToWrite(ctx, key)
  const { policy, count, ids } = unwrap(deletion)
  if (stream === undefined) return replied(ctx, allAbsent(count))
  const referenced = sparedAmong(stream, unwrap(ids), policy, search)
  if (referenced === undefined) return false
  preloadDeletion(stream, unwrap(ids), policy)
  return replied(ctx, deleteEntries(ctx, key, stream, unwrap(ids), policy, referenced))
}

function replied(ctx: CommandContext, answers: number[]): true {
  writeValue(ctx.reply, answers)
  return true
}

export const xdelex = defineStreamCommand({
  name: 'xdelex',
  arity: -5,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'delete'], 1),
  since: '8.2.0',
  summary: 'Deletes entries by ID with what refers to them, or only those that no group needs any more.',
  complexity: 'O(log N) per ID and group',
  parse: a => ({ key: a.key(), deletion: tryParse(a, parseDeletion) }),
  run: (ctx, options) => untilSearched(runDelete, ctx, options),
})

function preloadAckDelete({ stream, group }: FoundGroup, { ids, policy }: Deletion): void {
  preloadPending(group, unwrap(ids))
  preloadDeletion(stream, unwrap(ids), policy)
}

/** As runDelete(). */
function runAckDelete(
  ctx: CommandContext,
  { key, group: name, deletion }: DeleteOptions & { readonly group: string },
  search?: ReferenceSearch,
): boolean {
  const stream = streamToWrite(ctx, key)
  const { policy, count, ids: given } = unwrap(deletion)
  const group = stream?.group(name)
  const answers = allAbsent(count)
  if (stream === undefined || group === undefined) return replied(ctx, answers)
  const ids = unwrap(given)
  preloadAckDelete({ stream, group }, unwrap(deletion))
  const isPending = eachOnce(ids, some => eachAmong(some, group.pendingAmong(some)))
  const acked = [...ids.keys()].filter(i => isPending[i])
  const ackedIds = acked.map(i => ids[i])
  // Between two steps, more of the IDs may become pending.
  const referenced = sparedAmong(stream, search === undefined ? ackedIds : ids, policy, search, name)
  if (referenced === undefined) return false
  if (hasChunks(stream)) {
    const free = ackedIds.filter(id => !referenced.has(formatId(id)))
    if (free.length < ids.length) preloadDeletion(stream, free, policy)
  }
  acknowledge(ctx, { key, stream, group }, StreamIdList.of(ackedIds), () => {
    const deleted = deleteEntries(ctx, key, stream, ackedIds, policy, referenced)
    // An acknowledged entry that was not there counts as deleted, because nothing of it is left.
    for (const [k, i] of acked.entries()) answers[i] = deleted[k] === ANSWER.absent ? ANSWER.deleted : deleted[k]
    return countDeleted(deleted)
  })
  return replied(ctx, answers)
}

export const xackdel = defineStreamCommand({
  name: 'xackdel',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'update', 'delete'], 1),
  since: '8.2.0',
  summary: 'Acknowledges entries for a group and deletes them, or only those that no other group needs any more.',
  complexity: 'O(log N) per ID and group',
  parse: a => ({ key: a.key(), group: a.text(), deletion: tryParse(a, parseDeletion) }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadAckDelete(found, unwrap(options.deletion))
  },
  run: (ctx, options) => untilSearched(runAckDelete, ctx, options),
})

// XDELEX and XACKDEL: entries are deleted by ID, with or without what refers to them. Both are journaled as they came.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ascending, dropReferences, eachAmong, eachOnce, referencedAmong } from '../../../types/stream/stream-api.js'
import type { ReferencePolicy, StreamValue } from '../../../types/stream/stream-api.js'
import { hasChunks, preloadDeletion, preloadPending } from '../../../types/stream/preload.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { HeldEntries } from '../../queue/delivery/deleted-entries.js'
import { applyJobEvent, DONE } from '../../queue/jobs/job-events.js'
import { afterAcknowledgement } from '../../queue/policy/acknowledged.js'
import { tryParse, unwrap, noteRemoval, streamToWrite } from '../arguments.js'
import { openGroup } from '../groups/preload.js'
import type { FoundGroup } from '../arguments.js'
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

/** The rest of the arguments: a policy and a block of IDs, in either order. @throws ReplyError */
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

/** What a command did, for the journal and for who listens. */
class Changes {
  deleted = 0
  references = 0

  /** Deletes `ids` as `policy` says; the answer for each. Groups are asked about all of them at once. */
  deleteAll(
    stream: StreamValue,
    ids: readonly StreamId[],
    policy: ReferencePolicy,
    // An entry that is gone but pending somewhere is still referred to, so this is asked first.
    referenced = policy === 'acked' ? referencedAmong(stream, ids) : NONE,
  ): number[] {
    if (policy === 'drop') this.references += dropReferences(stream, ids)
    const isReferenced = (id: StreamId): boolean => referenced.size > 0 && referenced.has(formatId(id))
    const free = referenced.size > 0 ? ids.filter(id => !isReferenced(id)) : ids
    const deleted = eachOnce(free, some => stream.deleteAll(some))
    let at = 0
    return ids.map(id => {
      if (isReferenced(id)) return ANSWER.referenced
      if (!deleted[at++]) return ANSWER.absent
      this.deleted++
      return ANSWER.deleted
    })
  }

  settle(ctx: CommandContext, key: string, stream: StreamValue | undefined): void {
    if (this.deleted + this.references > 0) ctx.changed(this.deleted + this.references)
    // Under a policy, readers may be waiting for pending entries to go.
    if (this.references > 0 && stream?.policy !== undefined) ctx.wake(key)
    if (this.deleted === 0) return
    noteRemoval(ctx, key, stream!)
    ctx.signalModified(key)
    ctx.notify('t', 'xdel', key)
  }
}

function writeAnswers(ctx: CommandContext, answers: readonly number[]): void {
  ctx.reply.array(answers.length)
  for (const answer of answers) ctx.reply.integer(answer)
}

const allAbsent = (count: number): number[] => Array<number>(count).fill(ANSWER.absent)

interface DeleteOptions {
  readonly key: string
  /** Redis looks at the key's type before it complains about what follows. */
  readonly deletion: Deletion | ReplyError
}

export const xdelex = defineCommand<DeleteOptions>({
  name: 'xdelex',
  arity: -5,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  categories: ['stream'],
  keys: keysAt(['RW', 'delete'], 1),
  group: 'stream',
  since: '8.2.0',
  summary: 'Deletes entries by ID with what refers to them, or only those that no group needs any more.',
  complexity: 'O(log N) per ID and group',
  parse: a => ({ key: a.key(), deletion: tryParse(a, parseDeletion) }),
  run(ctx, { key, deletion }) {
    const stream = streamToWrite(ctx, key)
    const { policy, count, ids } = unwrap(deletion)
    if (stream !== undefined) preloadDeletion(stream, unwrap(ids), policy)
    const held = HeldEntries.of(ctx, key, stream)
    const changes = new Changes()
    writeAnswers(ctx, stream === undefined ? allAbsent(count) : changes.deleteAll(stream, unwrap(ids), policy))
    changes.settle(ctx, key, stream)
    if (changes.deleted > 0) held?.releaseDeleted(unwrap(ids))
  },
})

interface AckDeleteOptions extends DeleteOptions {
  readonly group: string
}

function preloadAckDelete({ stream, group }: FoundGroup, { ids, policy }: Deletion): void {
  preloadPending(group, unwrap(ids))
  preloadDeletion(stream, unwrap(ids), policy)
}

export const xackdel = defineCommand<AckDeleteOptions>({
  name: 'xackdel',
  arity: -6,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  categories: ['stream'],
  keys: keysAt(['RW', 'update', 'delete'], 1),
  group: 'stream',
  since: '8.2.0',
  summary: 'Acknowledges entries for a group and deletes them, or only those that no other group needs any more.',
  complexity: 'O(log N) per ID and group',
  parse: a => ({ key: a.key(), group: a.text(), deletion: tryParse(a, parseDeletion) }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadAckDelete(found, unwrap(options.deletion))
  },
  run(ctx, { key, group: name, deletion }) {
    const stream = streamToWrite(ctx, key)
    const { policy, count, ids: given } = unwrap(deletion)
    const group = stream?.group(name)
    const held = HeldEntries.of(ctx, key, stream)
    const changes = new Changes()
    const answers = allAbsent(count)
    if (stream !== undefined && group !== undefined) {
      const ids = unwrap(given)
      preloadAckDelete({ stream, group }, unwrap(deletion))
      // Before anything is changed: among very many groups the command comes back for it.
      const isPending = eachOnce(ids, some => eachAmong(some, group.pendingAmong(some)))
      const acked = [...ids.keys()].filter(i => isPending[i])
      const ackedIds = acked.map(i => ids[i])
      const referenced = policy === 'acked' ? referencedAmong(stream, ackedIds, group) : NONE
      if (hasChunks(stream)) {
        const free = ackedIds.filter(id => !referenced.has(formatId(id)))
        if (free.length < ids.length) preloadDeletion(stream, free, policy)
      }
      applyJobEvent(ctx, { key, stream, group }, ackedIds, DONE, () =>
        group.ackAll(group.pendingAmong(ascending(ackedIds))),
      )
      changes.references += acked.length
      const deleted = changes.deleteAll(stream, ackedIds, policy, referenced)
      for (const [k, i] of acked.entries()) {
        // Acknowledged and not there: nothing of it is left, which is what was asked for.
        answers[i] = deleted[k] === ANSWER.absent ? ANSWER.deleted : deleted[k]
      }
    }
    writeAnswers(ctx, answers)
    changes.settle(ctx, key, stream)
    if (changes.deleted > 0) held?.releaseDeleted(unwrap(given))
    if (changes.references > 0) afterAcknowledgement(ctx, key, stream!, group!, changes.references - changes.deleted)
  },
})

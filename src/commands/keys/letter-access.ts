// The ACL checks of COPY and RENAME for dead-letter streams, to which the owner of a stream writes through its groups.

import { deadLetterSuffix } from 'millrace-shared/queue-defaults'
import { deliveryOf, policyOf } from '../../types/queue/accessors.js'
import { usesDefaultTarget } from '../../types/queue/delivery/group-policy.js'
import { letterTargetOf, ownSettings } from '../../types/queue/prefix/resolve.js'
import { GroupWalk } from '../../types/stream/groups/group-walk.js'
import { Stream } from '../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-value.js'
import { mayAccessKey, requireKeyAccess } from '../acl/implied-access.js'
import { queuesOf } from '../queue/queues-of.js'
import { stepRows } from '../stream/steps.js'
import type { CommandContext } from '../table/context.js'

/** A later pass ends in its step, so that consumers cannot keep the check from ending. */
const PASSES_IN_STEPS = 4

/** For a group of a stream that is copied to `to`. @throws ReplyError */
export function requireLetterAccess(ctx: CommandContext, to: string, group: StreamGroup): void {
  if (ctx.replaying || ctx.session.account.unrestricted) return
  const key = letterTargetOf(queuesOf(ctx.db), to, deliveryOf(group)?.policy)
  if (key !== undefined) requireKeyAccess(ctx, 'COPY', key, 'W')
}

/** A group's default dead-letter stream follows the name of its stream. This looks for such a group in steps. */
export class RenameCheck implements Disposable {
  readonly #letterKey: string
  #walked: { readonly stream: Stream; readonly walk: GroupWalk } | undefined
  #passes = 0

  private constructor(letterKey: string) {
    this.#letterKey = letterKey
  }

  /** Undefined if the user may rename any stream to `to`. */
  static of(ctx: CommandContext, to: string): RenameCheck | undefined {
    if (ctx.replaying || ctx.session.account.unrestricted) return undefined
    const key = to + deadLetterSuffix(to, queuesOf(ctx.db).isCluster)
    return mayAccessKey(ctx, ctx.request.text(0), key, 'W') ? undefined : new RenameCheck(key)
  }

  /** False if it needs another step. @throws ReplyError, PageMiss */
  passes(ctx: CommandContext, from: string): boolean {
    const entry = ctx.db.peek(from)
    const stream = entry?.type === 'stream' ? (entry.value as StreamValue) : undefined
    if (stream === undefined || policyOf(stream) === undefined) return true
    if (stream instanceof Stream) return this.#walkSome(ctx, stream)
    for (const group of stream.groups()) this.#check(ctx, group)
    return true
  }

  [Symbol.dispose](): void {
    this.#walked?.stream.rows.watchers?.delete(this.#walked.walk.note)
    this.#walked?.stream.object.unpin(false)
    this.#walked = undefined
  }

  #walkSome(ctx: CommandContext, stream: Stream): boolean {
    if (this.#walked?.stream !== stream) {
      this[Symbol.dispose]()
      stream.object.pin(false)
      this.#walked = { stream, walk: new GroupWalk(stream.groupTable) }
      stream.rows.watchers?.add(this.#walked.walk.note)
      this.#passes++
    }
    const { walk } = this.#walked
    for (let left = stepRows(ctx); left > 0 || this.#passes > PASSES_IN_STEPS; left--) {
      const { name } = walk
      if (name === undefined) {
        if (walk.changed.size === 0) return true
        this.#passes++
        walk.beginPass()
        continue
      }
      this.#check(ctx, stream.group(name))
      walk.changed.delete(name)
      walk.next()
    }
    return false
  }

  #check(ctx: CommandContext, group: StreamGroup | undefined): void {
    if (usesDefaultTarget(ownSettings(deliveryOf(group)?.policy))) {
      requireKeyAccess(ctx, ctx.request.text(0), this.#letterKey, 'W')
    }
  }
}

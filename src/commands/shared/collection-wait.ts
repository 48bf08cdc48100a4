// A client that waits for the first of its keys to hold a list, or a sorted set. No other type is an error meanwhile.

import type { Reply } from '../../resp/reply.js'
import type { KeyValue } from '../../types/key-value.js'
import type { CommandContext, Wait } from '../table/context.js'

/** Takes from the value, answers and journals; or changes nothing and returns false to go on waiting. */
export type Take<V> = (ctx: CommandContext, key: string, value: V) => boolean | void

export class CollectionWait<V extends KeyValue & { readonly type: 'list' | 'zset' }> implements Wait {
  readonly keys: readonly string[]

  constructor(
    readonly kind: V['type'],
    keys: readonly string[],
    readonly timeoutMs: number,
    private readonly take: Take<V>,
    readonly exclusive = false,
  ) {
    this.keys = [...new Set(keys)]
  }

  serve(ctx: CommandContext, key: string): boolean {
    const entry = ctx.db.peek(key)
    return entry?.type === this.kind && this.take(ctx, key, entry.value as V) !== false
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }
}

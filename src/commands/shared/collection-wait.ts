// A client that waits for the first of its keys to hold a list, or a sorted set. No other type is an error meanwhile.

import type { Reply } from '../../resp/reply.js'
import type { KeyValue } from '../../types/key-value.js'
import { ListValue } from '../../types/list/list-value.js'
import { waitsForPop } from '../../types/pop-requests.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import type { CommandContext, Wait } from '../table/context.js'
import type { KeysPop } from './pop-arguments.js'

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

/** Gives the first of the keys that exists to `take`, or waits for one. @throws ReplyError WRONGTYPE */
export function popFirstOf<V extends ListValue | ZsetValue>(
  ctx: CommandContext,
  type: V['type'],
  { keys, end, count = 1, timeoutMs }: KeysPop<'left' | 'right' | 'min' | 'max'>,
  take: Take<V>,
): void {
  for (const key of keys) {
    const value = ctx.db.valueToWrite<V>(key, type)
    if (value === undefined) continue
    if (!waitsForPop(value, count, end === 'right' || end === 'max')) take(ctx, key, value)
    return
  }
  if (timeoutMs === undefined || !ctx.mayBlock) return ctx.reply.nullArray()
  // Any element of a list serves the client, so those behind it need not be asked when it finds none.
  ctx.block(new CollectionWait(type, keys, timeoutMs, take, type === 'list'))
}

// LPUSH, RPUSH, LPUSHX, RPUSHX. Elements go from the request into the list's page without a copy between.

import { commitChange } from '../shared/key-events.js'
import type { CommandContext } from '../table/context.js'
import { createList, listToWrite, push } from './list-store.js'
import type { End } from './list-store.js'
import { defineListCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const FIRST_ELEMENT = 2

function runPush(ctx: CommandContext, key: string, end: End, create: boolean): void {
  const found = listToWrite(ctx, key)
  if (found === undefined && !create) return ctx.reply.integer(0)
  const list = found ?? createList(ctx, key)
  const { request } = ctx
  for (let i = FIRST_ELEMENT; i < request.argc; i++) push(list, end, request.bytes(i))
  commitChange(ctx, 'l', end === 'left' ? 'lpush' : 'rpush', key, request.argc - FIRST_ELEMENT)
  ctx.reply.integer(list.count)
}

function pushCommand(name: string, since: string, summary: string, end: End, create: boolean): CommandSpec<never> {
  return defineListCommand({
    name,
    arity: -3,
    flags: Flag.Write | Flag.DenyOom | Flag.Fast,
    keys: keysAt(['RW', 'insert'], 1),
    since,
    summary,
    complexity: 'O(1) for each element',
    parse: args => args.key(),
    run: (ctx, key) => runPush(ctx, key, end, create),
  })
}

export const listPushers: readonly CommandSpec<never>[] = [
  pushCommand('lpush', '1.0.0', 'Puts elements at the head of a list, which is created if needed.', 'left', true),
  pushCommand('rpush', '1.0.0', 'Puts elements at the tail of a list, which is created if needed.', 'right', true),
  pushCommand('lpushx', '2.2.0', 'Puts elements at the head of a list if there is one.', 'left', false),
  pushCommand('rpushx', '2.2.0', 'Puts elements at the tail of a list if there is one.', 'right', false),
]

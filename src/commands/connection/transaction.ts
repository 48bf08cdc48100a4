// MULTI, EXEC, DISCARD, WATCH and UNWATCH. The rows only; the queue and the watched keys are exec/'s.

import type { Args } from '../table/args.js'
import { Flag, keysAt, thenOk, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const FLAGS = Flag.NoScript | Flag.Loading | Flag.Stale | Flag.Fast | Flag.AllowBusy
const defineTransactionCommand = withDefaults({ flags: FLAGS, group: 'transactions', complexity: 'O(1)' })

export const transactionCommands: readonly CommandSpec<never>[] = [
  defineTransactionCommand({
    name: 'multi',
    arity: 1,
    since: '1.2.0',
    summary: 'Starts a transaction: what follows is queued until EXEC.',
    run: thenOk(ctx => ctx.transaction.begin()),
  }),
  defineTransactionCommand({
    name: 'exec',
    arity: 1,
    flags: Flag.NoScript | Flag.Loading | Flag.Stale | Flag.SkipSlowlog,
    since: '1.2.0',
    summary: 'Runs all queued commands as one, unless a watched key changed.',
    complexity: 'Depends on the queued commands',
    run: ctx => ctx.transaction.exec(),
  }),
  defineTransactionCommand({
    name: 'discard',
    arity: 1,
    since: '2.0.0',
    summary: 'Clears all queued commands and watched keys.',
    complexity: 'O(N) in the number of queued commands',
    run: thenOk(ctx => ctx.transaction.discard()),
  }),
  defineTransactionCommand({
    name: 'watch',
    arity: -2,
    keys: keysAt(['RO'], 1, -1),
    since: '2.2.0',
    summary: 'Makes the next EXEC run nothing if one of the keys changes before it.',
    complexity: 'O(1) for every key',
    parse: (args: Args) => args.texts(),
    run: thenOk((ctx, keys) => ctx.transaction.watch(keys)),
  }),
  defineTransactionCommand({
    name: 'unwatch',
    arity: 1,
    since: '2.2.0',
    summary: 'Clears all watched keys.',
    run: thenOk(ctx => ctx.transaction.unwatch()),
  }),
]

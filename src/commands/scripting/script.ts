// EVAL, EVALSHA, their read-only forms, and SCRIPT. The rows only; scripts are run by exec/script-host.

import { ReplyError } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import { defineContainer } from '../shared/container.js'
import { countedKeys, defineCommand, Flag, withDefaults } from '../table/spec.js'
import type { CommandSpec, KeySpec } from '../table/spec.js'

const TOO_MANY_KEYS = "ERR Number of keys can't be greater than number of args"
const NEGATIVE_KEYS = "ERR Number of keys can't be negative"
const FLUSH_MODES = 'ERR SCRIPT FLUSH only support SYNC|ASYNC option'
const DEBUG_MODES = 'ERR Use SCRIPT DEBUG YES/SYNC/NO'
const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.'
const SHA1_HEX_LENGTH = 40

/** Of a command that runs a script or function. */
export function runFlags(readOnly: boolean): number {
  const common = Flag.NoScript | Flag.SkipMonitor | Flag.NoMandatoryKeys | Flag.Stale | Flag.MovableKeys
  return common | (readOnly ? Flag.ReadOnly : Flag.MayReplicate)
}

/** `<what> numkeys key … arg …`: the keys of scripts and functions. */
export function scriptKeys(readOnly: boolean): KeySpec[] {
  return countedKeys(readOnly ? ['RO', 'access'] : ['RW', 'access', 'update'], 2)
}

/** The number of keys, the next argument; what follows it must hold so many. */
export function parseKeyCount(args: Args, notANumber?: string): number {
  const keys = args.integer(notANumber)
  if (keys > args.remaining) throw new ReplyError(TOO_MANY_KEYS)
  if (keys < 0) throw new ReplyError(NEGATIVE_KEYS)
  args.at += args.remaining
  return keys
}

function runRow(name: string, since: string, summary: string): CommandSpec<never> {
  const readOnly = name.endsWith('_ro')
  const byDigest = name.startsWith('evalsha')
  return defineCommand({
    name,
    arity: -3,
    flags: runFlags(readOnly),
    keys: scriptKeys(readOnly),
    group: 'scripting',
    since,
    summary,
    complexity: 'Depends on the script that is executed.',
    parse(args: Args) {
      const script = args.at++
      if (byDigest && args.request.lengths[script] !== SHA1_HEX_LENGTH) throw new ReplyError(NO_SCRIPT)
      return parseKeyCount(args)
    },
    run(ctx, keys: number) {
      if (byDigest) ctx.server.scripts.evaluateSha(ctx, keys, readOnly)
      else ctx.server.scripts.evaluate(ctx, keys, readOnly)
    },
  })
}

const subRow = withDefaults({ flags: Flag.NoScript, group: 'scripting', since: '2.6.0' })

function parseFlush(args: Args): undefined {
  if (args.remaining === 0) return
  if (args.remaining > 1 || !(args.take('SYNC') || args.take('ASYNC'))) throw new ReplyError(FLUSH_MODES)
}

const subcommands: readonly CommandSpec<never>[] = [
  subRow({
    name: 'script|debug',
    arity: 3,
    since: '3.2.0',
    summary: 'Has no effect: there is no script debugger.',
    complexity: 'O(1)',
    parse(args) {
      if (!args.take('NO') && !args.take('YES') && !args.take('SYNC')) throw new ReplyError(DEBUG_MODES)
    },
    run: ctx => ctx.reply.ok(),
  }),
  subRow({
    name: 'script|exists',
    arity: -3,
    summary: 'Tells for each digest whether its script is cached.',
    complexity: 'O(N) in the number of digests',
    tips: ['request_policy:all_shards', 'response_policy:agg_logical_and'],
    parse: args => args.texts(),
    run(ctx, digests) {
      ctx.reply.array(digests.length)
      for (const sha of digests) ctx.reply.integer(ctx.server.scripts.knows(sha) ? 1 : 0)
    },
  }),
  subRow({
    name: 'script|flush',
    arity: -2,
    summary: 'Empties the script cache.',
    complexity: 'O(N) in the number of scripts',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    parse: parseFlush,
    run(ctx) {
      ctx.server.scripts.flush()
      ctx.reply.ok()
    },
  }),
  subRow({
    name: 'script|kill',
    arity: 2,
    flags: Flag.NoScript | Flag.AllowBusy,
    summary: 'Ends the running script if it has not written anything.',
    complexity: 'O(1)',
    tips: ['request_policy:all_shards', 'response_policy:one_succeeded'],
    run(ctx) {
      ctx.server.scripts.kill('script')
      ctx.reply.ok()
    },
  }),
  subRow({
    name: 'script|load',
    arity: 3,
    flags: Flag.NoScript | Flag.Stale,
    summary: 'Caches a script without running it and returns its digest.',
    complexity: 'O(N) in the bytes of the script',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    parse: args => args.bytes(),
    run: (ctx, source) => ctx.reply.latin1(ctx.server.scripts.load(source)),
  }),
]

export const scriptCommands: readonly CommandSpec<never>[] = [
  runRow('eval', '2.6.0', 'Runs a Lua script.'),
  runRow('eval_ro', '7.0.0', 'Runs a Lua script that may not write.'),
  runRow('evalsha', '2.6.0', 'Runs a cached Lua script by its digest.'),
  runRow('evalsha_ro', '7.0.0', 'Runs a cached Lua script by its digest; it may not write.'),
  defineContainer({
    name: 'script',
    group: 'scripting',
    since: '2.6.0',
    summary: 'Holds the commands about kept scripts.',
    complexity: 'Depends on the subcommand.',
    subcommands,
    help: [
      ['DEBUG (YES|SYNC|NO)', 'Accepted; there is no debugger.'],
      ['EXISTS <sha1> [<sha1> ...]', 'Tells which of these scripts are kept.'],
      ['FLUSH [ASYNC|SYNC]', 'Forgets all scripts that are kept. Both modes do the same.'],
      ['KILL', 'Ends the running script, unless it has written something.'],
      ['LOAD <script>', 'Keeps a script without running it.'],
    ],
  }),
]

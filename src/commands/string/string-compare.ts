// DELEX, DELIFEQ and DIGEST: compare-and-delete. A deletion is journaled as DEL.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { removeKey } from '../keys/keys.js'
import { COMPARISONS, digestOf, hasWord, satisfies } from './string-condition.js'
import { givenContent, stringOf } from './string-store.js'

const defineCompareCommand = withDefaults({ group: 'string', complexity: 'O(N) in the length of the value' })

const delex = defineCompareCommand({
  name: 'delex',
  arity: -2,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: [
    {
      ...keysAt(['RW', 'delete', 'variable_flags'], 1)[0],
      flagsFor: request => [hasWord(request, 2, COMPARISONS) ? 'RW' : 'RM', 'delete'],
    },
  ],
  since: '8.4.0',
  summary: 'Deletes a key, optionally depending on its string value or digest.',
  parse(args: Args) {
    const key = args.key()
    if (args.remaining === 0) return { key }
    if (args.remaining !== 2) throw new ReplyError(replyErrors.wrongArity('delex'))
    const comparison = COMPARISONS.find(word => args.peekIs(word))
    args.at++
    return { key, comparison, operand: givenContent(args) }
  },
  run(ctx, { key, comparison, operand }) {
    const entry = ctx.db.findToWrite(key)
    if (entry === undefined) return ctx.reply.integer(0)
    if (operand !== undefined) {
      if (entry.type !== 'string') throw new ReplyError('ERR Key should be of string type if conditions are specified')
      if (comparison === undefined) throw new ReplyError('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE')
      if (!satisfies(stringOf(entry), { comparison, operand })) return ctx.reply.integer(0)
    }
    removeKey(ctx, key)
    ctx.reply.integer(1)
  },
})

const delifeq = defineCompareCommand({
  name: 'delifeq',
  arity: 3,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RM', 'access', 'delete'], 1),
  since: '9.0.0',
  summary: 'Deletes a key if it holds the given string. A command of Valkey.',
  parse: (args: Args) => ({ key: args.key(), operand: givenContent(args) }),
  run(ctx, { key, operand }) {
    const entry = ctx.db.findToWrite(key)
    const matches = satisfies(entry && stringOf(entry), { comparison: 'IFEQ', operand })
    if (matches) removeKey(ctx, key)
    ctx.reply.integer(Number(matches))
  },
})

const digest = defineCompareCommand({
  name: 'digest',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1),
  since: '8.4.0',
  summary: 'The XXH3 hash of a string value, for IFDEQ and IFDNE.',
  parse: (args: Args) => args.key(),
  run(ctx, key) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) ctx.reply.nullBulk()
    else ctx.reply.latin1(digestOf(stringOf(entry)))
  },
})

export const stringComparers: readonly CommandSpec<never>[] = [delex, delifeq, digest]

// The syntax notation, and that every command's syntax agrees with its arity and key specifications.

import t from 'tap'
import { commandTable } from '../../../../src/commands/all-commands.js'
import { syntaxOf } from '../../../../src/commands/table/redis-syntax.js'
import { Flag } from '../../../../src/commands/table/spec.js'
import { parseSyntax } from '../../../../src/commands/table/syntax.js'
import type { SyntaxArgument } from '../../../../src/commands/table/syntax.js'

function fewestWords({ optional, token, type, children }: SyntaxArgument): number {
  if (optional) return 0
  const counts = children?.map(fewestWords) ?? [Number(type !== 'pure-token')]
  return Number(token !== undefined) + counts.reduce((a, b) => (type === 'oneof' ? Math.min(a, b) : a + b))
}

function keySpecsIn(args: readonly SyntaxArgument[]): number[] {
  return args.flatMap(({ keySpecIndex, children }) => keySpecIndex ?? keySpecsIn(children ?? []))
}

t.test('tokens, choices and repetitions', async t => {
  t.same(parseSyntax('destination key [key ...] [NX | EX seconds] [GET pattern ...] a b:double [a b:double ...]', 2), [
    { name: 'destination', type: 'key', keySpecIndex: 0 },
    { name: 'key', type: 'key', keySpecIndex: 1, multiple: true, multipleToken: false },
    {
      name: 'oneof-3',
      type: 'oneof',
      optional: true,
      children: [
        { name: 'nx', type: 'pure-token', token: 'NX' },
        { name: 'seconds', type: 'integer', token: 'EX' },
      ],
    },
    { name: 'pattern', type: 'pattern', token: 'GET', optional: true, multiple: true, multipleToken: true },
    {
      name: 'block-5',
      type: 'block',
      multiple: true,
      multipleToken: false,
      children: [
        { name: 'a', type: 'string' },
        { name: 'b', type: 'double' },
      ],
    },
  ])
  for (const malformed of ['[a', 'a]', '<a | b]', 'a | b', 'a:float']) t.throws(() => parseSyntax(malformed, 0))
})

t.test('every command documents its arguments', async t => {
  for (const { name, spec, arity, argsAt, flags, children } of commandTable().entries) {
    if (children !== undefined || flags & Flag.Internal || name === 'quit') continue
    const args = parseSyntax(syntaxOf(spec), spec.keys.length)
    const fewest = args.reduce((sum, argument) => sum + fewestWords(argument), argsAt)
    t.ok(arity > 0 ? fewest === arity : args.length > 0 && fewest >= -arity, `${name}: the syntax fits the arity`)
    const used = keySpecsIn(args)
    t.equal(
      used.length > 0,
      spec.keys.some(key => !key.flags.includes('not_key')),
      `${name}: keys are marked`,
    )
  }
})

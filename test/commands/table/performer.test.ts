import t from 'tap'
import { ReplyError } from '../../../src/base/errors.js'
import type { Args } from '../../../src/commands/table/args.js'
import { performerOf } from '../../../src/commands/table/performer.js'
import type { CommandSpec } from '../../../src/commands/table/spec.js'
import { requestOf } from '../../../src/resp/request.js'
import { FakeContext } from '../../support/fake-context.js'

function spec(name: string, run: CommandSpec<unknown>['run']): CommandSpec<unknown> {
  return { name, parse: (args: Args) => [args.key(), args.integer()], run } as CommandSpec<unknown>
}

t.test('it runs what was parsed from behind the name, and nothing that was refused', async t => {
  const ctx = new FakeContext([])
  const runs: unknown[] = []
  const noted = spec('object|some', (given, options) => void runs.push(given === ctx, options))
  performerOf(noted, 1)(ctx, requestOf(['SOME', 'key', 7]))
  performerOf(noted, 2)(ctx, requestOf(['OBJECT', 'SOME', 'other', 8]))
  t.throws(() => performerOf(noted, 1)(ctx, requestOf(['SOME', 'key', 'seven'])), ReplyError)
  t.same(runs, [true, ['key', 7], true, ['other', 8]])
})

t.test('each command is called from a place of its own, which a trace names', async t => {
  for (const name of ['first', 'second']) {
    let trace = ''
    const tracing = spec(name, () => void (trace = new Error().stack!))
    performerOf(tracing, 1)(new FakeContext([]), requestOf([name, 'key', 1]))
    t.match(trace, `(command ${name}:1:`)
  }
})

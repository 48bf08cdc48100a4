import t from 'tap'
import { Flag } from '../../../../src/commands/table/spec.js'
import { STAGE_COMMAND, STAGED_COMMAND, stagedCommands } from '../../../../src/commands/server/staged.js'
import { FakeContext } from '../../../support/fake-context.js'

t.test('clients do not know the commands', async t => {
  const ctx = new FakeContext(stagedCommands)
  t.same(ctx.table.commands, [])
  for (const name of [STAGE_COMMAND, STAGED_COMMAND]) t.equal(ctx.table.find(name.toLowerCase()), undefined)
  t.ok(ctx.table.entries.every(command => (command.flags & Flag.Internal) !== 0))
})

t.test('they never run by themselves', async t => {
  const ctx = new FakeContext(stagedCommands)
  for (const command of ctx.table.entries)
    t.throws(() => command.spec.run(ctx, undefined as never), /is for the replay/)
})

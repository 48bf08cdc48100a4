// Every command of the table is generated, but for those that are listed with the reason.

import t from 'tap'
import { commandTable } from '../../../src/commands/all-commands.js'
import { requestOf } from '../../../src/resp/request.js'
import { LATER, UNSENT } from '../matrix/exceptions.js'
import { Seeded, sized } from '../../support/seeded.js'
import { Generator } from './generator.js'
import { UNGENERATED } from './row-kinds.js'

const COMMANDS_MAX = 60_000

t.test('each row of the table is generated or listed', async t => {
  const table = commandTable()
  const generator = new Generator(new Seeded(1))
  const isListed = (name: string): boolean => UNGENERATED.has(name) || UNSENT.has(name) || LATER.has(name)
  const rows = table.entries.filter(({ children }) => children === undefined).map(({ name }) => name)
  const missing = new Set(rows.filter(name => !isListed(name)))
  const generated = new Set<string>()
  for (let i = 0; i < COMMANDS_MAX && sized(missing.size > 0, true); i++) {
    const command = table.lookup(requestOf(generator.next()))
    if (command === undefined) continue
    generated.add(command.name)
    missing.delete(command.name)
  }
  t.same([...missing], [], 'all are generated')
  for (const [name, reason] of UNGENERATED) t.notOk(generated.has(name), `${name} is not generated: ${reason}`)
  for (const name of UNGENERATED.keys()) t.ok(table.byName(name) !== undefined, `${name} is a row`)
})

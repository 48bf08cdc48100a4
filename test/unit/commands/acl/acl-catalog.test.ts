import t from 'tap'
import { AclCatalog } from '../../../../src/commands/acl/acl-catalog.js'
import { commandTable } from '../../../../src/commands/all-commands.js'
import { CATEGORIES } from '../../../../src/commands/table/command-info.js'
import { Flag } from '../../../../src/commands/table/spec.js'

const table = commandTable()
const catalog = new AclCatalog(table)

t.test('rows are found by full name in any case, internal ones not', async t => {
  t.equal(catalog.row('GET')?.name, 'get')
  t.equal(catalog.row('Config|Get')?.name, 'config|get')
  t.equal(catalog.row('none'), undefined)
  const internal = table.entries.find(command => (command.flags & Flag.Internal) !== 0)!
  t.equal(catalog.row(internal.name), undefined)
})

t.test('a family is a container with its subcommands', async t => {
  const names = catalog.family(catalog.row('config')!).map(command => command.name)
  t.equal(names[0], 'config')
  t.ok(names.includes('config|set'))
  t.same(
    catalog.family(catalog.row('get')!).map(command => command.name),
    ['get'],
  )
})

t.test('every visible row is fast or slow, and categories hold subcommands', async t => {
  const names = (category: string) => catalog.category(category)!.map(command => command.name)
  const visible = table.entries.filter(command => (command.flags & Flag.Internal) === 0)
  t.equal(names('fast').length + names('slow').length, visible.length)
  t.ok(names('ADMIN').includes('config|set'))
  t.notOk(names('admin').includes('config'))
  t.same(names('hyperloglog').toSorted(), ['pfadd', 'pfcount', 'pfdebug', 'pfmerge', 'pfselftest'])
  t.equal(catalog.category('none'), undefined)
  for (const category of CATEGORIES) t.ok(catalog.category(category), category)
})

import t from 'tap'
import { tool } from '../../../../src/cli/admin/tool-arguments.js'

t.test('arguments and options are read, help is printed, mistakes are one sentence', async t => {
  let out = ''
  const output = { out: (text: string) => void (out += text), err: () => t.fail('nothing goes to standard error') }
  const read: unknown[] = []
  const syntax = { summary: 'Digs.', '<where>': 'place', '--deep <m>': 'depth' }
  const dig = tool('dig', syntax).action(async (args, flags) => void read.push([args, flags]))
  t.equal(await dig(['here', '--deep', '3'], output), 0)
  t.equal(await dig(['--help'], output), 0)
  t.same(read, [[['here'], { deep: '3' }]], 'help does not run the tool')
  t.match(out, /^Usage: millrace dig /)
  for (const [argv, words] of [
    [[], "dig: missing required argument 'where'. See: millrace dig --help"],
    [['a', 'b'], 'dig: too many arguments'],
    [['a', '--deep'], 'dig: option '],
  ] as const) {
    await t.rejects(dig(argv, output), { name: 'UsageError', message: new RegExp(`^${words}`) })
  }
})

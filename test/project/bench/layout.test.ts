import { existsSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { BENCHMARKS } from '../../../bench/cli/catalog.js'
import { SLOW } from '../../support/slow.js'
import { filesIn, ROOT, textOf } from '../../support/sources.js'
import { importsOf } from '../../support/syntax.js'

/** A folder imports only from itself and from those before it. */
const LAYERS =
  'harness mailbox libraries workloads commands suite beyond-ram history piles consumers nvme cluster cli run.ts'.split(
    ' ',
  )
const FILE_URL = /(?<=new URL\(')[^']+(?=', import\.meta\.url)/g

const sources = filesIn('bench', ['.ts'])
const rankOf = (path: string): number => LAYERS.indexOf(path.split('/')[1])
const filesNamedBy = (path: string): string[] => [
  ...importsOf(path).files,
  ...(textOf(path).match(FILE_URL) ?? []).map(url => join(dirname(path), url)),
]

t.test('imports go down only', SLOW, async t => {
  t.same(readdirSync(join(ROOT, 'bench')).sort(), [...LAYERS, 'README.md'].sort())
  for (const path of sources) {
    const upward = importsOf(path).files.filter(file => file.startsWith('bench/') && rankOf(file) > rankOf(path))
    t.same(upward, [], path)
  }
})

t.test('a command reaches every file, and every file that it names exists', async t => {
  const reached = new Set(['bench/run.ts'])
  for (const path of reached) {
    t.ok(existsSync(join(ROOT, path)), path)
    if (sources.includes(path)) for (const file of filesNamedBy(path)) reached.add(file)
  }
  const unused = sources.filter(path => !reached.has(path))
  t.same(unused, [])
})

t.test('the README lists every command', async t => {
  const names = Object.keys(BENCHMARKS)
  for (const name of names) t.match(textOf('bench/README.md'), new RegExp(`(\`|-- )${name}\``), name)
})

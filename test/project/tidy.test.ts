// Style as a test: sizes, ranks, cycles, banned calls, head comments, document titles, stale generated documents.

import t from 'tap'
import { commandsDocument } from '../../scripts/documents/commands.js'
import { configurationDocument } from '../../scripts/documents/configuration.js'
import { filesIn, textOf } from '../support/sources.js'
import { cyclesIn, importsOf, longFunctions, runtimeImportsOf } from '../support/syntax.js'

const FUNCTION_LINES_MAX = 70
const COLUMNS_MAX = 120

const source = ['src', 'client/src', 'shared/src'].flatMap(directory => filesIn(directory, ['.ts']))
const tests = ['test', 'client/test'].flatMap(directory => filesIn(directory, ['.ts']))
const consoleSource = filesIn('console', ['.ts', '.tsx'])
const code = [
  ...source,
  ...consoleSource,
  ...tests,
  ...['test', 'client'].flatMap(directory => filesIn(directory, ['.mjs'])),
  ...filesIn('bench', ['.ts', '.mjs']),
  ...filesIn('examples', ['.ts', '.mjs']),
  ...filesIn('scripts', ['.ts', '.mjs']),
  ...filesIn('native', ['.cc', '.h']),
]
const documents = ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', ...filesIn('docs', ['.md'])]

const imports = new Map<string, ReturnType<typeof importsOf>>()
/** Several cases ask, and each answer takes a walk over the file's syntax tree. */
const knownImportsOf = (path: string) => imports.getOrInsertComputed(path, importsOf)

/** Lowest first. A layer imports only itself and those before it. */
const LAYERS = `base config native runtime resp storage types keyspace rdb commands metrics memory exec scripting
  recovery integrity replication cluster archive net http server index.ts cli millrace.ts`.split(/\s+/)
/** Layers that may import only some of those before them. */
const ONLY: Record<string, readonly string[]> = {
  storage: ['base', 'native', 'runtime'],
  types: ['base', 'native', 'storage'],
  keyspace: ['base', 'native', 'storage', 'types'],
  commands: ['base', 'config', 'resp', 'types', 'keyspace', 'rdb'],
}

function mayImport(path: string, file: string) {
  const [root, from, fromPart] = path.split('/')
  const [toRoot, to, toPart] = file.split('/')
  // Each package knows the other by its name at most.
  if (root !== toRoot) return false
  if (root === 'shared') return true
  if (root === 'client') return fromPart === 'internal' || [fromPart, 'common'].includes(toPart)
  const isPaging = (part: string) => part === 'btree' || part === 'pages'
  if (from === to) return from !== 'storage' || isPaging(fromPart) || !isPaging(toPart)
  return (ONLY[from] ?? LAYERS.slice(0, LAYERS.indexOf(from) + 1)).includes(to)
}

/** The lines that match, as 'path:number'. */
function linesOf(path: string, matches: (line: string) => boolean): string[] {
  const lines = textOf(path).split('\n')
  return lines.some(matches) ? lines.flatMap((line, i) => (matches(line) ? `${path}:${i + 1}` : [])) : []
}

t.test('no line is wider than the limit', async t => {
  t.same(
    code.flatMap(path => linesOf(path, line => line.length > COLUMNS_MAX)),
    [],
  )
})

t.test('no function is longer than the ceiling', async t => {
  const mayHaveOne = (path: string): boolean => textOf(path).split('\n').length > FUNCTION_LINES_MAX
  t.same(
    [...source, ...consoleSource].filter(mayHaveOne).flatMap(path => longFunctions(path, FUNCTION_LINES_MAX)),
    [],
  )
})

t.test('imports go down only', async t => {
  t.same(
    source.flatMap(path =>
      knownImportsOf(path).files.flatMap(file => (mayImport(path, file) ? [] : `${path}: ${file}`)),
    ),
    [],
  )
})

t.test('only the tools use the libraries, and the libraries need no package but ioredis and devalue', async t => {
  const mayUse = (path: string, name: string): boolean => {
    if (path.startsWith('shared/')) return name.startsWith('node:')
    if (path.startsWith('client/')) return /^(node:.*|millrace-shared\/.*|ioredis|devalue)$/.test(name)
    return path.startsWith('src/cli/') || !name.startsWith('millrace-client')
  }
  t.same(
    source.flatMap(path =>
      knownImportsOf(path).packages.flatMap(name => (mayUse(path, name) ? [] : `${path}: ${name}`)),
    ),
    [],
  )
})

const isQueueLayer = (path: string) => /^src\/(types|commands)\/queue\//.test(path)

t.test('the stream core, the keyspace and the storage import no queue feature, not even as a type', async t => {
  const core = source.filter(path => /^src\/(types\/stream|commands\/stream|keyspace|storage)\//.test(path))
  const upward = core.flatMap(path =>
    knownImportsOf(path).files.flatMap(file => (isQueueLayer(file) ? `${path}: ${file}` : [])),
  )
  t.same(upward, [])
  t.ok(core.length > 200 && source.filter(isQueueLayer).length > 100, 'both layers are where the test expects them')
})

t.test('no import cycle', async t => {
  t.same(cyclesIn(source, runtimeImportsOf), [])
})

/** The classes of these directories own one another, and name each other's types. */
const WITH_TYPE_CYCLES = /^(src\/(native|storage|keyspace|exec)|client\/src\/mailbox)\//

t.test('no cycle of type imports either, outside the directories that are known to have one', async t => {
  const files = source.filter(path => !WITH_TYPE_CYCLES.test(path))
  t.same(
    cyclesIn(files, path => knownImportsOf(path).files.filter(file => !WITH_TYPE_CYCLES.test(file))),
    [],
  )
})

t.test('every source file is imported by another or is an entry', async t => {
  const entries = new Set(['src/millrace.ts', 'src/cli/main.ts', 'src/index.ts'])
  const imported = new Set(source.flatMap(path => knownImportsOf(path).files))
  const byUrl = source.map(textOf).join('\n')
  const isUsed = (path: string): boolean => {
    const name = path.slice(path.lastIndexOf('/') + 1, -3)
    return (
      entries.has(path) ||
      /^(shared\/|client\/src\/\w+\/index\.ts)/.test(path) ||
      imported.has(path) ||
      byUrl.includes(`/${name}.js', import.meta.url`) ||
      byUrl.includes(`./${name}.`) ||
      tests.some(test => textOf(test).includes(`/${name}.js`) && knownImportsOf(test).files.includes(path))
    )
  }
  t.same(
    source.filter(path => !isUsed(path)),
    [],
  )
})

t.test('every source file opens with its job', async t => {
  t.same(
    source.filter(path => !/^(#!.*\n)?(\/\/|\/\*)/.test(textOf(path))),
    [],
  )
})

const BANNED: readonly { pattern: RegExp; why: string; allowed: RegExp }[] = [
  { pattern: /\bDate\.now\(|\bnew Date\(\)/, why: 'time is handed in', allowed: /\/(src\/clock|cli\/main)\.ts$/ },
  { pattern: /\bMath\.random\(/, why: 'randomness is handed in', allowed: /\/(src\/clock|cli\/main)\.ts$/ },
  { pattern: /\bconsole\.|process\.stdout/, why: 'the log is handed in', allowed: /^src\/(cli\/main|base\/log)\.ts$/ },
  { pattern: /\bexport default\b/, why: 'named exports only', allowed: /^$/ },
  { pattern: /\bas any\b|: any\b|<any>/, why: 'a type says more', allowed: /^$/ },
  { pattern: /@ts-ignore|@ts-nocheck|eslint-disable|oxlint-disable/, why: 'no silencing', allowed: /^$/ },
  { pattern: /\bTODO\b|\bFIXME\b|\bXXX\b/, why: 'an issue says it', allowed: /^$/ },
]

t.test('nothing banned stands in the sources', async t => {
  const texts = source.map(textOf)
  for (const { pattern, why, allowed } of BANNED) {
    const files = source.filter((path, i) => !allowed.test(path) && pattern.test(texts[i]))
    t.same(
      files.flatMap(path => linesOf(path, line => pattern.test(line))),
      [],
      why,
    )
  }
})

t.test('no test is switched off', async t => {
  const switchedOff = /\.(only|todo)\(|\b(skip|only|todo): *true/
  t.same(
    tests.filter(path => path.endsWith('.test.ts') && switchedOff.test(textOf(path))),
    [],
  )
})

t.test('random tests follow the seed', async t => {
  const unseeded = /Math\.random\(|from 'fast-check['/]|env\.SEED\b/
  const sources = ['test/support/seeded.ts', 'test/support/fast-check.ts', 'test/project/tidy.test.ts']
  t.same(
    tests.filter(path => !sources.includes(path) && unseeded.test(textOf(path))),
    [],
  )
})

t.test('each document has one title and no path of a machine', async t => {
  for (const path of documents) {
    const text = textOf(path).replace(/```[\s\S]*?```/g, '')
    t.equal(text.split('\n').filter(line => line.startsWith('# ')).length, 1, `${path} has one title`)
    t.notMatch(text, /\/work\/|\/root\/|\/home\//, path)
  }
})

t.test('generated documents are what the sources say; npm run docs writes them anew', async t => {
  t.equal(textOf('docs/reference/commands.md'), commandsDocument())
  t.equal(textOf('docs/reference/configuration.md'), configurationDocument())
})

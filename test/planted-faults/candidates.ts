// Which test files may catch a fault, in which order to try them, and which of them need a build.

import { basename, dirname, join } from 'node:path'
import { filesIn, ROOT, textOf } from '../support/sources.js'
import type { Fault } from './faults.js'
import type { TestRun } from './processes.js'

const { hasSlowCases, hasSlowSetup, isForRelease } = await import(
  new URL('../../scripts/test-files.mjs', import.meta.url).href
)

const RELATIVE_IMPORT = /(?:from |import ?\(?)'(\.[^']*)\.js'/g
const BUILT_CLIENT = /from 'millrace(-client)?(\/\w+)?'|\bexamples\/|\bclient\/dist\b/
const BUILT_SERVER = /(?<!node_modules\/\S*)\bdist[/']/

/** What CI runs, without test/project/, which could object to a patch's style instead of its effect. */
export function candidateFiles(): string[] {
  return ['client/test', 'test']
    .flatMap(folder => filesIn(folder, ['.test.ts']))
    .filter(file => !file.startsWith('test/project/') && !isForRelease(file))
}

/** In the order of the `Near:` line. */
export function nearFiles({ near }: Pick<Fault, 'near'>, files: readonly string[]): string[] {
  return [...new Set(near.flatMap(path => files.filter(file => file === path || file.startsWith(join(path, '/')))))]
}

/** All of `files`: those of the `Near:` line, and then the others from the likeliest to the least likely. */
export function byNearness(fault: Pick<Fault, 'near' | 'file'>, files: readonly string[]): string[] {
  const near = nearFiles(fault, files)
  const folders = dirname(fault.file).split('/')
  const signs: ((file: string) => boolean)[] = [
    file => withImports(file).has(fault.file),
    file => basename(file, '.test.ts') === basename(fault.file).replace(/\.\w+$/, ''),
    file => near.some(other => dirname(other) === dirname(file)),
    ...folders.toReversed().map(folder => (file: string) => dirname(file).split('/').includes(folder)),
    file => file.startsWith('client/') === fault.file.startsWith('client/'),
  ]
  const ranked = Map.groupBy(files, file => signs.findIndex(holds => holds(file)))
  return [...new Set([...near, ...[...signs.keys(), -1].flatMap(rank => ranked.get(rank) ?? [])])]
}

/** CI runs a file's quick cases and its slow ones in separate processes. */
export function runsOf(file: string): TestRun[] {
  const hasCases = { quick: !hasSlowSetup(ROOT, file), slow: hasSlowCases(ROOT, file) }
  return (['quick', 'slow'] as const).filter(cases => hasCases[cases]).map(cases => ({ file, cases }))
}

/** Whether `test` or one of its helpers runs a built program that contains `source`. Other code runs from source. */
export function needsBuild(test: string, source: string): boolean {
  const mentions = (pattern: RegExp) =>
    [...withImports(test)].some(path => testModules.has(path) && pattern.test(textOf(path)))
  // Of the server, only the tools use the libraries, so the libraries' own tests can do with a server that is intact.
  const isLibraryOnly = test.startsWith('client/') && /^client\/(?!src\/shared\/)/.test(source)
  return mentions(BUILT_CLIENT) || (!isLibraryOnly && mentions(BUILT_SERVER))
}

const importsByFile = new Map<string, string[]>()
const testModules = new Set(['client/test', 'test'].flatMap(folder => filesIn(folder, ['.ts'])))

/** A test file, its helpers, and the sources that any of them import directly. */
function withImports(test: string): Set<string> {
  const paths = new Set([test])
  for (const path of paths) {
    if (!testModules.has(path)) continue
    const imports = importsByFile.getOrInsertComputed(path, () =>
      Array.from(textOf(path).matchAll(RELATIVE_IMPORT), ([, name]) => join(dirname(path), `${name}.ts`)),
    )
    for (const imported of imports) paths.add(imported)
  }
  return paths
}

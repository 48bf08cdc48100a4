// Recognizes a test that a release shares with others or the checkout, whatever its place, comments and slow marks.

import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { transformSync } from 'esbuild'
import { filesAt } from './history.js'

const SLOW_MARK = /import [^\n;]*\/support\/slow(-setup)?\.js['"];?|(?<=\s)SLOW,/g
const TEST_DIRECTORY = /(?<=['"])(\.\.?|test)\/([\w.-]+\/)*/g
const RELATIVE_IMPORT = /(?<=(?:from|import) ')\.[^']*(?=\.js')/g
const NAMED_FILE = /examples\/\w+|[\w./-]+\.(md|mjs|jsonl|lua|ts)(?=['#])/g
/** This helper reads only the page's ACL example. */
const RIGHTS_OF_PAGE = /(?<=documentedRights\()'([^']+)'/g

/** Many tests and releases share a helper's text. */
const minified = new Map<string, string>()

function digestOf(directory: string, module: string): string {
  const read = (path: string): string => readFileSync(join(directory, path), 'utf8')
  const text = read(module)
    .replaceAll(pathToFileURL(directory).href, '')
    .replace(RIGHTS_OF_PAGE, (_, page) => JSON.stringify(read(page).match(/^ACL SETUSER[^`]*/gm)))
  const plain = text.replace(SLOW_MARK, '').replace(TEST_DIRECTORY, '')
  if (!minified.has(plain)) minified.set(plain, transformSync(plain, { loader: 'ts', minifyWhitespace: true }).code)
  const hash = createHash('sha256').update(basename(module) + minified.get(plain))
  for (const [name] of text.matchAll(NAMED_FILE)) {
    const places = [join(directory, name), join(directory, dirname(module), name)]
    for (const path of places.filter(existsSync).flatMap(filesAt)) hash.update(readFileSync(path))
  }
  return hash.digest('hex')
}

/** Covers the test, its helpers, and the programs and documents that they name. test/support only supplies servers. */
export function fingerprintOf(directory: string, modules: readonly string[]): string {
  const own = modules.filter(path => /^test\/(?!support\/)/.test(path))
  return own
    .map(module => digestOf(directory, module))
    .sort()
    .join()
}

function withHelpers(directory: string, file: string): string[] {
  const modules = new Set([file])
  for (const module of modules) {
    for (const [stem] of readFileSync(join(directory, module), 'utf8').matchAll(RELATIVE_IMPORT)) {
      const path = join(dirname(module), `${stem}.ts`)
      if (path.startsWith('test/') && existsSync(join(directory, path))) modules.add(path)
    }
  }
  return [...modules]
}

/** Those `files` of a release that `checkout` has too, in any directory. They must not have been rewritten. */
export function unchangedTests(files: readonly string[], release: string, checkout: string): string[] {
  const fingerprintIn = (directory: string, file: string): string =>
    fingerprintOf(directory, withHelpers(directory, file))
  const present = filesAt(join(checkout, 'test')).map(path => relative(checkout, path))
  return files.filter(file => {
    const released = fingerprintIn(release, file)
    return present.some(path => basename(path) === basename(file) && fingerprintIn(checkout, path) === released)
  })
}

// Recognizes a test that several releases share, even if it has moved, been marked as slow or got other comments.

import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { transformSync } from 'esbuild'
import { filesAt } from './history.js'

const SLOW_MARK = /import [^\n;]*\/support\/slow(-setup)?\.js['"];?|(?<=\s)SLOW,/g
const TEST_DIRECTORY = /(?<=['"])(\.\.?|test)\/([\w.-]+\/)*/g
const NAMED_FILE = /examples\/\w+|[\w./-]+\.(md|mjs|jsonl|lua|ts)(?=['#])/g

function digestOf(directory: string, module: string): string {
  const text = readFileSync(join(directory, module), 'utf8').replaceAll(pathToFileURL(directory).href, '')
  const plain = text.replace(SLOW_MARK, '').replace(TEST_DIRECTORY, '')
  const { code } = transformSync(plain, { loader: 'ts', minifyWhitespace: true })
  const hash = createHash('sha256').update(basename(module) + code)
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

// Finds test files: all in a folder, and those that use something, themselves or through their helpers.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const RELATIVE_IMPORT = /(?:from |import ?\(?)'(\.[^']*)\.js'/g
const SEED_IMPORT = /import \{[^}]*\b(SEED|seeded)\b[^}]*\} from '[^']*\/seeded\.js'/

/** What only a release needs: the benchmark tool, the deployment files, the packages and the rolling upgrade. */
export const RELEASE_TESTS = [
  'test/project/bench/',
  'test/project/deploy/',
  'test/project/install/client-package.test.ts',
  'test/project/install/routes.test.ts',
  'test/project/install/runtimes.test.ts',
  'test/compatibility/formats/rollback.test.ts',
  'test/compatibility/formats/rolling-upgrade.test.ts',
]

/** @type {(file: string) => boolean} */
export const isForRelease = file => RELEASE_TESTS.some(path => file.startsWith(path))

/** The quick run leaves these suites to the slow one: clusters, HTTP, the examples and the libraries for Redis. */
const SLOW_SUITES = /^(test\/(cluster|server\/(console|http)|project\/examples)|client\/test\/(mailbox|queue|worker))\//

/** @type {(file: string) => boolean} */
export const isInSlowSuite = file => SLOW_SUITES.test(file)

/** Returns paths relative to `root`, as `folder` is. */
export function testFiles(root, folder) {
  return readdirSync(join(root, folder), { recursive: true })
    .filter(path => path.endsWith('.test.ts'))
    .map(path => join(folder, path))
    .sort()
}

/** @type {(root: string, file: string) => boolean} */
export const hasSlowSetup = (root, file) => uses(root, file, /^import '[^']*\/slow-setup\.js'/m)

/** @type {(root: string, file: string) => boolean} */
export const hasSlowCases = (root, file) => hasSlowSetup(root, file) || uses(root, file, /^import \{ SLOW \} from /m)

/** @type {(root: string, file: string) => boolean} */
export const needsOwnProcess = (root, file) => uses(root, file, /^import '[^']*\/own-process\.js'/m)

export function isRandomized(root, file) {
  return uses(root, file, SEED_IMPORT)
}

export function usesRedis8(root, file) {
  return uses(root, file, /env\.REDIS8_SERVER/)
}

function uses(root, file, pattern) {
  const paths = new Set([file])
  for (const path of paths) {
    const { text, helpers } = sourceOf(root, path)
    if (pattern.test(text)) return true
    for (const helper of helpers) paths.add(helper)
  }
  return false
}

/** @type {Map<string, { text: string, helpers: string[] }>} */
const sources = new Map()

/**
 * @param {string} root
 * @param {string} path
 */
function sourceOf(root, path) {
  const key = join(root, path)
  if (!sources.has(key)) {
    const text = readFileSync(key, 'utf8')
    const helpers = [...text.matchAll(RELATIVE_IMPORT)]
      .map(([, specifier]) => join(dirname(path), `${specifier}.ts`))
      .filter(imported => /^(client\/)?test\//.test(imported) && existsSync(join(root, imported)))
    sources.set(key, { text, helpers })
  }
  return sources.get(key)
}

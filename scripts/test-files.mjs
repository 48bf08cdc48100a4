// Finds test files: all in a folder, the slow ones, and those that use something, themselves or through their helpers.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const RELATIVE_IMPORT = /(?:from |import ?\(?)'(\.[^']*)\.js'/g
const SEED_IMPORT = /import \{[^}]*\b(SEED|seeded)\b[^}]*\} from '[^']*\/seeded\.js'/

/** Returns paths relative to `root`, as `folder` is. */
export function testFiles(root, folder) {
  return readdirSync(join(root, folder), { recursive: true })
    .filter(path => path.endsWith('.test.ts'))
    .map(path => join(folder, path))
    .sort()
}

export function slowFiles(root) {
  return readFileSync(join(root, 'test/slow-files.txt'), 'utf8').match(/^[^#\n].*/gm) ?? []
}

export function isRandomized(root, file) {
  return uses(root, file, SEED_IMPORT)
}

export function usesRedis8(root, file) {
  return uses(root, file, /env\.REDIS8_SERVER/)
}

function uses(root, file, pattern) {
  const paths = new Set([file])
  for (const path of paths) {
    const text = readFileSync(join(root, path), 'utf8')
    if (pattern.test(text)) return true
    for (const [, specifier] of text.matchAll(RELATIVE_IMPORT)) {
      const imported = join(dirname(path), `${specifier}.ts`)
      if (imported.startsWith('test/') && existsSync(join(root, imported))) paths.add(imported)
    }
  }
  return false
}

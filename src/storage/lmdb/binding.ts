// Loads the lmdb package on first use, with the project's own build of LMDB. Only that build renews the seals of the
// pages that it changes, so a program that embeds the server and uses lmdb too shares neither module nor binary.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type * as Lmdb from 'lmdb'
import { UsageError } from '../../base/errors.js'
import { NATIVE_BUILD } from '../../native/build-directory.js'

const load = createRequire(import.meta.url)
const BUILD = join(NATIVE_BUILD, 'lmdb')
const BINARY = join(BUILD, 'build/Release/lmdb.node')

let loaded: typeof Lmdb | undefined

/** @throws UsageError if the package or the build is missing */
export function lmdb(): typeof Lmdb {
  try {
    // The binary has one set of buffers for each thread, so all copies of this module share one copy of the package.
    return (loaded ??= (load(BINARY) as { millracePackage?: typeof Lmdb }).millracePackage ??= loadPackage())
  } catch (error) {
    const reason = (error as Error).message.split('\n')[0]
    throw new UsageError(`The lmdb package cannot be loaded; run "npm install". (${reason})`, { cause: error })
  }
}

/** The part of the package's dictionary that LZ4 rows from before directory version 19 may refer to. */
export function compressionDictionary(): Buffer {
  const bytes = readFileSync(join(load.resolve('lmdb'), '../../dict/dict.txt'))
  return bytes.subarray(0, bytes.length & ~7)
}

function loadPackage(): typeof Lmdb {
  const entry = load.resolve('lmdb')
  const { version } = load(join(entry, '../../package.json')) as { version: string }
  const built = readFileSync(join(BUILD, 'version'), 'utf8')
  if (built !== version) throw new Error(`version ${version} is installed, and the server was built for ${built}`)
  const restore = [
    replace(load.cache, entry, undefined),
    replace(process.env, 'LMDB_PREBUILD', BUILD),
    replace(process.env, 'PREBUILDS_ONLY', undefined),
    // Copies of the package would share their state through these globals.
    replace(globalThis, '__lmdb_envs__', undefined),
    replace(globalThis, '__lmdb_read_callback', undefined),
  ]
  try {
    return load(entry) as typeof Lmdb
  } finally {
    for (const undo of restore) undo()
  }
}

/** Sets or deletes a property, and returns a function that restores the old value. */
function replace(holder: object, name: string, value: unknown): () => void {
  const before: unknown = Reflect.get(holder, name)
  const set = (to: unknown): void =>
    void (to === undefined ? Reflect.deleteProperty(holder, name) : Reflect.set(holder, name, to))
  set(value)
  return () => set(before)
}

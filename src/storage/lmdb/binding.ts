// Loads the lmdb package on first use, with the optimized binary that the build makes if that works on this machine.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads'
import type * as Lmdb from 'lmdb'
import { UsageError } from '../../base/errors.js'
import { NATIVE_BUILD } from '../../native/build-directory.js'

const load = createRequire(import.meta.url)
const BUILD = join(NATIVE_BUILD, 'lmdb')
const BINARY = join(BUILD, 'build/Release/lmdb.node')
/** Threads that share an environment must share one binary, so a thread follows its parent's choice. */
const USES_BUILD = 'millrace:uses-optimized-lmdb'

let loaded: typeof Lmdb | undefined

/** @throws UsageError if the package is missing or has no binary for this machine */
export function lmdb(): typeof Lmdb {
  try {
    return (loaded ??= loadPackage())
  } catch (error) {
    const reason = (error as Error).message.split('\n')[0]
    throw new UsageError(`The lmdb package cannot be loaded; run "npm install". (${reason})`, { cause: error })
  }
}

/** The dictionary with which the package compresses by default, as much of it as it uses. */
export function compressionDictionary(): Buffer {
  const bytes = readFileSync(join(load.resolve('lmdb'), '../../dict/dict.txt'))
  return bytes.subarray(0, bytes.length & ~7)
}

function loadPackage(): typeof Lmdb {
  const entry = load.resolve('lmdb')
  const { env } = process
  // An embedding program may have loaded the package, or chosen a binary, before.
  const isUndecided = load.cache[entry] === undefined && env.LMDB_PREBUILD === undefined && !env.PREBUILDS_ONLY
  const usesBuild = isUndecided && getEnvironmentData(USES_BUILD) !== false && isBuildUsable(entry)
  if (usesBuild) env.LMDB_PREBUILD = BUILD
  try {
    const exports = load(entry) as typeof Lmdb
    setEnvironmentData(USES_BUILD, usesBuild || BINARY in load.cache)
    return exports
  } finally {
    if (usesBuild) delete env.LMDB_PREBUILD
  }
}

function isBuildUsable(entry: string): boolean {
  try {
    const { version } = load(join(entry, '../../package.json')) as { version: string }
    if (readFileSync(join(BUILD, 'version'), 'utf8') !== version) return false
    load(BINARY)
    return true
  } catch {
    return false
  }
}

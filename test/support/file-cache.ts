// Drops a file from the kernel's cache, and tells how much of it is cached.

import { execFileSync, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { noise } from './seeded.js'
import { tempDir } from './temp-dir.js'
import type { Teardown } from './temp-dir.js'

export function cachedBytes(path: string): number {
  return Number(execFileSync('fincore', ['--bytes', '--noheadings', '--output', 'RES', path], { encoding: 'utf8' }))
}

/** Pages that a process has mapped stay. */
export function dropCache(path: string, fromMib = 0): void {
  const range = ['bs=1M', `seek=${fromMib}`, 'count=0']
  execFileSync('dd', [`of=${path}`, 'oflag=nocache', 'conv=notrunc,fdatasync', 'status=none', ...range])
}

/** The reason to skip a test that uses these functions, or false. */
export function whyNoCacheControl(t: Teardown): string | false {
  if (spawnSync('fincore', ['--version']).status !== 0) return 'fincore is not installed'
  const path = join(tempDir(t), 'probe')
  writeFileSync(path, noise(4096))
  dropCache(path)
  return cachedBytes(path) > 0 && 'this file system cannot drop pages from the cache'
}

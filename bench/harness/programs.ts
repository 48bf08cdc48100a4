// Locates the programs that benchmarks run.

import { readFileSync, statSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The built server; MILLRACE_MAIN names another build. */
export const MAIN = process.env.MILLRACE_MAIN ?? fileURLToPath(new URL('../../dist/millrace.js', import.meta.url))

/** The absolute path of a program given by path, or by name on the PATH. */
export function findProgram(name: string): string | undefined {
  const candidates = name.includes('/') ? [name] : (process.env.PATH ?? '').split(delimiter).map(dir => join(dir, name))
  return candidates.map(path => resolve(path)).find(isExecutable)
}

function isExecutable(path: string): boolean {
  try {
    const stats = statSync(path)
    return stats.isFile() && (stats.mode & 0o111) !== 0
  } catch {
    return false
  }
}

/** The peer of two-server comparisons. The entry point passes --redis to its child processes in BENCH_REDIS. */
export function referenceProgram(): string {
  return process.env.BENCH_REDIS ?? findProgram('redis-server') ?? findProgram('valkey-server') ?? 'redis-server'
}

export function loadGenerator(): string {
  const names = ['redis-benchmark', 'valkey-benchmark']
  const besideServer = names.map(name => join(referenceProgram(), '..', name))
  return [...names, ...besideServer].find(name => findProgram(name) !== undefined) ?? names[0]
}

/** The arguments with which any Node.js runs the server as its shebang line would. */
export function millraceCommand(): string[] {
  const [shebang] = readFileSync(MAIN, 'utf8').split('\n', 1)
  return [...shebang.split(' ').filter(word => word.startsWith('--')), MAIN]
}

// Takes memory away from the servers and the kernel's cache. A process of its own holds it, so that the benchmark can
// still fork, and so that the kernel ends that process first if memory runs out.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const PROGRAM = fileURLToPath(import.meta.url)
const CHUNK_MIB = 32

export function memInfoMib(field: 'MemAvailable' | 'SwapTotal'): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(readFileSync('/proc/meminfo', 'latin1'))![1]) / 1024
}

/** Runs `work` while only `leaveMib` are available, if given. @throws if the memory was not held all the time */
export async function withMemoryLeft<T>(leaveMib: number | undefined, work: () => Promise<T>): Promise<T> {
  if (leaveMib === undefined) return work()
  const holder = fork(PROGRAM, [String(leaveMib)])
  const exited = once(holder, 'exit')
  const lost = exited.then(() => Promise.reject(new Error('the process that holds the memory has ended')))
  try {
    return await Promise.race([lost, once(holder, 'message').then(work)])
  } finally {
    holder.kill('SIGKILL')
    await exited
  }
}

if (process.argv[1] === PROGRAM) {
  writeFileSync('/proc/self/oom_score_adj', '1000')
  const length = Math.floor((memInfoMib('MemAvailable') - Number(process.argv[2])) / CHUNK_MIB)
  const chunks = Array.from({ length }, () => Buffer.alloc(CHUNK_MIB * 2 ** 20, 'held'))
  // The listener keeps both the process and the chunks alive until the parent is gone.
  process.on('disconnect', () => chunks.splice(0))
  process.send!('held')
}

// Limits on a process's data (`ulimit -d`) that leave the same room on every Node release. Node maps 512 MiB for
// compiled code at startup, and the limit counts that mapping.

import { execFileSync } from 'node:child_process'

const IDLE_DATA_KIB = String.raw`/VmData:\s+(\d+)/.exec(fs.readFileSync('/proc/self/status', 'latin1'))[1]`

/** The option of `prlimit` that allows `bytes` more than a Node that runs nothing. */
export function dataLimit(bytes: number): string {
  const idleKib = Number(execFileSync(process.execPath, ['-p', IDLE_DATA_KIB], { encoding: 'utf8' }))
  return `--data=${idleKib * 1024 + bytes}`
}

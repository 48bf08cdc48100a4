// Runs a benchmark in a process group and a temporary directory of its own, so that no server or data outlives it,
// whether it finishes, crashes, hangs or is interrupted.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export interface Isolation {
  /** The parent of the temporary directory. */
  readonly dir: string
  /** The variable that names it. Peer reads both; TMPDIR also moves other files, including the cache of tsx. */
  readonly dirVariable: 'BENCH_DIR' | 'TMPDIR'
  readonly redis?: string
  readonly timeoutSeconds?: number
  /** Receives what the program passes to process.send(). */
  readonly onMessage?: (message: unknown) => void
}

/** Resolves with the exit status; rejects on a timeout. */
export async function runIsolated(program: URL, args: readonly string[], options: Isolation): Promise<number> {
  const { redis, timeoutSeconds, onMessage } = options
  const scratch = mkdtempSync(join(resolve(options.dir), 'millrace-bench-'))
  const child = spawn(process.execPath, ['--import', 'tsx', fileURLToPath(program), ...args], {
    detached: true,
    env: { ...process.env, [options.dirVariable]: scratch, ...(redis && { BENCH_REDIS: redis }) },
    stdio: ['ignore', 'inherit', 'inherit', onMessage === undefined ? 'ignore' : 'ipc'],
  })
  if (onMessage !== undefined) child.on('message', onMessage)
  const cleanUp = (): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
    rmSync(scratch, { recursive: true, force: true, maxRetries: 10 })
  }
  process.once('exit', cleanUp)
  const signal = timeoutSeconds === undefined ? undefined : AbortSignal.timeout(Math.ceil(timeoutSeconds * 1000))
  try {
    const [status] = (await once(child, 'close', { signal })) as [number | null]
    return status ?? 1
  } catch (error) {
    throw signal?.aborted === true ? new Error(`no result after ${timeoutSeconds} s`) : error
  } finally {
    process.off('exit', cleanUp)
    cleanUp()
  }
}

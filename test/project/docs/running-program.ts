// Starts a program of the manual that runs until it is stopped.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Teardown } from '../../support/temp-dir.js'
import { ROOT } from '../../support/sources.js'

export interface RunningProgram {
  /** The lines printed so far. */
  lines(): string[]
  /** Polls; rejects with the program's error output if it has ended. */
  until(isTrue: () => boolean | Promise<boolean>): Promise<void>
  /** SIGTERM; resolves with the exit status. */
  stop(): Promise<number | null>
}

/** `command` reads `source` from its standard input. */
export function startProgram(t: Teardown, [program, ...args]: readonly string[], source: string): RunningProgram {
  const child = spawn(program, args, { cwd: ROOT })
  const closed = once(child, 'close')
  let [output, errors] = ['', '']
  child.stdout.on('data', chunk => (output += chunk))
  child.stderr.on('data', chunk => (errors += chunk))
  child.stdin.end(source)
  t.teardown(() => void child.kill('SIGKILL'))
  return {
    lines: () => output.split('\n').slice(0, -1),
    async until(isTrue) {
      while (!(await isTrue())) {
        if (child.exitCode !== null || child.signalCode !== null) throw new Error(`${program} ended: ${errors}`)
        await sleep(20)
      }
    },
    async stop() {
      child.kill('SIGTERM')
      await closed
      return child.exitCode
    },
  }
}

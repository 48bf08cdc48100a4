// The server's end of the process that writes the archive. It is started by the first job, and again after it has died.

import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import type { Clock } from 'millrace-shared/clock'
import { InvariantError } from '../base/assert.js'
import { childArguments } from '../runtime/child-process.js'
import type { JobAnswer, JobMessage, Jobs } from './jobs.js'

interface Pending {
  resolve(result: object): void
  reject(error: Error): void
  readonly onProgress?: (bytes: number) => void
}

export interface JobOptions {
  readonly onProgress?: (bytes: number) => void
  /** Rejects the job at once, whether or not the process is able to stop it. */
  readonly signal?: AbortSignal
}

export class WriterProcess {
  readonly #clock: Clock
  readonly #pending = new Map<number, Pending>()
  #child: ChildProcess | undefined
  #lastId = 0
  #heardUs = 0
  isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** For how long jobs have been waiting without a sign of life. */
  get silentMs(): number {
    return this.#pending.size === 0 ? 0 : (this.#clock.monotonicUs() - this.#heardUs) / 1000
  }

  run<K extends keyof Jobs>(kind: K, job: Jobs[K]['job'], options: JobOptions = {}): Promise<Jobs[K]['result']> {
    return new Promise((resolve, reject) => {
      const { signal, onProgress } = options
      signal?.throwIfAborted()
      if (this.isClosed) throw new Error('the server has stopped')
      const child = (this.#child ??= this.#spawn())
      const id = ++this.#lastId
      if (this.#pending.size === 0) this.#heardUs = this.#clock.monotonicUs()
      this.#pending.set(id, { resolve, reject, onProgress })
      const send = (message: JobMessage): void => void (child.connected && child.send(message, () => undefined))
      send({ id, kind, job } as JobMessage)
      signal?.addEventListener('abort', () => {
        send({ id, kind: 'cancel' })
        reject(signal.reason)
      })
    })
  }

  /** Does not wait: a process that hangs in the kernel may never end. */
  close(): void {
    this.isClosed = true
    if (this.#child !== undefined) this.#lose(this.#child, 'the server has stopped')
  }

  #spawn(): ChildProcess {
    const program = childArguments(new URL('./writer-main.js', import.meta.url))
    const child = spawn(process.execPath, ['--max-semi-space-size=1', ...program], {
      env: { ...process.env, NODE_OPTIONS: '' },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    })
    child.on('error', error => this.#lose(child, `its process cannot run: ${error.message}`))
    child.on('exit', (code, signal) => this.#lose(child, `its process ended with ${signal ?? code}`))
    child.on('message', (answer: JobAnswer) => this.#receive(answer))
    child.unref()
    child.channel?.unref()
    return child
  }

  #receive(answer: JobAnswer): void {
    this.#heardUs = this.#clock.monotonicUs()
    if ('invariant' in answer) throw new InvariantError(`in the archive's writer: ${answer.invariant}`)
    const pending = this.#pending.get(answer.id)
    if ('bytes' in answer) return pending?.onProgress?.(answer.bytes)
    this.#pending.delete(answer.id)
    if ('error' in answer) pending?.reject(new Error(answer.error))
    else pending?.resolve(answer.result)
  }

  #lose(child: ChildProcess, why: string): void {
    if (this.#child !== child) return
    this.#child = undefined
    if (child.pid !== undefined) child.kill('SIGKILL')
    for (const { reject } of this.#pending.values()) reject(new Error(why))
    this.#pending.clear()
  }
}

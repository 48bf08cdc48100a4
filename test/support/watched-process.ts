// A child process whose output a test can read, whose crashes it hears of, and which it can freeze.

import { hasCode } from '../../src/base/durable-file.js'
import { LocalProcess } from '../../src/cli/cluster/local-process.js'

const LOG_CHARS_MAX = 200_000

export class WatchedProcess extends LocalProcess {
  /** The end of its output, across restarts. */
  log = ''
  /** Called when it ends after it was ready, other than by kill(). */
  onCrash: (status: string) => void = () => undefined
  #expectsExit = false

  constructor(name: string, command: readonly string[], ready: RegExp, { cwd }: { cwd?: string } = {}) {
    super(name, command, ready, { cwd, onLine: line => (this.log = `${this.log}${line}\n`.slice(-LOG_CHARS_MAX)) })
  }

  override async start(): Promise<void> {
    if (this.pid !== undefined) return
    this.#expectsExit = false
    await super.start()
    void this.closed.then(() => this.#expectsExit || this.onCrash(String(this.ending)))
  }

  override kill(signal?: NodeJS.Signals): Promise<void> {
    this.#expectsExit = true
    return super.kill(signal)
  }

  pause(): void {
    this.#signal('SIGSTOP')
  }

  resume(): void {
    this.#signal('SIGCONT')
  }

  #signal(signal: NodeJS.Signals): void {
    try {
      if (this.pid !== undefined) process.kill(this.pid, signal)
    } catch (error) {
      // It has exited, and its output is still open.
      if (!hasCode(error, 'ESRCH')) throw error
    }
  }
}

// Keeps etcd and the nodes of `millrace cluster host` and `dev` running, and stops them in order.

import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from 'millrace-shared/clock'
import type { CommandLine } from '../../config/command-line.js'
import { SUPERVISED_VARIABLE } from '../supervisor-channel.js'
import type { FromNode, StartMessage } from '../supervisor-channel.js'
import { LocalProcess, NODE_READY } from './local-process.js'
import type { ProcessOptions } from './local-process.js'

/** Once a process has been up for this long, its backoff is reset. */
const STABLE_US = 60_000_000
/** How long etcd may take to stop before it is killed. A kill loses none of its data. */
const ETCD_STOP_MS = 5000

export interface Supervision extends ProcessOptions {
  /** The pause before a restart doubles from `firstMs` up to `maxMs`. */
  readonly backoff: { readonly firstMs: number; readonly maxMs: number }
  report(message: string): void
  /** Sets `refusesToStart` even when a signal ends the process before its first ready line. */
  readonly mustStart?: boolean
  /** Why the process must not start yet. It starts as soon as there is no such reason. */
  readonly obstacle?: () => string | undefined
  readonly onExit?: () => void
}

export class SupervisedProcess extends LocalProcess {
  /** The process is running, and has reported that it is ready. */
  isUp = false
  wasReady = false
  /** The process has never been ready, and has exited by itself, as with a bad option. */
  refusesToStart = false
  readonly #supervision: Supervision
  readonly #stopping = new AbortController()

  constructor(name: string, command: readonly string[], ready: RegExp, supervision: Supervision) {
    super(name, command, ready, { ...supervision, detached: true })
    this.#supervision = supervision
  }

  protected get isStopping(): boolean {
    return this.#stopping.signal.aborted
  }

  /**
   * Starts the process, and restarts it whenever it ends, until stop(). Resolves when the process is first ready.
   * @param givesUp called while `refusesToStart` is set; true rejects the result with the process' last output
   */
  supervise(givesUp: () => boolean = () => true): Promise<void> {
    return new Promise((resolve, reject) => void this.#keepRunning(resolve, givesUp).catch(reject))
  }

  /** Resolves with false if the process was up, and did not exit with status 0. */
  async stop(signal: NodeJS.Signals): Promise<boolean> {
    const wasUp = this.isUp
    this.#stopping.abort()
    await this.kill(signal)
    return !wasUp || this.ending === 0
  }

  async #untilUnblocked(): Promise<void> {
    const { obstacle, backoff, report } = this.#supervision
    const { signal } = this.#stopping
    const reason = obstacle?.()
    if (reason !== undefined) report(`Waiting: ${reason}. ${this.name} starts when it is back`)
    while (!signal.aborted && obstacle?.() !== undefined) {
      await sleep(backoff.firstMs, undefined, { signal }).catch(() => undefined)
    }
  }

  async #keepRunning(onReady: () => void, givesUp: () => boolean): Promise<void> {
    const { backoff, report, mustStart = false, onExit } = this.#supervision
    const { signal } = this.#stopping
    for (let pauseMs = backoff.firstMs; !signal.aborted; pauseMs = Math.min(2 * pauseMs, backoff.maxMs)) {
      let reason: string
      try {
        await this.#untilUnblocked()
        if (signal.aborted) return
        await this.start()
        if (this.wasReady) report(`${this.name} is running again, process id ${this.pid}`)
        this.isUp = this.wasReady = true
        this.refusesToStart = false
        onReady()
        const readyUs = systemClock.monotonicUs()
        await this.closed
        if (systemClock.monotonicUs() - readyUs >= STABLE_US) pauseMs = backoff.firstMs
        reason = `${this.name} exited with ${this.ending}`
      } catch (error) {
        this.refusesToStart = !this.wasReady && (mustStart || typeof this.ending !== 'string')
        if (this.refusesToStart && givesUp()) throw error
        reason = (error as Error).message
      }
      this.isUp = false
      onExit?.()
      if (!signal.aborted) report(`${reason}; restarting it in ${pauseMs / 1000} s`)
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined)
    }
  }
}

export interface NodeSetup {
  /** Words that tell the nodes apart in the process list. The node does not read them. */
  readonly place: readonly string[]
  /** Called at each start. */
  commandLine(): CommandLine
  /** Given if the supervisor listens on http-port for the node. */
  readonly onHttpMessage?: (message: FromNode) => void
}

export function supervisedNode(name: string, setup: NodeSetup, supervision: Supervision): SupervisedProcess {
  const { place, onHttpMessage } = setup
  const first = (): StartMessage => ({
    kind: 'start',
    commandLine: setup.commandLine(),
    relaysHttp: onHttpMessage !== undefined,
  })
  return new SupervisedProcess(name, [process.execPath, ...process.execArgv, process.argv[1], ...place], NODE_READY, {
    ...supervision,
    env: { [SUPERVISED_VARIABLE]: '1' },
    channel: { first, receive: (message: FromNode) => onHttpMessage?.(message) },
  })
}

/** Nodes need etcd to hand over and to sign off, so etcd stops last. Resolves with the nodes that failed to stop. */
export async function stopCluster(
  nodes: readonly SupervisedProcess[],
  etcd: SupervisedProcess | undefined,
  signal: NodeJS.Signals,
): Promise<SupervisedProcess[]> {
  const areClean = await Promise.all(nodes.map(node => node.stop(signal)))
  using _ = setTimeout(() => void etcd?.kill(), ETCD_STOP_MS)
  await etcd?.stop(signal)

  return nodes.filter((_, i) => !areClean[i])
}

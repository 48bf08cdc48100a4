// The faults of a round: those of the network, and those that only a Worker's simulation has.

import type { Redis } from 'ioredis'
import { rule } from './jobs.js'
import type { Link } from './link.js'
import { NetworkFaults } from './network-faults.js'
import type { Network, Strike } from './network-faults.js'
import { time } from './virtual-time.js'

const TRIGGERS = [/^XADD/, /^XREAD/, /^XM?ACK/, /^XM?NACK/, /^(XEXTEND|XM?NACK)/, /^X/]
/** Enough for a refusal to reach a worker, and for the reads that were under way to arrive. */
const REFUSAL_KNOWN_MS = 1500

interface Scene extends Network {
  readonly admin: Redis
  readonly ackWaitMs: number
  replaceWorker(): Promise<void>
}

export class Faults extends NetworkFaults<Scene> {
  hasFilledDisk = false
  /** While acknowledgements are refused: when each worker got its first refusal. */
  #refusals: Map<string, number> | undefined
  #isHarsh = false

  /** A mild round has one fault, which the manual says a worker outlasts. A harsh round has several long faults. */
  arm(isHarsh: boolean, script?: Strike): Set<string> {
    const { random, ackWaitMs } = this.scene
    const kinds = script ? [script.fault] : Object.keys(this.kinds)
    const names = new Set(Array.from({ length: isHarsh ? 4 : 1 }, () => random.pick(kinds)))
    this.#isHarsh = isHarsh
    this.hasFilledDisk = false
    for (const fault of names) {
      const [trigger, skips] = [random.pick(TRIGGERS), random.below(random.pick([1, 2, 8]))]
      this.strike(script ?? { fault, trigger, skips, ms: random.between(10, isHarsh ? 2 * ackWaitMs : ackWaitMs / 8) })
    }
    return names
  }

  override readonly kinds = {
    ...this.ofNetwork(),
    'blocked event loop': (_, ms: number) => this.inApplication(async () => time.compute(ms)),
    'late requests': (link: Link, ms: number) => this.delayRequests(link, ms),
    stop: () => this.inApplication(() => this.scene.replaceWorker()),
    'refused acknowledgements': (_, ms: number) => {
      this.#refusals = new Map()
      this.lasting(this.#longMs(ms), () => (this.#refusals = undefined))
    },
    'full disk': (_, ms: number) =>
      this.inApplication(async () => {
        this.hasFilledDisk = true
        await this.scene.admin.config('SET', 'max-disk-bytes', 1)
        await time.sleep(this.#longMs(ms))
        await this.scene.admin.config('SET', 'max-disk-bytes', 0)
        while (!(await this.scene.admin.set('probe', 1).catch(() => false))) await time.sleep(500)
      }),
  }

  /** The length of a fault during which extensions still work. */
  #longMs(leastMs: number): number {
    return Math.max(leastMs, this.scene.random.between(1000, 20_000))
  }

  protected override refusal({ name: worker }: Link, command: string): string | void {
    if (this.#refusals === undefined) return
    const idleMs = time.nowMs - time.computedMs
    const sinceMs = this.#refusals.get(worker) ?? idleMs
    const mayRead = this.#isHarsh || idleMs - sinceMs < REFUSAL_KNOWN_MS
    rule(3, mayRead || !command.startsWith('XREAD'), `${worker} reads although it cannot acknowledge`)
    if (command !== 'XACK' && command !== 'XMACK') return
    this.#refusals.set(worker, sinceMs)
    return 'NOREPLICAS Not enough good replicas to write.'
  }
}

// The faults of a round. Each fault begins when a chosen command reaches the server, so that it meets work in flight.

import type { Redis } from 'ioredis'
import type { Seeded } from '../../support/seeded.js'
import { Port } from './deployment.js'
import type { Deployment } from './deployment.js'
import { rule } from './jobs.js'
import type { Link } from './link.js'
import { time } from './virtual-time.js'

const TRIGGERS = [/^XADD/, /^XREAD/, /^XM?ACK/, /^XM?NACK/, /^(XEXTEND|XM?NACK)/, /^(SET|XM?ACK)/, /^X/]
/** Enough for a refusal to reach a worker, and for the reads that were under way to arrive. */
const REFUSAL_KNOWN_MS = 1500

interface Scene {
  readonly deployment: Deployment
  readonly admin: Redis
  readonly random: Seeded
  readonly ackWaitMs: number
  note(event: string): void
  replaceWorker(): Promise<void>
}

export class Faults {
  /** The faults that have begun and not ended. */
  active = 0
  hasFilledDisk = false
  #armed: { trigger: RegExp; skips: number; begin: (link: Link) => void }[] = []
  /** The nodes that stay away until the round ends. */
  readonly #disabled = new Set<number>()
  /** While acknowledgements are refused: when each worker got its first refusal. */
  #refusals: Map<string, number> | undefined
  #isHarsh = false

  constructor(readonly scene: Scene) {
    scene.deployment.beforeCommand = (link, [name]) => {
      for (const fault of this.#armed) if (fault.trigger.test(name) && fault.skips-- === 0) fault.begin(link)
      return this.#refusal(link, name)
    }
  }

  /** A mild round has one fault, which the manual says a worker outlasts. A harsh round has several long faults. */
  arm(isHarsh: boolean): Set<string> {
    const { random, deployment, ackWaitMs, note } = this.scene
    const kinds = { ...this.#ofLinks, ...this.#ofServer, ...(deployment.topology !== 'single' && this.#ofFailover) }
    if (deployment.topology === 'cluster')
      kinds['another shard hangs'] = () => this.#disable(Port.OTHER_SHARD, 'frozen')
    const names = new Set(Array.from({ length: isHarsh ? 4 : 1 }, () => random.pick(Object.keys(kinds))))
    this.#isHarsh = isHarsh
    this.hasFilledDisk = false
    this.#armed = Array.from(names, name => ({
      trigger: random.pick(TRIGGERS),
      skips: random.below(random.pick([1, 2, 8])),
      begin: link => {
        note(name)
        kinds[name](link, random.between(10, isHarsh ? 2 * ackWaitMs : ackWaitMs / 8))
      },
    }))
    return names
  }

  disarm(): void {
    this.#armed = []
  }

  /** Brings back the nodes without which the round had to finish. */
  heal(): void {
    const { deployment } = this.scene
    for (const port of this.#disabled) {
      for (const state of ['down', 'up'] as const) time.after('server', 0, () => deployment.setState(port, state))
    }
    this.#disabled.clear()
  }

  readonly #ofLinks = {
    reset: (link: Link) => link.reset(this.scene.random.chance(0.5)),
    'lost replies': (link: Link, ms: number) => {
      link.carriesReplies = false
      this.#for(ms, () => link.reset())
    },
    'half-open connection': (link: Link) => {
      const links = this.scene.deployment
        .linksTo(link.port)
        .filter(one => one === link || this.scene.random.chance(0.5))
      for (const one of links)
        Object.assign(one, { carriesReplies: false, carriesRequests: this.scene.random.chance(0.3) })
    },
    'blocked event loop': (_, ms: number) => this.#inApplication(async () => time.compute(ms)),
    stop: () => this.#inApplication(() => this.scene.replaceWorker()),
  }

  readonly #ofServer = {
    outage: (_, ms: number) => this.#interrupt('down', ms),
    'frozen server': (_, ms: number) => this.#interrupt('frozen', ms),
    'refused acknowledgements': () => {
      this.#refusals = new Map()
      this.#for(this.#longMs(), () => (this.#refusals = undefined))
    },
    'full disk': () =>
      this.#inApplication(async () => {
        this.hasFilledDisk = true
        await this.scene.admin.config('SET', 'max-disk-bytes', 1)
        await time.sleep(this.#longMs())
        await this.scene.admin.config('SET', 'max-disk-bytes', 0)
        while (!(await this.scene.admin.set('probe', 1).catch(() => false))) await time.sleep(500)
      }),
  }

  readonly #ofFailover = {
    'failover after a crash': (_, ms: number) => this.#failOver('down', ms),
    'failover after a hang': (_, ms: number) => this.#failOver('frozen', ms),
  }

  /** The length of a fault during which extensions still work. */
  #longMs(): number {
    return this.scene.random.between(1000, 20_000)
  }

  #interrupt(state: 'down' | 'frozen', ms: number): void {
    const { deployment } = this.scene
    const { primary } = deployment
    deployment.setState(primary, state)
    this.#for(ms, () => this.#disabled.has(primary) || deployment.setState(primary, 'up'))
  }

  #failOver(state: 'down' | 'frozen', ms: number): void {
    const { deployment } = this.scene
    if (this.#disabled.size > 0) return
    this.#disable(deployment.primary, state)
    if (deployment.topology === 'sentinel' && this.scene.random.chance(0.5)) this.#disable(Port.SENTINEL, 'down')
    this.#for(ms, () => deployment.promoteReplica())
  }

  #disable(port: number, state: 'down' | 'frozen'): void {
    const { deployment } = this.scene
    deployment.setState(port, state)
    this.#disabled.add(port)
  }

  #refusal({ name: worker }: Link, command: string): string | void {
    if (this.#refusals === undefined) return
    const idleMs = time.nowMs - time.computedMs
    const sinceMs = this.#refusals.get(worker) ?? idleMs
    const mayRead = this.#isHarsh || idleMs - sinceMs < REFUSAL_KNOWN_MS
    rule(3, mayRead || !command.startsWith('XREAD'), `${worker} reads although it cannot acknowledge`)
    if (command !== 'XACK' && command !== 'XMACK') return
    this.#refusals.set(worker, sinceMs)
    return 'NOREPLICAS Not enough good replicas to write.'
  }

  #for(ms: number, end: () => void): void {
    this.active++
    time.after('server', ms, () => (end(), this.active--))
  }

  #inApplication(work: () => Promise<unknown>): void {
    this.active++
    time.after('application', 0, () => void work().then(() => this.active--))
  }
}

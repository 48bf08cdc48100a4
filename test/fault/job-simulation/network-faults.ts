// The faults of connections and nodes. Each begins when a chosen command reaches the server, to meet work in flight.

import { BLOCK_MS } from '../../../client/src/delivery/reads.js'
import type { Seeded } from '../../support/seeded.js'
import { Port } from './deployment.js'
import type { Deployment } from './deployment.js'
import type { Link } from './link.js'
import { time } from './virtual-time.js'

export interface Network {
  readonly deployment: Deployment
  readonly random: Seeded
  note(event: string): void
}

export interface Strike {
  readonly fault: string
  /** The names of the commands that begin the fault, once `skips` of them have passed. */
  readonly trigger: RegExp
  readonly skips?: number
  readonly ms?: number
}

type Kinds = Record<string, (link: Link, ms: number) => void>

export abstract class NetworkFaults<Scene extends Network> {
  abstract readonly kinds: Kinds
  /** The faults that have begun and not ended. */
  active = 0
  begun = 0
  #armed: (Strike & { skips: number })[] = []
  /** The nodes that stay away until the round ends. */
  readonly #disabled = new Set<number>()

  constructor(readonly scene: Scene) {
    scene.deployment.beforeCommand = (link, [name]) => {
      for (const armed of this.#armed) {
        if (!armed.trigger.test(name) || armed.skips-- !== 0) continue
        scene.note(armed.fault)
        this.begun++
        this.kinds[armed.fault](link, armed.ms ?? 300)
      }
      return this.refusal(link, name)
    }
  }

  /** The error that a command gets in place of its reply, if any. */
  protected abstract refusal(link: Link, command: string): string | void

  strike(strike: Strike): void {
    this.#armed.push({ skips: 0, ...strike })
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

  protected ofNetwork(): Kinds {
    const { topology } = this.scene.deployment
    return {
      reset: (link: Link) => link.reset(this.scene.random.chance(0.5)),
      'lost replies': (link: Link, ms: number) => {
        link.carriesReplies = false
        this.lasting(ms, () => link.reset())
      },
      'half-open connection': (link: Link) => {
        const links = this.scene.deployment
          .linksTo(link.port)
          .filter(one => one === link || this.scene.random.chance(0.5))
        for (const one of links)
          Object.assign(one, { carriesReplies: false, carriesRequests: this.scene.random.chance(0.3) })
      },
      outage: (_, ms: number) => this.#interrupt('down', ms),
      'frozen server': (_, ms: number) => this.#interrupt('frozen', ms),
      ...(topology !== 'single' && {
        'failover after a crash': (_, ms: number) => this.#failOver('down', ms),
        'failover after a hang': (_, ms: number) => this.#failOver('frozen', ms),
      }),
      ...(topology === 'cluster' && { 'another shard hangs': () => this.#disable(Port.OTHER_SHARD, 'frozen') }),
    }
  }

  /** A late read keeps the fault going while it blocks. */
  protected delayRequests(link: Link, ms: number): void {
    this.lasting(ms, link.holdRequests())
    this.lasting(ms + BLOCK_MS, () => undefined)
  }

  #interrupt(state: 'down' | 'frozen', ms: number): void {
    const { deployment } = this.scene
    const { primary } = deployment
    deployment.setState(primary, state)
    this.lasting(ms, () => this.#disabled.has(primary) || deployment.setState(primary, 'up'))
  }

  #failOver(state: 'down' | 'frozen', ms: number): void {
    const { deployment } = this.scene
    if (this.#disabled.size > 0) return
    this.#disable(deployment.primary, state)
    if (deployment.topology === 'sentinel' && this.scene.random.chance(0.5)) this.#disable(Port.SENTINEL, 'down')
    this.lasting(ms, () => deployment.promoteReplica())
  }

  #disable(port: number, state: 'down' | 'frozen'): void {
    const { deployment } = this.scene
    deployment.setState(port, state)
    this.#disabled.add(port)
  }

  protected lasting(ms: number, end: () => void): void {
    this.active++
    time.after('server', ms, () => (end(), this.active--))
  }

  protected inApplication(work: () => Promise<unknown>): void {
    this.active++
    time.after('application', 0, () => void work().then(() => this.active--))
  }
}

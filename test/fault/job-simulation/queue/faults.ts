// The faults that a JobQueue meets: those of the network, late requests, a partition of one process, and a restart.

import { Port } from '../deployment.js'
import type { Link } from '../link.js'
import { NetworkFaults } from '../network-faults.js'
import { time } from '../virtual-time.js'
import type { World } from './world.js'

export class QueueFaults extends NetworkFaults<World> {
  /** The process whose command the server runs in the present event. */
  sender: string | undefined
  /** The faults have ended, and the processes have had the time to get over them. */
  areOver = false
  #hasRestarted = false
  readonly #partitioned = new Set<string>()

  override readonly kinds = {
    ...this.ofNetwork(),
    partition: ({ name }: Link, ms: number) => {
      this.#partitioned.add(name)
      this.lasting(ms, () => this.#partitioned.delete(name))
    },
    'deaf process': ({ name, port }: Link) => {
      for (const link of this.scene.deployment.linksTo(port)) link.carriesReplies &&= link.name !== name
    },
    'late requests': (link: Link, ms: number) => this.delayRequests(link, ms),
    restart: (_, ms: number) => this.inApplication(() => this.#restart(ms)),
  }

  /** Faults may have kept a worker from a running server for all of `ackWaitMs`. */
  get isHarsh(): boolean {
    return this.begun > 0 && this.scene.script.isHarsh === true
  }

  /** A worker cannot tell a long restart from a partition, although the restart times nothing out. */
  get mayLoseLeases(): boolean {
    return this.isHarsh || this.#hasRestarted
  }

  protected override refusal(link: Link): string | void {
    this.sender = link.name
    if (!this.#partitioned.has(link.name) && !this.scene.processes.get(link.name)?.hasCrashed) return
    link.carriesRequests = link.carriesReplies = false
    return 'ERR nobody gets this reply'
  }

  async #restart(ms: number): Promise<void> {
    const { deployment, machine } = this.scene
    if (deployment.isRestarting) return
    deployment.isRestarting = this.#hasRestarted = true
    for (const port of [Port.FIRST, Port.SECOND, Port.OTHER_SHARD])
      for (const link of deployment.linksTo(port)) link.reset()
    await time.sleep(1)
    time.afterEvent = undefined
    await machine.stop()
    await time.sleep(ms)
    await machine.start()
    deployment.server = machine.server
    deployment.isRestarting = false
    this.scene.watch()
  }
}

// The simulation's server and its directory.

import type { MillraceServer } from '../../../src/server/server.js'
import { Instance } from '../simulation/instance.js'
import { time } from './virtual-time.js'

export class Machine {
  #instance!: Instance
  #stepper: NodeJS.Timeout | undefined

  constructor(readonly dir: string) {}

  get server(): MillraceServer {
    return this.#instance.server
  }

  async start(): Promise<void> {
    const instance = await time.stoppedFor(() => Instance.start({ dir: this.dir, memoryBudget: 2 ** 32 }, time.clock))
    instance.server.timers.manual = false
    instance.device.isCached = () => true
    this.#stepper = setInterval(() => instance.storage.step(1000), 250)
    this.#instance = instance
  }

  /** Makes no checkpoint, so the next start replays the journal. */
  async stop(): Promise<void> {
    clearInterval(this.#stepper)
    this.#instance.assertRunning()
    await time.stoppedFor(() => this.#instance.close())
  }
}

// One seed of JobQueue's simulation: it plays a script, and compares the server with the model after every write.

import type { Seeded } from '../../../support/seeded.js'
import { Deployment, Port } from '../deployment.js'
import type { Topology } from '../deployment.js'
import type { Machine } from '../machine.js'
import { time } from '../virtual-time.js'
import { QueueFaults } from './faults.js'
import { check, History } from './history.js'
import { isOpen } from './model.js'
import type { JobRecord, Policy, Request } from './model.js'
import { Operator } from './operator.js'
import { Process } from './process.js'
import type { Plan } from './runs.js'
import { QUEUE, Stored } from './stored.js'

export interface Script {
  readonly topology?: Topology
  readonly policy?: Partial<Policy>
  /** The faults may last longer than a worker can bear, so deliveries may time out. */
  readonly isHarsh?: boolean
  /** The events that the script must reach. */
  readonly reaches: readonly string[]
  play(world: World): Promise<unknown>
}

const POLICY: Policy = { ackWaitMs: 4000, maxDeliver: 2, backoff: { minMs: 100, maxMs: 250 }, keepMs: 3_600_000 }
/** A failover takes a worker longer than a new connection does. */
const FAILOVER_ACK_WAIT_MS = 16_000
/** How long the script and its jobs may take after the last fault. */
const CALM_MS_MAX = 120_000

export class World {
  readonly deployment: Deployment
  readonly faults: QueueFaults
  readonly policy: Policy
  readonly history = new History(this)
  readonly processes = new Map<string, Process>()
  /** A job's data is the index of its plan. */
  readonly plans: Plan[] = []
  readonly stored = new Stored()
  readonly operator = new Operator(this)
  #calmSinceMs = 0

  constructor(
    readonly machine: Machine,
    readonly random: Seeded,
    readonly note: (event: string, detail?: string | (() => string)) => void,
    readonly script: Script,
  ) {
    const { topology = 'single' } = script
    this.policy = { ...POLICY, ...(topology !== 'single' && { ackWaitMs: FAILOVER_ACK_WAIT_MS }), ...script.policy }
    this.deployment = new Deployment(machine.server, topology, random)
    this.deployment.onlyKey = QUEUE
    this.deployment.executed = ({ name }, command, reply) =>
      note('command', () => `${name} ${command.join(' ')} => ${reply}`.replaceAll(/([$*]\d+)?\r?\n/g, ' '))
    this.faults = new QueueFaults(this)
    note(topology, `${script.isHarsh ? 'harsh' : 'mild'} ${JSON.stringify(this.policy)}`)
  }

  get living(): Process[] {
    return [...this.processes.values()].filter(({ isClosing }) => !isClosing)
  }

  start(borrows = false): Process {
    const process = new Process(this, `p${this.processes.size + 1}`, borrows)
    this.processes.set(process.name, process)
    return process
  }

  dataFor(plan: Plan): number {
    return this.plans.push(plan) - 1
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await time.sleep(50)
  }

  reaches(id: string, state: JobRecord['state'] | undefined): Promise<void> {
    return this.until(() => this.history.lifeOf(id).record?.state === state)
  }

  /** Call when the server has started. */
  watch(): void {
    this.stored.follow(this.machine.server)
    this.history.serverStart = Date.now()
    time.afterEvent = () => {
      if (this.stored.hasChanged) this.step(this.faults.sender)
      this.faults.sender = undefined
    }
  }

  /** Compares what the server has now with the model. */
  step(sender: string | undefined, ofOperator?: Request): void {
    this.history.advance(this.stored.read(), sender, ofOperator)
    this.operator.checkUnread()
  }

  async run(): Promise<void> {
    const { deployment, faults } = this
    const watchdog = setInterval(() => this.#checkProgress(), 500)
    this.watch()
    await this.script.play(this)
    await this.drain()
    faults.disarm()
    await this.drain()
    faults.areOver = true
    await Promise.all(this.living.map(process => process.close()))
    await this.until(() => Object.values(Port).every(port => deployment.linksTo(port).every(link => link.destroyed)))
    this.step(undefined)
    clearInterval(watchdog)
    time.afterEvent = undefined
  }

  /** Every job must end, and every call must get its answer, while the nodes that have failed stay away. */
  async drain(): Promise<void> {
    const { faults, history } = this
    if (!this.living.some(({ isWorking }) => isWorking)) await (this.living[0] ?? this.start()).work()
    do {
      for (const [id, { schedule, isPaused }] of history.states[history.step])
        if (schedule || isPaused) await this.living[0].call(isPaused ? 'resume' : 'deleteSchedule', { id })
      await time.sleep(100)
    } while (faults.active > 0 || this.#unfinished().length > 0)
  }

  #unfinished(): unknown[] {
    const { calls, states, step } = this.history
    return [
      ...calls.filter(call => call.isOpen),
      ...[...states[step]].filter(([, life]) => isOpen(life) || life.schedule || life.isPaused),
    ]
  }

  #checkProgress(): void {
    if (!this.deployment.isRestarting) this.history.checkTimers()
    if (this.faults.active > 0) this.#calmSinceMs = time.nowMs
    if (time.nowMs < this.#calmSinceMs + CALM_MS_MAX) return
    const links = Object.values(Port).flatMap(port => this.deployment.linksTo(port).filter(link => !link.destroyed))
    const evidence = { unfinished: this.#unfinished(), connections: links.map(({ name, port }) => `${name}:${port}`) }
    check(12, false, 'a job, a call or a connection does not end', evidence)
  }
}

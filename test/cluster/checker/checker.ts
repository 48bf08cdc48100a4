// Runs rounds of faults against a cluster under load, and checks the recorded histories.

import { setTimeout as sleep } from 'node:timers/promises'
import { hashSlot } from '../../../src/base/hash-slot.js'
import { Seeded } from '../../support/seeded.js'
import type { Teardown } from '../../support/temp-dir.js'
import { startCluster, until } from '../harness.js'
import type { TestCluster } from '../harness.js'
import { FAULTS } from './faults.js'
import type { Target } from './faults.js'
import type { Violation } from './history.js'
import { StreamWorkload, timeOfDay } from './workload.js'

export interface CheckerOptions {
  /** Decides faults, victims and delays. Scheduling still differs between runs. */
  readonly seed: number
  readonly shards: number
  readonly nodeTimeoutMs: number
  /** The node timeout between faults, so that a busy machine causes no failovers of its own. */
  readonly recoveryTimeoutMs?: number
  readonly args?: readonly string[]
  readonly log: (line: string) => void
}

export const ETCD_FAULTS = ['kill-one', 'pause-one', 'kill-two', 'pause-all'] as const

export interface Round {
  /** By shard, all at once. A shard with 'none' must go on serving. */
  readonly faults: readonly string[]
  readonly etcd?: (typeof ETCD_FAULTS)[number]
  /** A slot starts to move to another shard just before the faults. */
  readonly move?: boolean
}

/** The hash tag of the slot that moves. */
const MOVING = '{moving}'
const BURST_MS_MAX = 300

export class Checker {
  /** Unplanned changes of a shard's primary; at most one is counted per round. */
  failovers = 0
  moves = 0
  /** Moves that had not ended when their source or target got its fault. */
  interruptedMoves = 0
  /** From the fault to the first acknowledgement by another node, by fault, in rounds that leave etcd alone. */
  readonly resumeMs = new Map<string, number[]>()
  /** One for each shard, then those of the moving slot. */
  streams: StreamWorkload[] = []
  readonly allStreams: StreamWorkload[] = []
  readonly #crashes: Violation[] = []
  readonly #random: Seeded

  private constructor(
    readonly cluster: TestCluster,
    readonly options: CheckerOptions,
    readonly tags: readonly string[],
  ) {
    this.#random = new Seeded(options.seed)
    for (const node of cluster.nodes) {
      node.onCrash = status => this.#crashes.push({ rule: 'node crashed', detail: `${node.name} with ${status}` })
    }
  }

  static async start(t: Teardown, options: CheckerOptions): Promise<Checker> {
    const timeoutMs = options.recoveryTimeoutMs ?? options.nodeTimeoutMs
    const args = ['--cluster-node-timeout', String(timeoutMs), ...(options.args ?? [])]
    const cluster = await startCluster(t, { shards: options.shards, replicas: 2, etcdMembers: 3, proxied: true, args })
    const candidates = Array.from({ length: 1000 }, (_, i) => `{${i}}`)
    const { ranges } = await cluster.topology()
    const tags = ranges.map(({ from, to }) => candidates.find(tag => hashSlot(tag) >= from && hashSlot(tag) <= to)!)
    const checker = new Checker(cluster, options, tags)
    t.teardown(() => checker.streams.forEach(stream => stream.stop()))
    return checker
  }

  get totals(): Record<'added' | 'delivered' | 'acked', number> {
    const totals = { added: 0, delivered: 0, acked: 0 }
    for (const { history } of this.allStreams) {
      totals.added += history.added.length
      totals.delivered += history.deliveries.size
      totals.acked += history.acks.size
    }
    return totals
  }

  /** On new streams. */
  async startLoad(): Promise<void> {
    this.streams = [...this.tags, MOVING, MOVING].map((tag, i) => {
      const key = `${tag}:${this.allStreams.length + i}`
      return new StreamWorkload(this.cluster, key, i === this.tags.length ? '*' : '1-*', this.#fork())
    })
    this.allStreams.push(...this.streams)
    await Promise.all(this.streams.map(stream => stream.start()))
    await this.settle()
  }

  /** Stops the load. */
  async check(streams = this.streams): Promise<Violation[]> {
    for (const stream of this.streams) stream.stop()
    const violations = [this.#crashes]
    for (const stream of streams) violations.push(await stream.check())
    return violations.flat()
  }

  /** Rejects if the cluster does not recover. */
  async run({ faults, etcd, move = false }: Round): Promise<void> {
    const { cluster, tags } = this
    this.options.log(`${timeOfDay()} ${faults.join(', ')}${etcd ? `; etcd ${etcd}` : ''}${move ? '; move' : ''}`)
    const before = await Promise.all(tags.map(tag => cluster.primaryOf(tag)))
    const injections = await Promise.all(faults.map((name, shard) => this.#prepare(name, shard, etcd === undefined)))
    const moving = move ? await this.#startMove() : undefined
    await this.setNodeTimeout(this.options.nodeTimeoutMs)
    for (const stream of this.streams) stream.burst = true
    await sleep(this.#random.below(BURST_MS_MAX))
    if (moving !== undefined && (await moving.isHitBy(faults))) this.interruptedMoves++
    for (const stream of this.streams) stream.burst = false
    await Promise.all([this.#disturbEtcd({ faults, etcd }), ...injections.map(inject => inject())])
    await this.setNodeTimeout(this.options.recoveryTimeoutMs ?? this.options.nodeTimeoutMs)
    await moving?.finish()
    await this.settle()
    for (const [shard, name] of faults.entries()) {
      if (!name.endsWith('handover') && (await cluster.primaryOf(tags[shard])) !== before[shard]) this.failovers++
    }
  }

  async setNodeTimeout(ms: number): Promise<void> {
    const command = ['CONFIG', 'SET', 'cluster-node-timeout', ms]
    await Promise.all(this.cluster.nodes.map(node => until(`${node.name} answers`, () => node.call(...command))))
  }

  async settle(): Promise<void> {
    await Promise.all(this.streams.map(stream => stream.writeAfter(performance.now())))
    await this.cluster.healthy({ leases: false })
  }

  /** Concurrent activities get generators of their own, so that their order does not change the draws. */
  #fork(): Seeded {
    return new Seeded(Math.imul(this.#random.below(2 ** 32), 0x85eb_ca6b))
  }

  async #prepare(name: string, shard: number, timed: boolean): Promise<() => Promise<void>> {
    if (name === 'none') return async () => undefined
    const { cluster } = this
    const random = this.#fork()
    const stream = this.streams[shard]
    const [primary, ...replicas] = cluster.nodesOf(await cluster.shardOf(stream.key))
    const heals: (() => void)[] = []
    const target: Target = {
      cluster,
      primary,
      replicas: random.chance(0.5) ? replicas : replicas.reverse(),
      others: (...nodes) => [...cluster.nodes.filter(node => !nodes.includes(node)), ...cluster.etcd.members],
      block: (from, to) => void heals.push(cluster.network.block(from, to)),
      partition: (side, otherSide) => void heals.push(cluster.network.partition(side, otherSide)),
      wait: (min, max) => sleep((min + (max - min) * random.fraction()) * this.options.nodeTimeoutMs),
      progress: async () => void (await stream.writeAfter(performance.now())),
      failover: async () => {
        const startMs = performance.now()
        const tookMs = (await stream.writeAfter(startMs, node => node !== primary)) - startMs
        if (timed) this.resumeMs.set(name, [...(this.resumeMs.get(name) ?? []), tookMs])
      },
    }
    return async () => {
      await FAULTS[name](target).catch((error: Error) => {
        throw new Error(`${name} of ${primary.name} (replicas ${replicas.map(one => one.name)}): ${error.message}`)
      })
      for (const heal of heals) heal()
      await Promise.all([primary, ...replicas].flatMap(node => [node.resume(), node.start()]))
    }
  }

  async #disturbEtcd({ faults, etcd }: Round): Promise<void> {
    if (etcd === undefined) return
    const { members } = this.cluster.etcd
    const [first, share] = [this.#random.below(members.length), this.#random.fraction()]
    const [action, extent] = etcd.split('-')
    const victims = [...members, ...members].slice(first, first + 1 + ['one', 'two', 'all'].indexOf(extent))
    await Promise.all(victims.map(member => (action === 'kill' ? member.kill() : member.pause())))
    await sleep((1.5 + 2 * share) * this.options.nodeTimeoutMs)
    const spared = this.streams.filter((_, shard) => faults[shard] === 'none')
    await Promise.all(spared.map(stream => stream.writeAfter(performance.now())))
    await Promise.all(victims.flatMap(member => [member.resume(), member.start()]))
  }

  async #startMove(): Promise<{ isHitBy(faults: readonly string[]): Promise<boolean>; finish(): Promise<void> }> {
    const { cluster } = this
    const owner = async (): Promise<string> => (await cluster.shardOf(MOVING)).id
    const ids = await Promise.all(this.tags.map(async tag => (await cluster.shardOf(tag)).id))
    const from = await owner()
    const to = this.#random.pick(ids.filter(id => id !== from))
    const rebalance = (...flags: string[]): Promise<true> =>
      until('rebalance succeeds', async () => {
        const { status, err } = await cluster.cli('rebalance', '--slots', `${hashSlot(MOVING)}`, '--to', to, ...flags)
        if (status !== 0) throw new Error(err)
        return true
      })
    await rebalance('--no-wait')
    return {
      isHitBy: async faults => (await owner()) === from && [from, to].some(id => faults[ids.indexOf(id)] !== 'none'),
      finish: async () => {
        await until('the slot has moved', async () => (await owner()) === to)
        await rebalance()
        this.moves++
      },
    }
  }
}

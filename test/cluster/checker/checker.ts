// Runs rounds of faults against a cluster under load, and checks the recorded histories.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { hashSlot } from 'millrace-shared/hash-slot'
import { Seeded } from '../../support/seeded.js'
import type { SmallDisk } from '../../support/small-disk.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { startCluster, until } from '../harness.js'
import type { ClusterNode, ClusterOptions, TestCluster } from '../harness.js'
import { DISK_FAULTS, SMALL_DISK_FAULTS } from './disk-faults.js'
import { ETCD_FAULTS } from './etcd-faults.js'
import { restoreEtcd, saveSnapshot } from './etcd-restore.js'
import type { Restore } from './etcd-restore.js'
import { OTHER_FAULTS, PRIMARY_FAULTS } from './faults.js'
import type { Target } from './faults.js'
import type { Violation } from './history.js'
import { RECORD_SYNCS } from './node-files.js'
import { PrefixWorkload } from './prefix-workload.js'
import { StreamWorkload, timeOfDay } from './workload.js'

export interface CheckerOptions {
  /** Decides faults, victims and delays. Scheduling still differs between runs. */
  readonly seed: number
  readonly shards: number
  readonly nodeTimeoutMs: number
  /** The node timeout between faults, so that a busy machine causes no failovers of its own. */
  readonly recoveryTimeoutMs?: number
  readonly args?: readonly string[]
  /** One for each node. SMALL_DISK_FAULTS need them. */
  readonly disks?: readonly SmallDisk[]
  /** Default 3, which ETCD_FAULTS need. */
  readonly etcdMembers?: number
  /** As in ClusterOptions. These nodes can neither be paused nor lose unsynced records. */
  readonly light?: ClusterOptions['light']
  /** Adds a prefix group to the load, and a new definition to every round. */
  readonly prefixGroup?: boolean
  readonly log: (line: string) => void
}

export const FAULTS = { ...PRIMARY_FAULTS, ...OTHER_FAULTS, ...DISK_FAULTS, ...SMALL_DISK_FAULTS }

export interface Round {
  /** By shard, all at once. A shard with 'none' must go on serving. */
  readonly faults: readonly string[]
  readonly etcd?: string
  /** Follows the failovers, before the old primaries are back. It needs PRIMARY_FAULTS or 'none'. */
  readonly restore?: Restore
  /** A slot starts to move to another shard just before the faults. */
  readonly move?: boolean
}

interface Move {
  isHitBy(faults: readonly string[]): Promise<boolean>
  /** Until the target has acknowledged writes. */
  served(): Promise<void>
  /** @param again whether etcd may have lost the plan */
  finish(again: boolean): Promise<void>
}

interface Injection {
  inject(): Promise<void>
  heal(): void
}

/** The hash tag of the slot that moves. */
const MOVING = '{moving}'
const BURST_MS_MAX = 300
const TROUBLE = /^cluster_(conflict|corrupt|disk_full):1/m

function describe({ faults, etcd, restore, move }: Round): string {
  const restored = restore && `restore ${restore.etcd} (snapshot ${restore.snapshot}, nodes ${restore.nodes})`
  return [faults.join(', '), etcd && `etcd ${etcd}`, move && 'move', restored].filter(Boolean).join('; ')
}

export class Checker {
  /** Unplanned changes of a shard's primary; at most one is counted per round. */
  failovers = 0
  moves = 0
  /** Moves that had not ended when their source or target got its fault. */
  interruptedMoves = 0
  /** From the fault to the first acknowledgement by another node, by fault, in rounds that leave etcd alone. */
  readonly resumeMs = new Map<string, number[]>()
  /** What the faults of disks and of etcd did. */
  readonly counts = new Map<string, number>()
  /** One for each shard, then those of the moving slot. */
  streams: StreamWorkload[] = []
  readonly allStreams: StreamWorkload[] = []
  /** The last one is running. */
  readonly prefixLoads: PrefixWorkload[] = []
  readonly #crashes: Violation[] = []
  readonly #random: Seeded
  readonly #excuses = new Set<string>()
  /** Files, oldest first. */
  readonly #snapshots: string[] = []

  private constructor(
    readonly cluster: TestCluster,
    readonly options: CheckerOptions,
    readonly tags: readonly string[],
    readonly snapshotDir: string,
  ) {
    this.#random = new Seeded(options.seed)
    for (const node of cluster.nodes) {
      node.onCrash = status => this.#crashes.push({ rule: 'node crashed', detail: `${node.name} with ${status}` })
    }
  }

  static async start(t: Teardown, options: CheckerOptions): Promise<Checker> {
    const timeoutMs = options.recoveryTimeoutMs ?? options.nodeTimeoutMs
    const args = ['--cluster-node-timeout', String(timeoutMs), ...(options.args ?? [])]
    const { etcdMembers = 3, light } = options
    const layout = { shards: options.shards, replicas: 2, etcdMembers, proxied: true, light }
    const cluster = await startCluster(t, { ...layout, args, nodeOptions: RECORD_SYNCS, disks: options.disks })
    const candidates = Array.from({ length: 1000 }, (_, i) => `{${i}}`)
    const { ranges } = await cluster.topology()
    const tags = ranges.map(({ from, to }) => candidates.find(tag => hashSlot(tag) >= from && hashSlot(tag) <= to)!)
    const checker = new Checker(cluster, options, tags, tempDir(t, 'millrace-snapshots'))
    t.teardown(() => [...checker.streams, ...checker.prefixLoads].forEach(load => load.stop()))
    return checker
  }

  get totals(): Record<'added' | 'delivered' | 'acked' | 'byPrefix', number> {
    const byPrefix = this.prefixLoads.reduce((sum, load) => sum + load.delivered, 0)
    const totals = { added: 0, delivered: 0, acked: 0, byPrefix }
    for (const { history } of this.allStreams) {
      totals.added += history.added.length
      totals.delivered += history.deliveries.size
      totals.acked += history.acks.size
    }
    return totals
  }

  /** On new streams. */
  async startLoad(): Promise<void> {
    this.#excuses.clear()
    const excused = (node: ClusterNode, code: string): boolean => this.#excuses.has(`${node.name} ${code}`)
    this.streams = [...this.tags, MOVING, MOVING].map((tag, i) => {
      const key = `${tag}:${this.allStreams.length + i}`
      return new StreamWorkload(this.cluster, key, i === this.tags.length ? '*' : '1-*', this.#fork(), excused)
    })
    this.allStreams.push(...this.streams)
    await Promise.all(this.streams.map(stream => stream.start()))
    if (this.options.prefixGroup) {
      const prefix = `p${this.prefixLoads.length}:`
      this.prefixLoads.push(new PrefixWorkload(this.cluster, prefix, [...this.tags, MOVING], this.#fork(), excused))
      await this.prefixLoads.at(-1)!.start()
    }
    await this.settle()
  }

  /** Stops the load. */
  async check(streams = this.streams): Promise<Violation[]> {
    for (const stream of this.streams) stream.stop()
    const violations = [this.#crashes]
    for (const stream of streams) violations.push(await stream.check())
    violations.push((await this.prefixLoads.at(-1)?.check()) ?? [])
    return violations.flat()
  }

  /** Rejects if the cluster does not recover. */
  async run(round: Round): Promise<void> {
    const { cluster, tags } = this
    const { faults, etcd, restore, move } = round
    this.options.log(`${timeOfDay()} ${describe(round)}`)
    if (restore !== undefined && restore.snapshot !== 'after-faults') await this.#saveSnapshot()
    const members = await Promise.all(tags.map(async tag => cluster.nodesOf(await cluster.shardOf(tag))))
    const before = members.map(([primary]) => primary)
    const injections = faults.map((name, shard) => this.#prepare(name, shard, members[shard], etcd === undefined))
    const moving = move ? await this.#startMove() : undefined
    await this.setNodeTimeout(this.options.nodeTimeoutMs)
    for (const stream of this.streams) stream.burst = true
    await sleep(this.#random.below(BURST_MS_MAX))
    if (moving !== undefined && (await moving.isHitBy(faults))) this.interruptedMoves++
    for (const stream of this.streams) stream.burst = false
    this.prefixLoads.at(-1)?.define(this.#random.pick(before))
    const revive = async (shard: number): Promise<void> => {
      injections[shard].heal()
      await Promise.all(members[shard].flatMap(node => [node.resume(), node.start()]))
    }
    const injected = injections.map(async ({ inject }, shard) => {
      await inject()
      if (restore === undefined) await revive(shard)
    })
    await Promise.all([this.#disturbEtcd(round), ...injected])
    if (restore !== undefined) {
      // Otherwise the restore may find the move at any stage.
      if (this.#random.chance(0.6)) await moving?.served()
      await this.#restore(restore, before, () => injections.forEach(({ heal }) => heal()))
    }
    await this.setNodeTimeout(this.options.recoveryTimeoutMs ?? this.options.nodeTimeoutMs)
    await moving?.finish(restore !== undefined)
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
    await until('no node reports trouble', async () => {
      for (const node of this.cluster.nodes) {
        const trouble = TROUBLE.exec(await node.call('CLUSTER', 'INFO'))
        if (trouble !== null) throw new Error(`${node.name} has ${trouble[0]}`)
      }
      return true
    })
    await this.cluster.healthy({ leases: false })
  }

  /** Concurrent activities get generators of their own, so that their order does not change the draws. */
  #fork(): Seeded {
    return new Seeded(Math.imul(this.#random.below(2 ** 32), 0x85eb_ca6b))
  }

  readonly #count = (what: string, amount = 1): void =>
    void this.counts.set(what, (this.counts.get(what) ?? 0) + amount)

  #waits(random: Seeded): Pick<Target, 'wait' | 'waitAlone'> {
    const wait: Target['wait'] = (min, max) =>
      sleep((min + (max - min) * random.fraction()) * this.options.nodeTimeoutMs)
    // Restarted nodes have the recovery timeout, which is too long to wait for.
    const outlasts = (): boolean => this.options.recoveryTimeoutMs === undefined && random.chance(0.5)
    return { wait, waitAlone: () => (outlasts() ? wait(6, 7) : wait(0.5, 1.5)) }
  }

  #prepare(name: string, shard: number, [primary, ...replicas]: ClusterNode[], timed: boolean): Injection {
    const { cluster } = this
    const random = this.#fork()
    const stream = this.streams[shard]
    const heals: (() => void)[] = []
    const target: Target = {
      cluster,
      primary,
      replicas: random.chance(0.5) ? replicas : replicas.reverse(),
      stream,
      random,
      count: this.#count,
      excuse: (node, code) => void this.#excuses.add(`${node.name} ${code}`),
      others: (...nodes) => [...cluster.nodes.filter(node => !nodes.includes(node)), ...cluster.etcd.members],
      block: (from, to) => void heals.push(cluster.network.block(from, to)),
      partition: (side, otherSide) => void heals.push(cluster.network.partition(side, otherSide)),
      ...this.#waits(random),
      progress: async () => void (await stream.writeAfter(performance.now())),
      failover: async () => {
        const startMs = performance.now()
        const tookMs = (await stream.writeAfter(startMs, node => node !== primary)) - startMs
        if (timed) this.resumeMs.set(name, [...(this.resumeMs.get(name) ?? []), tookMs])
      },
    }
    const inject = async (): Promise<void> => {
      if (name === 'none') return
      await FAULTS[name](target).catch((error: Error) => {
        throw new Error(`${name} of ${primary.name} (replicas ${replicas.map(one => one.name)}): ${error.message}`)
      })
    }
    return { inject, heal: () => heals.forEach(heal => heal()) }
  }

  async #disturbEtcd({ faults, etcd }: Round): Promise<void> {
    if (etcd === undefined) return
    const random = this.#fork()
    const heal = await ETCD_FAULTS[etcd](this.cluster, random)
    this.#count(etcd.startsWith('cut') ? 'cuts between etcd members' : 'stops of etcd members')
    await this.#waits(random).wait(1.5, 3.5)
    const spared = this.streams.filter((_, shard) => faults[shard] === 'none')
    await Promise.all(spared.map(stream => stream.writeAfter(performance.now())))
    await heal()
  }

  async #saveSnapshot(): Promise<void> {
    const file = join(this.snapshotDir, `${this.#snapshots.length}.db`)
    await saveSnapshot(this.cluster, file)
    this.#snapshots.push(file)
  }

  async #restore(restore: Restore, stale: readonly ClusterNode[], heal: () => void): Promise<void> {
    if (restore.snapshot === 'after-faults') await this.#saveSnapshot()
    const { cluster, options } = this
    const random = this.#fork()
    const file = restore.snapshot === 'any' ? random.pick(this.#snapshots) : this.#snapshots.at(-1)!
    await restoreEtcd(restore, {
      cluster,
      file,
      stale,
      heal,
      ...this.#waits(random),
      count: this.#count,
      log: options.log,
    })
  }

  async #startMove(): Promise<Move> {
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
    const switched = (): Promise<true> => until('the slot has moved', async () => (await owner()) === to)
    await rebalance('--no-wait')
    return {
      served: async () => {
        await switched()
        await Promise.all(this.streams.slice(ids.length).map(stream => stream.writeAfter(performance.now())))
      },
      isHitBy: async faults => (await owner()) === from && [from, to].some(id => faults[ids.indexOf(id)] !== 'none'),
      finish: async again => {
        if (again) await rebalance()
        await switched()
        await rebalance()
        this.moves++
      },
    }
  }
}

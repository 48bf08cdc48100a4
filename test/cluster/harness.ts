// A cluster on loopback, for tests and benchmarks. It is killed and removed at teardown.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { hashSlot } from 'millrace-shared/hash-slot'
import type { Mutable } from 'millrace-shared/mutable'
import { millraceCommand } from '../../bench/harness/programs.js'
import { UsageError } from '../../src/base/errors.js'
import { clusterTool } from '../../src/cli/cluster/cluster-tool.js'
import { ETCD_READY, etcdArguments, findOnPath, NODE_READY } from '../../src/cli/cluster/local-process.js'
import type { ShardRecord } from '../../src/cluster/records.js'
import { ClusterStore } from '../../src/cluster/store.js'
import type { Topology } from '../../src/cluster/topology.js'
import { RespClient } from '../support/resp-client.js'
import { sized } from '../support/seeded.js'
import type { SmallDisk } from '../support/small-disk.js'
import { removeDir, tempDir } from '../support/temp-dir.js'
import type { Teardown } from '../support/temp-dir.js'
import { WatchedProcess } from '../support/watched-process.js'
import { NodeClient } from './client.js'
import type { Argument } from './client.js'
import type { EmbeddedServer } from './embedded-server.js'
import { reservePort } from '../support/ports.js'
import { Network } from './network.js'
import { until } from '../support/until.js'

export const needsEtcd = { skip: findOnPath('etcd') === undefined && 'etcd is not installed' }

/** With more threads, Go's scheduler spins at every request. */
const ETCD = ['env', 'GOMAXPROCS=1', 'GOGC=400', 'etcd']

/** Errors that say that the command did not run, and may succeed later or elsewhere. */
export const REFUSED = /^(MOVED|CLUSTERDOWN|TRYAGAIN|NOREPLICAS|LOADING|MASTERDOWN) /

export { until }

/** Runs `use` outside tap, and then the teardowns in reverse order. */
export async function withTeardown<T>(use: (t: Teardown) => Promise<T>): Promise<T> {
  const steps: (() => unknown)[] = []
  try {
    return await use({ teardown: step => void steps.unshift(step) })
  } finally {
    for (const step of steps) await step()
  }
}

/** `millrace cluster ARGS`, in this process. */
export async function runCli(args: readonly string[]): Promise<{ status: number; out: string; err: string }> {
  const result = { status: 1, out: '', err: '' }
  try {
    result.status = await clusterTool(args, { out: text => (result.out += text), err: text => (result.err += text) })
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    result.err += error.message
  }
  return result
}

export interface EtcdMember extends WatchedProcess {
  readonly port: number
  readonly dir: string
  /** The party of its links to the other members. */
  readonly peer: { readonly port: number }
}

export interface Etcd {
  /** Separated by commas. */
  readonly urls: string
  readonly members: readonly EtcdMember[]
}

interface EtcdOptions {
  readonly members?: number
  readonly scheme?: string
  readonly args?: readonly string[]
  /** Carries the links between the members. */
  readonly network?: Network
}

/** The ports to advertise. All members dial the same one, and name their own in every Raft request. */
async function proxyPeers(network: Network, ports: readonly number[]): Promise<number[]> {
  const sender = (bytes: Buffer): number | undefined =>
    ports[proxies.indexOf(Number(/^X-PeerURLs: \S+:(\d+)/im.exec(bytes.toString('latin1'))?.[1]))]
  const proxies: number[] = await Promise.all(ports.map(port => network.proxy(sender, port)))
  return proxies
}

export async function startEtcd(t: Teardown, { members = 1, scheme = 'http', args = [], network }: EtcdOptions = {}) {
  const dir = tempDir(t, 'millrace-etcd')
  const ports = await Promise.all(Array.from({ length: members }, () => reservePort(2)))
  const peerPorts = ports.map(port => port + 1)
  const advertised = network === undefined ? peerPorts : await proxyPeers(network, peerPorts)
  const peerUrls = advertised.map(port => `http://127.0.0.1:${port}`)
  const urls = ports.map(port => `${scheme}://127.0.0.1:${port}`)
  // A lone member would otherwise wait up to a second to elect itself.
  const quick = members === 1 ? ['--heartbeat-interval=50', '--election-timeout=250'] : ['--pre-vote']
  // Killing a process loses no unsynced data, and a busy disk would stall etcd.
  const flags = [...quick, '--unsafe-no-fsync', ...args]
  const processes = ports.map((port, i) => {
    const place = { port, dir: join(dir, String(i)), peer: { port: peerPorts[i] } }
    const own = [
      ...etcdArguments(place.dir, urls[i], peerUrls[i]).filter(
        flag => !/^--(name|listen-peer-urls|initial-cluster)=/.test(flag),
      ),
      `--name=member${i}`,
      `--listen-peer-urls=http://127.0.0.1:${peerPorts[i]}`,
      `--initial-cluster=${peerUrls.map((url, n) => `member${n}=${url}`).join(',')}`,
    ]
    const member = Object.assign(new WatchedProcess(`etcd${i}`, [...ETCD, ...own, ...flags], ETCD_READY), place)
    t.teardown(() => member.kill())
    return member
  })
  await Promise.all(processes.map(member => member.start()))
  return { urls: urls.join(','), members: processes } satisfies Etcd
}

/** Keeps its port and directory across kill() and start(). Clients reach it directly, whatever the partitions. */
export class ClusterNode extends WatchedProcess {
  readonly address: string
  /** Its data directory, as this process names it. */
  readonly dir: string
  readonly #client: NodeClient

  constructor(
    name: string,
    readonly port: number,
    dir: string,
    args: readonly string[],
    nodeOptions: readonly string[] = [],
    /** Holds the data instead of `dir`. */
    readonly disk?: SmallDisk,
    command = millraceCommand(),
  ) {
    const program = [...(disk?.through ?? []), process.execPath, ...nodeOptions, ...command]
    const place = ['--bind', '127.0.0.1', '--port', String(port), '--dir', disk ? join(disk.inside, name) : dir]
    super(name, [...program, ...place, ...args], NODE_READY)
    this.dir = disk ? join(disk.outside, name) : dir
    this.address = `127.0.0.1:${port}`
    this.#client = new NodeClient(port)
  }

  /** On one shared connection. Rejects with an error reply. */
  call<T = unknown>(...args: Argument[]): Promise<T> {
    return this.#client.call<T>(...args)
  }

  /** The fields of INFO and CLUSTER INFO. */
  async info(): Promise<Record<string, string>> {
    const text = (await Promise.all([this.call('INFO'), this.call('CLUSTER', 'INFO')])).join('\n')
    return Object.fromEntries(Array.from(text.matchAll(/^(\w+):(.*)/gm), ([, name, value]) => [name, value]))
  }

  connect(): Promise<RespClient> {
    return RespClient.connect(this.port)
  }

  override async kill(signal?: NodeJS.Signals): Promise<void> {
    await super.kill(signal)
    this.#client.close()
  }

  /** Kills it and deletes its data. */
  async wipe(): Promise<void> {
    await this.kill()
    removeDir(this.dir)
  }

  /** Kills it, and makes its next start look like the first after a reboot. Its files keep their contents. */
  async cutPower(): Promise<void> {
    await this.kill()
    const path = join(this.dir, 'cluster.json')
    writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), bootId: 'an earlier boot' }))
  }
}

/** A node inside this process. It cannot be paused. */
class EmbeddedNode extends ClusterNode {
  #server: Promise<EmbeddedServer> | undefined
  #running: EmbeddedServer | undefined

  override async start(): Promise<void> {
    this.#server ??= this.#start()
    await this.#server
  }

  async #start(): Promise<EmbeddedServer> {
    // Benchmarks use this harness too, and need no server in their process.
    const { startEmbedded } = await import('./embedded-server.js')
    await this.closed
    const args = this.command.slice(this.command.indexOf('--bind'))
    return (this.#running = await startEmbedded(args, line => (this.log += line)))
  }

  override async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    // A fault at a chosen point needs a running server to end before this call returns.
    const server = this.#running ?? (await this.#server?.catch(() => undefined))
    this.#server = this.#running = undefined
    if (server !== undefined)
      (this as Mutable<EmbeddedNode>).closed = signal === 'SIGKILL' ? server.crash() : server.stop()
    await super.kill(signal)
  }

  override pause(): void {
    throw new Error(`${this.name} needs a process of its own to be paused`)
  }
}

/** For cases that do not test the process. At full size, it is a process all the same. */
export const LightNode = sized<typeof ClusterNode>(EmbeddedNode, ClusterNode)

export interface ClusterOptions {
  /** Default 1. */
  readonly shards?: number
  readonly replicas?: number
  readonly spares?: number
  readonly etcdMembers?: number
  readonly etcdArgs?: string[]
  /** Directives for every node. */
  readonly args?: readonly string[]
  /** All nodes, or those with these numbers, are LightNodes. The spares are counted after the others. */
  readonly light?: true | readonly number[]
  /** Options of Node.js for every node. */
  readonly nodeOptions?: readonly string[]
  /** The dist/millrace.js of another release, which the nodes run until upgrade(). */
  readonly release?: string
  /** One for each node. */
  readonly disks?: readonly SmallDisk[]
  /** Routes the links among nodes, spares and etcd's members through `network`. */
  readonly proxied?: boolean
  /** False leaves out `cluster create`. */
  readonly create?: boolean
}

export class TestCluster {
  /** At first, node i is in the shard with slot range i % shards, and the first ones are the primaries. */
  readonly nodes: ClusterNode[] = []
  readonly spares: ClusterNode[] = []
  store: ClusterStore
  readonly #t: Teardown
  readonly #dir: string
  #added = 0

  constructor(
    t: Teardown,
    readonly etcd: Etcd,
    readonly options: ClusterOptions,
    /** Its parties are the nodes, `etcd.members` and their `peer`s. */
    readonly network: Network,
  ) {
    this.#t = t
    this.#dir = tempDir(t, 'millrace-cluster')
    this.store = new ClusterStore({ urls: etcd.urls })
    t.teardown(() => this.store.close())
  }

  /** A store trusts no etcd that has gone back. */
  reopenStore(): void {
    this.store.close()
    this.store = new ClusterStore({ urls: this.etcd.urls })
  }

  /** Starts one more spare, without proxies. */
  async addNode(args: readonly string[] = [], port?: number): Promise<ClusterNode> {
    const { nodeOptions, disks, release, light } = this.options
    const Node = light === true || light?.includes(this.#added) ? LightNode : ClusterNode
    const disk = disks?.[this.#added]
    const name = `node${this.#added++}`
    const all = ['--cluster-enabled', 'yes', '--cluster-etcd', this.etcd.urls, ...(this.options.args ?? []), ...args]
    const node = new Node(
      name,
      port ?? (await reservePort()),
      join(this.#dir, name),
      all,
      nodeOptions,
      disk,
      release === undefined ? undefined : [release],
    )
    this.spares.push(node)
    this.#t.teardown(() => node.kill())
    await node.start()
    return node
  }

  /** Starts this build in place of a node that has stopped. */
  async upgrade(old: ClusterNode): Promise<void> {
    const args = ['--cluster-enabled', 'yes', '--cluster-etcd', this.etcd.urls, ...(this.options.args ?? [])]
    const node = (this.nodes[this.nodes.indexOf(old)] = new ClusterNode(old.name, old.port, old.dir, args))
    this.#t.teardown(() => node.kill())
    await node.start()
  }

  cli(subcommand: string, ...args: string[]): ReturnType<typeof runCli> {
    return runCli([subcommand, '--etcd', this.etcd.urls, ...args])
  }

  topology(): Promise<Topology> {
    return until('etcd answers', () => this.store.refresh())
  }

  /** The primary is first. */
  nodesOf({ primary, nodes }: ShardRecord): ClusterNode[] {
    const ports = [...new Set([primary, ...nodes])].map(id => this.store.topology.nodes.get(id)?.port)
    return ports.map(port => [...this.nodes, ...this.spares].find(node => node.port === port)!)
  }

  async shardOf(key: string): Promise<ShardRecord> {
    return (await this.topology()).shardOfSlot(hashSlot(key))!
  }

  async primaryOf(key: string): Promise<ClusterNode> {
    return this.nodesOf(await this.shardOf(key))[0]
  }

  async replicasOf(key: string): Promise<ClusterNode[]> {
    return this.nodesOf(await this.shardOf(key)).slice(1)
  }

  /** Sends a command to the primary of `key`. Repeats it while it is refused, but not after an unknown outcome. */
  async call<T = unknown>(key: string, ...args: Argument[]): Promise<T> {
    const { reply } = await until(`${args[0]} is served`, async () => {
      const primary = await this.primaryOf(key)
      await primary.call('PING')
      const sent = primary.call<T>(...args)
      await sent.catch((error: Error) => REFUSED.test(error.message) && Promise.reject(error))
      return { reply: sent }
    })
    return reply
  }

  /** Until all nodes of all shards are in sync and every primary accepts writes. */
  async healthy({ leases = true } = {}): Promise<void> {
    await until('the cluster is healthy', async () => {
      const topology = await this.store.refresh()
      for (const shard of topology.shards.values()) {
        const unknown = shard.nodes.find(id => !topology.nodes.has(id))
        if (unknown !== undefined) throw new Error(`node ${unknown} is in a shard, but has no record`)
        if (!shard.nodes.every(id => topology.isInSync(id) && (!leases || topology.isOnline(id)))) {
          throw new Error(`not all of ${this.nodesOf(shard).map(({ name }) => name)} are online and in sync`)
        }
      }
      for (const shard of topology.shards.values()) {
        const [primary, ...replicas] = this.nodesOf(shard)
        const info = await primary.call<string>('CLUSTER', 'INFO')
        if (!info.includes('cluster_writable:1')) throw new Error(`${primary.name} accepts no writes`)
        for (const replica of replicas) {
          const link = await replica.call<string>('INFO', 'replication')
          if (!link.includes('master_link_status:up')) throw new Error(`the link of ${replica.name} is down`)
        }
      }
      return true
    })
  }
}

async function proxyDirectives({ network, etcd }: TestCluster, ports: number[], index: number): Promise<string[]> {
  const via = async (port: number): Promise<string> => `127.0.0.1:${await network.proxy(ports[index], port)}`
  const members = etcd.members.map((_, i, all) => all[(i + index) % all.length])
  const urls = await Promise.all(members.map(async ({ port }) => `http://${await via(port)}`))
  const links = await Promise.all(ports.map(async port => `127.0.0.1:${port}=${await via(port)}`))
  return ['--cluster-etcd', urls.join(','), '--cluster-test-link-map', links.join(',')]
}

export async function startCluster(t: Teardown, options: ClusterOptions = {}): Promise<TestCluster> {
  const { shards = 1, replicas = 0, spares = 0, etcdMembers, proxied = false, create = true } = options
  const network = new Network()
  t.teardown(() => network.close())
  const etcd = await startEtcd(t, { members: etcdMembers, args: options.etcdArgs, ...(proxied && { network }) })
  const cluster = new TestCluster(t, etcd, options, network)
  const count = shards * (replicas + 1)
  const ports = await Promise.all(Array.from({ length: count + spares }, () => reservePort()))
  const args = await Promise.all(ports.map(async (_, i) => (proxied ? proxyDirectives(cluster, ports, i) : [])))
  await Promise.all(ports.map((port, i) => cluster.addNode(args[i], port)))
  cluster.nodes.push(...cluster.spares.splice(0, count))
  if (!create) return cluster
  const addresses = cluster.nodes.map(({ address }) => address)
  const { status, err } = await cluster.cli('create', '--replicas', String(replicas), ...addresses)
  if (status !== 0) throw new Error([err, ...cluster.nodes.map(({ log }) => log)].join('\n'))
  return cluster
}

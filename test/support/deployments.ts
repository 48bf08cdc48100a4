// The servers and the client configurations on which the libraries' contract suites run, all on 127.0.0.1.
// SDK_DEPLOYMENTS chooses the servers: `all`, or names with commas. The default is millrace,redis,redis8.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { Redis as Redis5 } from 'ioredis5'
import type { Test } from 'tap'
import type { ClientOptions } from '../../client/src/common/redis-client.js'
import { reservePort } from './ports.js'
import { findRedisServer, startRedisServer } from './redis-server.js'
import { startServer } from './start-server.js'
import { until } from './until.js'

const NAMES = ['millrace', 'millrace-cluster', 'redis', 'redis8', 'valkey', 'cluster', 'sentinel'] as const
export type DeploymentName = (typeof NAMES)[number]

export type ClientVariant = ClientOptions & { readonly ioredis?: 5 | 6 }

export interface Deployment {
  readonly name: DeploymentName
  /** Of the primaries: three for a cluster, otherwise one. */
  readonly ports: readonly number[]
  /** A new client, which `stop` disconnects. A Cluster is typed as Redis too: they share their command methods. */
  client(variant?: ClientVariant): Redis
  /** As `client`, once it is connected. */
  connect(variant?: ClientVariant): Promise<Redis>
  /** Runs a command such as ACL SETUSER or SCRIPT FLUSH on every primary. */
  onEveryNode(command: string, ...args: (string | number)[]): Promise<unknown[]>
  stop(): Promise<void>
}

const COMBINED = { keyPrefix: 'all:', enableAutoPipelining: true, enableOfflineQueue: false, stringNumbers: true }

export const CLIENT_VARIANTS: readonly ClientVariant[] = [
  { keyPrefix: 'app:' },
  { replyMapping: 'resp3' },
  { protocol: 2 },
  { enableOfflineQueue: false },
  { enableAutoPipelining: true },
  { stringNumbers: true },
  { ...COMBINED, replyMapping: 'resp3', commandTimeout: 60_000 },
  { ioredis: 5 },
  { ioredis: 5, ...COMBINED, commandTimeout: 60_000 },
]

const host = '127.0.0.1'
const SLOTS = 16384
const BINARY_VARIABLES: Partial<Record<DeploymentName, string>> = { redis8: 'REDIS8_SERVER', valkey: 'VALKEY_SERVER' }

interface Server {
  readonly port: number
  stop(): Promise<unknown>
}

/** One subtest for each chosen deployment, with servers of its own; skipped where the binary is missing. */
export async function onEachDeployment(
  t: Test,
  title: string,
  run: (t: Test, deployment: Deployment) => Promise<unknown>,
): Promise<void> {
  const chosen = process.env.SDK_DEPLOYMENTS ?? 'millrace,redis,redis8'
  for (const name of chosen === 'all' ? NAMES : (chosen.split(',') as DeploymentName[])) {
    if (!NAMES.includes(name)) throw new Error(`SDK_DEPLOYMENTS: '${name}' is not one of ${NAMES.join(', ')}`)
    const skip =
      !name.startsWith('millrace') && !binaryOf(name) && `${BINARY_VARIABLES[name] ?? 'REDIS_SERVER'} is not set`
    await t.test(`${title} on ${name}`, { skip }, async t => {
      const deployment = await startDeployment(name)
      t.teardown(() => deployment.stop())
      await run(t, deployment)
    })
  }
}

export async function startDeployment(name: DeploymentName): Promise<Deployment> {
  const servers = await startServers(name)
  const ports = (name === 'sentinel' ? servers.slice(0, 1) : servers).map(({ port }) => port)
  const clients: Redis[] = []
  const client = (variant: ClientVariant = {}): Redis => {
    const made = newClient(name, servers, variant).on('error', () => undefined)
    clients.push(made)
    return made
  }
  return {
    name,
    ports,
    client,
    async connect(variant) {
      const made = client(variant)
      await new Promise(resolve => made.once('ready', resolve))
      return made
    },
    onEveryNode: (command, ...args) => Promise.all(ports.map(port => request(port, command, ...args))),
    async stop() {
      for (const made of clients) made.disconnect()
      await Promise.all(servers.map(server => server.stop()))
    },
  }
}

function newClient(name: DeploymentName, servers: readonly Server[], { ioredis, ...variant }: ClientVariant): Redis {
  const Client = (ioredis === 5 ? Redis5 : Redis) as typeof Redis
  const nodes = servers.map(({ port }) => ({ host, port }))
  const options: object = variant
  if (name === 'sentinel') return new Client({ ...options, sentinels: [nodes[1]], name: 'primary' })
  if (!name.endsWith('cluster')) return new Client({ ...options, ...nodes[0] })
  const { keyPrefix, enableAutoPipelining, enableOfflineQueue, ...rest } = variant
  const clusterOptions = { keyPrefix, enableAutoPipelining, enableOfflineQueue, slotsRefreshTimeout: 30_000 }
  return new Client.Cluster(nodes, { ...clusterOptions, redisOptions: rest as object }) as unknown as Redis
}

function binaryOf(name: DeploymentName): string | undefined {
  const variable = BINARY_VARIABLES[name]
  if (variable !== undefined) return process.env[variable]
  return (name !== 'redis' && process.env.REDIS8_SERVER) || findRedisServer()
}

/** The mailbox commands need it for `AHEAD`. */
const MOVABLE_CLOCK = ['--enable-debug-command', 'yes']

async function startServers(name: DeploymentName): Promise<Server[]> {
  if (name === 'millrace') return [await startServer({ args: MOVABLE_CLOCK })]
  if (name === 'millrace-cluster') return startMillraceCluster()
  const binary = binaryOf(name)
  if (!binary) throw new Error(`no server binary for the deployment '${name}'`)
  if (name === 'cluster') return startCluster(binary)
  const server = await startRedisServer([], binary)
  return name === 'sentinel' ? [server, await startSentinel(binary, server.port, server.folder)] : [server]
}

async function startMillraceCluster(): Promise<Server[]> {
  const harness = await import('../cluster/harness.js')
  const steps: (() => unknown)[] = []
  const { nodes } = await harness.startCluster(
    { teardown: step => void steps.unshift(step) },
    { shards: 3, args: MOVABLE_CLOCK },
  )
  const stop = async (): Promise<void> => {
    for (const step of steps.splice(0)) await step()
  }
  return nodes.map(({ port }) => ({ port, stop }))
}

async function startCluster(binary: string): Promise<Server[]> {
  const nodes: Server[] = []
  for (let i = 0; i < 3; i++) {
    const busPort = await reservePort()
    const flags = ['--cluster-enabled', 'yes', '--cluster-port', String(busPort), '--cluster-announce-ip', host]
    const node = await startRedisServer(flags, binary)
    const [first, end] = [i, i + 1].map(third => Math.floor((third * SLOTS) / 3))
    await request(node.port, 'CLUSTER', 'ADDSLOTSRANGE', first, end - 1)
    for (const { port } of nodes) await request(port, 'CLUSTER', 'MEET', host, node.port, busPort)
    nodes.push(node)
  }
  for (const { port } of nodes) await untilReply(port, /cluster_state:ok/, 'CLUSTER', 'INFO')
  return nodes
}

export async function startSentinel(binary: string, primaryPort: number, folder: string): Promise<Server> {
  const port = await reservePort()
  const file = join(folder, 'sentinel.conf')
  writeFileSync(file, `bind ${host}\nport ${port}\nsentinel monitor primary ${host} ${primaryPort} 1\n`)
  const child = spawn(binary, [file, '--sentinel'], { stdio: 'ignore', cwd: folder })
  const exited = once(child, 'exit')
  const kill = (): void => void child.kill('SIGKILL')
  process.once('exit', kill)
  await untilReply(port, /PONG/, 'PING')
  return {
    port,
    stop() {
      process.removeListener('exit', kill)
      kill()
      return exited
    },
  }
}

async function untilReply(port: number, expected: RegExp, command: string, ...args: string[]): Promise<void> {
  await until(`port ${port} answers ${command} with ${expected}`, async () =>
    expected.test(String(await request(port, command, ...args))),
  )
}

async function request(port: number, command: string, ...args: (string | number)[]): Promise<unknown> {
  const client = new Redis({ host, port, retryStrategy: null, disconnectTimeout: 0 }).on('error', () => undefined)
  try {
    return await client.call(command, ...args)
  } finally {
    client.disconnect()
  }
}

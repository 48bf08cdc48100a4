// Presents one real server as a single node, as a pair under Sentinel, or as a cluster of two shards. The primary and
// its replica share that server, which models a failover that loses no write.

import net from 'node:net'
import { Cluster, Redis } from 'ioredis'
import { hashSlot } from 'millrace-shared/hash-slot'
import type { MillraceServer } from '../../../src/server/server.js'
import type { Seeded } from '../../support/seeded.js'
import { Link } from './link.js'
import type { Front } from './link.js'

export type Topology = 'single' | 'sentinel' | 'cluster'

const HOST = '127.0.0.1'
/** No socket is opened on these ports. No fault touches ADMIN. */
export const Port = { FIRST: 1, SECOND: 2, OTHER_SHARD: 3, SENTINEL: 4, OTHER_SENTINEL: 5, ADMIN: 6 }
const OTHER_SLOTS_FROM = 8192
const KEYLESS = /^(HELLO|INFO|CLIENT|QUIT|PING|MULTI|EXEC|XPREFIX\w+|XREADPREFIX)$/

export function isOnFirstShard(key: string): boolean {
  return hashSlot(key) < OTHER_SLOTS_FROM
}

function resp(value): string {
  if (Array.isArray(value)) return `*${value.length}\r\n${value.map(resp).join('')}`
  return typeof value === 'number' ? `:${value}\r\n` : `$${value.length}\r\n${value}\r\n`
}

export class Deployment implements Front {
  primary = Port.FIRST
  /** No node can be reached while the server restarts. */
  isRestarting = false
  /** Leaves the slots that this key does not need out of the slot map, which ioredis is slow to store. */
  onlyKey: string | undefined
  /** May start a fault, or refuse the command with an error. */
  beforeCommand: (link: Link, command: string[]) => string | void = () => undefined
  executed: Front['executed'] = () => undefined
  #links: Link[] = []
  readonly #subscribers: Link[] = []
  readonly #states = new Map<number, 'up' | 'down' | 'frozen'>()

  constructor(
    public server: MillraceServer,
    readonly topology: Topology,
    readonly random: Seeded,
  ) {
    net.createConnection = ({ port }) => this.#links[this.#links.push(new Link(this, Number(port))) - 1]
  }

  get replica(): number {
    return Port.FIRST + Port.SECOND - this.primary
  }

  linksTo(port: number): Link[] {
    this.#links = this.#links.filter(link => link.isOpen || !link.destroyed)
    return this.#links.filter(link => link.port === port)
  }

  /** A client with one seed, unless it is made while faults may strike that seed. */
  client(options: object, clusterOptions: object, meetsFaults = false): Redis | Cluster {
    const seed = { host: HOST, port: this.primary }
    const client =
      this.topology === 'cluster'
        ? new Cluster(meetsFaults ? [seed, { host: HOST, port: this.replica }] : [seed], {
            redisOptions: options,
            ...clusterOptions,
          })
        : new Redis({ ...this.target(meetsFaults), ...options })
    return client.on('error', () => undefined)
  }

  /** After an outage of all nodes, an application's client has only its seeds, of which the first may stay down. */
  addSeed(cluster: Cluster): void {
    cluster.startupNodes.push({ host: HOST, port: this.replica })
  }

  /** The options that lead ioredis to a single node, or to the sentinels. */
  target(meetsFaults: boolean): object {
    const sentinels = [Port.SENTINEL, ...(meetsFaults ? [Port.OTHER_SENTINEL] : [])].map(port => ({ host: HOST, port }))
    return this.topology === 'single' ? { host: HOST, port: this.primary } : { name: 'm', sentinels }
  }

  admin(): Redis {
    return new Redis({ host: HOST, port: Port.ADMIN, protocol: 2 })
  }

  latencyMs(): number {
    return this.random.pick([0.1, 0.1, 0.5, 3, 20])
  }

  stateOf(port: number) {
    return this.isRestarting && port <= Port.OTHER_SHARD ? 'down' : (this.#states.get(port) ?? 'up')
  }

  setState(port: number, state: 'up' | 'down' | 'frozen'): void {
    this.#states.set(port, state)
    for (const link of this.linksTo(port)) {
      if (state === 'down') link.reset()
      else link.proceed()
    }
  }

  promoteReplica(): void {
    this.primary = this.replica
    for (const link of this.#subscribers) link.send(resp(['message', '+switch-master', 'm']))
  }

  intercept(link: Link, command: string[]) {
    const [name, first = '', second] = command
    const answer = value => ({ text: resp(value) })
    if (link.port === Port.ADMIN) return undefined
    if (name === 'CLIENT' && first.toLowerCase() === 'setname') link.name = second
    if (/^(CLIENT|READONLY|READWRITE)$/.test(name)) return answer('OK')
    const role = link.port === this.replica ? 'slave' : 'master'
    if (name === 'INFO') return answer(`millrace_version:1.5.0\r\nrole:${role}\r\nloading:0\r\n`)
    if (name === 'HELLO' && link.port >= Port.SENTINEL) return { text: '%1\r\n+proto\r\n:3\r\n' }
    if (name === 'SENTINEL')
      return answer(
        first === 'sentinels' ? [['ip', HOST, 'port', String(Port.OTHER_SENTINEL)]] : [HOST, String(this.primary)],
      )
    if (name === 'SUBSCRIBE') return (this.#subscribers.push(link), answer(['subscribe', first, 1]))
    if (name === 'CLUSTER') return answer(first === 'SLOTS' ? this.#slots() : 'cluster_state:ok\r\n')
    if (name === 'XREADPREFIX' && link.port === Port.OTHER_SHARD) return { text: '*-1\r\n', afterMs: 1000 }
    const error = this.#redirection(link, command) ?? this.beforeCommand(link, command)
    return error ? { text: `-${error}\r\n` } : undefined
  }

  #slots() {
    const slot = this.onlyKey === undefined ? undefined : hashSlot(this.onlyKey)
    return [
      [slot ?? 0, slot ?? OTHER_SLOTS_FROM - 1, [HOST, this.primary], [HOST, this.replica]],
      [OTHER_SLOTS_FROM, slot === undefined ? 16383 : OTHER_SLOTS_FROM, [HOST, Port.OTHER_SHARD]],
    ]
  }

  #redirection({ port }: Link, command: string[]): string | undefined {
    if (this.topology !== 'cluster' || KEYLESS.test(command[0])) {
      return port === this.replica && command[0] !== 'HELLO' ? 'READONLY This is a replica.' : undefined
    }
    const key =
      command.find(word => /^\{\w+\}/.test(word)) ??
      command.at({ XREADGROUP: -2, XMACK: 2, XMNACK: 3 }[command[0]] ?? 1)!
    const owner = isOnFirstShard(key) ? this.primary : Port.OTHER_SHARD
    return port === owner ? undefined : `MOVED ${hashSlot(key)} ${HOST}:${owner}`
  }
}

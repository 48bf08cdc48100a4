// What the subcommands of `millrace cluster` share: their options, the records in etcd, and connections to nodes.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { systemClock } from 'millrace-shared/clock'
import { UsageError } from '../../base/errors.js'
import { printable } from '../../base/printable.js'
import type { ToolOutput, ToolRun } from '../../base/tool.js'
import { EtcdError } from '../../cluster/etcd/gateway.js'
import type { NodeAccount } from '../../cluster/evidence/account.js'
import { objectionsIn, RECOVER_ADVICE } from '../../cluster/evidence/guard.js'
import { DEFAULT_CLUSTER_NAME } from '../../cluster/records.js'
import type { NodeRecord } from '../../cluster/records.js'
import { ClusterStore } from '../../cluster/store.js'
import type { Change } from '../../cluster/store.js'
import type { Topology } from '../../cluster/topology.js'
import { formatAddress } from '../../net/bind-address.js'
import { tool } from '../admin/tool-arguments.js'
import type { Flags, Syntax } from '../admin/tool-arguments.js'
import { connectTool, serverTarget, TLS_OPTIONS, wholeNumber } from '../admin/tool-connection.js'
import type { ServerTarget } from '../admin/tool-connection.js'

export const UNREGISTERED = 'has not registered in this etcd; check its cluster-etcd, cluster-name and log'

const POLL_MS = 100
const REQUEST_TIMEOUT_MS = 10_000
const DEFAULT_TIMEOUT = '60'
const TIMEOUT_SECONDS_MAX = 1_000_000

const ADMIN_OPTIONS = {
  '--etcd <urls>': { help: 'etcd URLs, separated by commas', env: 'MILLRACE_ETCD', required: true },
  '--etcd-user <name>': 'etcd user',
  '--etcd-pass <password>': { help: 'etcd password', env: 'MILLRACE_ETCD_PASS' },
  '--etcd-cacert <file>': "CA that signed etcd's certificate",
  '--etcd-cert <file>': 'client certificate for etcd',
  '--etcd-cert-key <file>': 'private key of that certificate',
  '--name <name>': { help: "the nodes' cluster-name", default: DEFAULT_CLUSTER_NAME },
  '--timeout <seconds>': { help: 'how long to wait for nodes to act on a change', default: DEFAULT_TIMEOUT },
  '--user <name>': 'user on the nodes',
  '--pass <password>': { help: 'password on the nodes', env: 'MILLRACE_PASS' },
  '--tls': 'connect to the nodes with TLS',
  ...TLS_OPTIONS,
}

type AdminFlags = Partial<Flags<typeof ADMIN_OPTIONS>> & { readonly etcd: string }

type Act<Table extends Syntax> = (
  admin: ClusterAdmin,
  args: string[],
  flags: Flags<Table>,
) => Promise<number | undefined>

export interface Subcommand {
  readonly name: string
  readonly summary: string
  readonly run: ToolRun
}

/** As tool(), with the options that all subcommands have. A failure is reported in one line. */
export function subcommand<Table extends Syntax>(name: string, syntax: Table): { action(act: Act<Table>): Subcommand } {
  const action = (act: Act<Table>): Subcommand => {
    const whole: Syntax & typeof ADMIN_OPTIONS = { ...syntax, ...ADMIN_OPTIONS }
    const run = tool(`cluster ${name}`, whole).action(async (args, flags, output) => {
      let admin: ClusterAdmin | undefined
      try {
        admin = new ClusterAdmin(flags, output)
        return await act(admin, args, flags as Flags<Table>)
      } catch (error) {
        const { message } = error as Error
        const expected = error instanceof UsageError || error instanceof EtcdError || message === admin?.store.failure
        throw expected ? new UsageError(`cluster ${name}: ${message}`) : error
      } finally {
        admin?.close()
      }
    })
    return { name, summary: syntax.summary, run }
  }
  return { action }
}

function parseAddress(address: string): { host: string; port: string } {
  const [, ipv6, name, port] = /^(?:\[([\w:.%]+)\]|([\w.-]+)):(\d{1,5})$/.exec(address) ?? []
  if (Number(port) > 0 && Number(port) <= 65_535) return { host: ipv6 ?? name, port }
  throw new UsageError(`a node's address is HOST:PORT, not '${address.replace(/^.*@/s, '...@')}'`)
}

/** A change made on top of records that are out of date would hide that they are. */
export function refuseConflict(topology: Topology): void {
  const [objection] = objectionsIn(topology)
  if (objection === undefined) return
  throw new UsageError(printable(`node ${objection.node} says: ${objection.reason}; ${RECOVER_ADVICE}`))
}

/** Methods reject with UsageError or EtcdError. */
export class ClusterAdmin {
  readonly store: ClusterStore
  readonly #timeoutSeconds: number
  readonly #clients = new Map<string, Promise<Redis>>()
  #closed = false

  constructor(
    readonly flags: AdminFlags,
    readonly output: ToolOutput,
  ) {
    this.#timeoutSeconds = wholeNumber('--timeout', flags.timeout ?? DEFAULT_TIMEOUT, TIMEOUT_SECONDS_MAX)
    // Refuses bad TLS options before anything is changed.
    serverTarget(flags)
    this.store = new ClusterStore({
      urls: flags.etcd,
      user: flags.etcdUser,
      password: flags.etcdPass,
      caCertFile: flags.etcdCacert,
      certFile: flags.etcdCert,
      keyFile: flags.etcdCertKey ?? flags.etcdCert,
      name: flags.name,
      timeoutMs: REQUEST_TIMEOUT_MS,
    })
  }

  /** The current records of a cluster that has been created. */
  async topology(): Promise<Topology> {
    const topology = await this.store.refresh()
    if (topology.shards.size > 0) return topology
    const hadOne = [...topology.presence.values()].some(({ conflict }) => conflict !== undefined)
    const advice = hadOne ? `, but its nodes have data; ${RECOVER_ADVICE}` : '. See: millrace cluster create --help'
    throw new UsageError(`etcd holds no cluster named '${this.flags.name}'${advice}`)
  }

  /** As ClusterStore.update(), but the error says when the outcome is unknown. */
  async update(decide: (topology: Topology) => Change | undefined, despiteConflict = false): Promise<Topology> {
    let change: Change | undefined
    try {
      return await this.store.update(topology => {
        if (!despiteConflict) refuseConflict(topology)
        return (change = decide(topology))
      })
    } catch (error) {
      if (change === undefined || !(error instanceof EtcdError)) throw error
      throw new UsageError(`${error.message}. The change may still take effect; see: millrace cluster status`)
    }
  }

  addressOf({ host, port, tlsPort }: NodeRecord): string {
    return formatAddress(host, this.flags.tls === true ? tlsPort || port : port || tlsPort)
  }

  targetOf(address: string): ServerTarget {
    return serverTarget({ ...this.flags, ...parseAddress(address) })
  }

  /** By id or announced address, even if it is down; or by any other address at which it answers. */
  async findNode(name: string): Promise<NodeRecord> {
    const topology = await this.store.refresh()
    const matches = [...topology.nodes.values()].filter(
      ({ id, host, port, tlsPort }) => id === name || [port, tlsPort].some(one => formatAddress(host, one) === name),
    )
    const node = matches.length === 1 ? matches[0] : topology.nodes.get(await this.#idAt(name))
    if (node === undefined) throw new UsageError(`${name} is not a node of this cluster`)
    return node
  }

  /** The nodes at these addresses, which must be distinct, in no shard and, except for `mayHaveData`, empty. */
  async emptySpares(addresses: readonly string[], mayHaveData?: string): Promise<NodeRecord[]> {
    addresses.forEach(parseAddress)
    const nodes: NodeRecord[] = []
    for (const address of addresses) {
      let id = await this.#idAt(address)
      await this.until(async topology => {
        if (topology.nodes.has((id = await this.#idAt(address)))) return undefined
        return `${address} ${UNREGISTERED}`
      })
      const { topology } = this.store
      const twin = nodes.findIndex(node => node.id === id)
      if (twin >= 0) throw new UsageError(`${addresses[twin]} and ${address} are the same node`)
      if (topology.shardOfNode(id) !== undefined) throw new UsageError(`${address} already belongs to a shard`)
      const info = await this.fields(address, ['INFO', 'keyspace', 'memory'])
      const hasData = Object.keys(info).some(name => /^db\d+$/.test(name)) || Number(info.number_of_libraries) > 0
      if (hasData && address !== mayHaveData) {
        throw new UsageError(
          `${address} is not empty; start it with a new data directory. ` +
            `Only the first node of 'create --keep-data' may have data. To bring a cluster back, ${RECOVER_ADVICE}`,
        )
      }
      nodes.push(topology.nodes.get(id)!)
    }
    refuseConflict(this.store.topology)
    for (const address of addresses) await this.forgetEvidence(address)
    return nodes
  }

  async account(address: string): Promise<NodeAccount> {
    return JSON.parse(await this.call<string>(address, ['CLUSTER', 'EVIDENCE']))
  }

  /** Before a node joins another shard than the one that it remembers. */
  async forgetEvidence(address: string): Promise<void> {
    await this.call(address, ['CLUSTER', 'EVIDENCE', 'FORGET'])
  }

  /** Repeats `ask` while the node is starting or registering, for at most --timeout. */
  async answered(address: string, ask: (address: string) => Promise<void>): Promise<void> {
    let failure: Error | undefined
    await this.until(async () => {
      failure = await ask(address).then(
        () => undefined,
        (error: Error) => error,
      )
      const message = failure?.message ?? ''
      return /: (LOADING|TRYAGAIN) /.test(message) || message.endsWith(UNREGISTERED) ? message : undefined
    })
    if (failure !== undefined) throw failure
  }

  async call<T = unknown>(address: string, [name, ...args]: readonly string[]): Promise<T> {
    const connecting = this.#clients.getOrInsertComputed(address, () => connectTool(this.targetOf(address)))
    try {
      const client = await connecting
      client.options.commandTimeout = REQUEST_TIMEOUT_MS
      return (await client.call(name, args)) as T
    } catch (error) {
      this.#disconnect(address)
      throw error instanceof UsageError ? error : new UsageError(`${address}: ${(error as Error).message}`)
    }
  }

  /** The reply to INFO or CLUSTER INFO. */
  async fields(address: string, command: readonly string[]): Promise<Record<string, string | undefined>> {
    const text = await this.call<string>(address, command)
    return Object.fromEntries(Array.from(text.matchAll(/^(\w+):(.*)/gm), ([, name, value]) => [name, value]))
  }

  /** Polls until `obstacle` names none, for at most --timeout. Errors of etcd and nodes count as obstacles. */
  async until(obstacle: (topology: Topology) => Promise<string | undefined> | string | undefined): Promise<void> {
    const startUs = systemClock.monotonicUs()
    for (let nextNotice = 5; ; await sleep(POLL_MS)) {
      let reason: string | undefined
      try {
        reason = await obstacle(await this.store.refresh())
      } catch (error) {
        if (this.#closed || !(error instanceof UsageError || error instanceof EtcdError)) throw error
        reason = error.message
      }
      if (reason === undefined) return
      const seconds = (systemClock.monotonicUs() - startUs) / 1e6
      if (seconds >= this.#timeoutSeconds) throw new UsageError(`gave up after ${this.#timeoutSeconds} s: ${reason}`)
      if (seconds < nextNotice) continue
      this.output.err(`Waiting: ${reason}\n`)
      nextNotice = 2 * seconds
    }
  }

  close(): void {
    this.#closed = true
    this.store.close()
    for (const address of this.#clients.keys()) this.#disconnect(address)
  }

  async #idAt(address: string): Promise<string> {
    if ((await this.fields(address, ['INFO', 'cluster'])).cluster_enabled !== '1') {
      throw new UsageError(`${address} is not in cluster mode; start it with --cluster-enabled yes --cluster-etcd URL`)
    }
    return this.call<string>(address, ['CLUSTER', 'MYID'])
  }

  #disconnect(address: string): void {
    this.#clients.get(address)?.then(
      client => client.disconnect(),
      () => undefined,
    )
    this.#clients.delete(address)
  }
}

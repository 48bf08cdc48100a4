// How a supervisor connects to etcd and to its own shards: with the shards' own logins and certificates.

import { UsageError } from '../../../base/errors.js'
import type { ToolOutput } from '../../../base/tool.js'
import type { NodeRecord } from '../../../cluster/records.js'
import { replicationTlsOptions } from '../../../config/tls-options.js'
import type { ServerTarget } from '../../admin/tool-connection.js'
import { ClusterAdmin } from '../admin.js'
import type { Copy } from '../recovery-shards.js'
import type { HostSettings } from './settings.js'

const PROBES = [
  ['INFO', 'cluster'],
  ['CLUSTER', 'MYID'],
  ['SLOTMOVE', 'STATUS'],
]
const REFUSED = /: (NOAUTH|WRONGPASS|NOPERM|DENIED|ERR unknown command) /
const LOGIN_ADVICE =
  'The supervisor and the shards log in with masteruser and masterauth, or else with requirepass. ' +
  'That user needs &* +ping +info +cluster +slotmove +psync +replconf'

export class HostAdmin extends ClusterAdmin {
  /** By the number of the shard. */
  readonly addresses: readonly string[]
  readonly #settings: HostSettings
  /** The local address of each shard, by node id. An announced address may be unreachable from this machine. */
  readonly #own = new Map<string, string>()

  constructor(settings: HostSettings, output: ToolOutput) {
    const { store, shardValues } = settings
    const utf8 = (text: string): string | undefined => Buffer.from(text, 'latin1').toString() || undefined
    const pass = utf8(shardValues.masterauth)
    const etcdFiles = { etcdCacert: store.caCertFile, etcdCert: store.certFile, etcdCertKey: store.keyFile }
    const etcd = { etcd: store.urls, etcdUser: store.user, etcdPass: store.password, name: store.name, ...etcdFiles }
    super({ ...etcd, user: pass && utf8(shardValues.masteruser), pass }, output)
    this.#settings = settings
    this.addresses = Array.from({ length: settings.shards }, (_, index) => settings.addressOf(index))
  }

  /** Whether the node is a shard of this host. Call copies() first. */
  isOwn(nodeId: string): boolean {
    return this.#own.has(nodeId)
  }

  override addressOf(node: NodeRecord): string {
    return this.#own.get(node.id) ?? super.addressOf(node)
  }

  override targetOf(address: string): ServerTarget {
    const target = super.targetOf(address)
    return { ...target, tls: replicationTlsOptions(this.#settings.shardValues, target.host) }
  }

  /**
   * @param mustConnect whether to throw for a failed connection too, and not only for a refused login
   * @throws UsageError if the configuration keeps the supervisor, and so the other shards, out of this shard
   */
  async checkLogin(address: string, mustConnect: boolean): Promise<void> {
    for (const probe of PROBES) {
      await this.call(address, probe).catch(({ message }: Error) => {
        if (REFUSED.test(message)) throw new UsageError(`${message.replace(/\.$/, '')}. ${LOGIN_ADVICE}`)
        if (mustConnect && message.startsWith('cannot connect')) throw new UsageError(message)
      })
    }
  }

  /** Collects each shard's report of its data. Waits until the shards have registered in etcd. */
  async copies(): Promise<Copy[]> {
    const copies: Copy[] = []
    for (const address of this.addresses) {
      await this.answered(address, async () => void copies.push({ ...(await this.account(address)), address }))
    }
    this.#own.clear()
    for (const { node, address } of copies) this.#own.set(node.id, address)
    return copies
  }
}

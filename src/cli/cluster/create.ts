// `millrace cluster create`: forms shards from empty nodes and assigns all slots, in one etcd transaction.

import { UsageError } from '../../base/errors.js'
import { shardKey, SLOT_COUNT, SLOTS_KEY } from '../../cluster/records.js'
import { newShard } from '../../cluster/shard-changes.js'
import type { Topology } from '../../cluster/topology.js'
import { wholeNumber } from '../admin/tool-connection.js'
import { subcommand } from './admin.js'
import type { ClusterAdmin } from './admin.js'
import { formatStatus, readStatus, untilState } from './status.js'
import type { ClusterStatus } from './status.js'

export const REPLICAS_MAX = 15
/** etcd allows 128 operations in a transaction, and one writes the slots. */
const INITIAL_SHARDS_MAX = 127

export const createCommand = subcommand('create', {
  summary: 'Forms a cluster from empty nodes, and returns once it serves.',
  '<host:port...>': 'nodes started with --cluster-enabled yes and --cluster-etcd',
  '--replicas <n>': { help: 'replicas per shard', default: '2' },
  '--keep-data': 'form one shard around the data of the first node',
  '--wait': 'wait for nodes that have not started yet, for at most --timeout',
  '--if-missing': 'succeed without a change if the cluster exists',
  '--require-serving': 'with --if-missing, fail if that cluster is still down after --timeout',
}).action(async (admin, addresses, { replicas, keepData, wait, ifMissing, requireServing }) => {
  const count = wholeNumber('--replicas', replicas, REPLICAS_MAX)
  const isDone = ({ shards }: Topology): boolean => ifMissing === true && shards.size > 0
  if (wait === true) await untilStarted(admin, addresses, isDone)
  const exists = ifMissing === true && isDone(await admin.store.refresh())
  if (!exists) await createCluster(admin, addresses, count, keepData)
  const status = exists && requireServing === true ? await existingOnceServing(admin) : await readStatus(admin)
  admin.output.out(formatStatus(status))
})

/** etcd's records outlive the data directories, and empty nodes cannot serve the shards that they describe. */
function existingOnceServing(admin: ClusterAdmin): Promise<ClusterStatus> {
  const { name } = admin.flags
  return untilState(admin, ['ok', 'degraded']).catch((error: Error) => {
    if (!(error instanceof UsageError)) throw error
    throw new UsageError(
      `a cluster named '${name}' already exists, but does not serve (${error.message}). If its data was deleted on ` +
        `purpose, stop the nodes, and delete their data directories and the keys under /millrace/${name}/ in etcd`,
    )
  })
}

function untilStarted(
  admin: ClusterAdmin,
  addresses: readonly string[],
  isDone: (topology: Topology) => boolean,
): Promise<void> {
  // A malformed address is refused at once.
  for (const address of addresses) admin.targetOf(address)
  return admin.until(async topology => {
    if (!isDone(topology)) for (const address of addresses) await admin.call(address, ['PING'])
    return undefined
  })
}

export async function createCluster(
  admin: ClusterAdmin,
  addresses: readonly string[],
  replicas: number,
  keepData = false,
): Promise<void> {
  const count = addresses.length / (replicas + 1)
  if (!Number.isInteger(count)) {
    throw new UsageError(`--replicas ${replicas} needs a multiple of ${replicas + 1} nodes, not ${addresses.length}`)
  }
  if (count > INITIAL_SHARDS_MAX) {
    throw new UsageError(`a new cluster has at most ${INITIAL_SHARDS_MAX} shards; add the others afterwards`)
  }
  if (keepData && count > 1) throw new UsageError('--keep-data forms one shard; add the others afterwards')
  const refuseExisting = ({ shards, ranges }: Topology): void => {
    if (shards.size + ranges.length === 0) return
    throw new UsageError(`a cluster named '${admin.flags.name}' already exists. See: millrace cluster add --help`)
  }
  refuseExisting(await admin.store.refresh())
  const nodes = await admin.emptySpares(addresses, keepData ? addresses[0] : undefined)
  for (const address of keepData ? [] : addresses) {
    // A primary that has slots would give its definitions to the whole cluster.
    if (!(await admin.account(address)).prefixes) continue
    throw new UsageError(`${address} has prefix definitions; start it with a new data directory, or use --keep-data`)
  }
  const groups = placeNodes(nodes, count)
  const shards = groups.map(([primary, ...others]) => newShard(primary, others))
  const firstSlot = (index: number): number => Math.round((index * SLOT_COUNT) / count)
  const ranges = shards.map(({ id }, i) => ({ from: firstSlot(i), to: firstSlot(i + 1) - 1, shard: id }))
  await admin.update(topology => {
    refuseExisting(topology)
    return { write: { ...Object.fromEntries(shards.map(one => [shardKey(one.id), one])), [SLOTS_KEY]: { ranges } } }
  })
  await untilServing(admin).catch((error: Error) => {
    throw new UsageError(`${error.message}. The cluster is created, and will serve once that is resolved`)
  })
}

/**
 * Groups nodes into shards, primary first, spreading each shard and the primaries over the hosts. The first node is
 * always a primary.
 */
export function placeNodes<T extends { readonly host: string }>(nodes: readonly T[], shards: number): T[][] {
  const groups = Array.from({ length: shards }, (): T[] => [])
  const byHost = Map.groupBy(nodes, ({ host }) => host)
  for (const [i, node] of [...byHost.values()].flat().entries()) groups[i % shards].push(node)
  const primaries = new Map(byHost.keys().map(host => [host, 0]))
  for (const group of groups) {
    const [{ host }] = group.sort((a, b) => primaries.get(a.host)! - primaries.get(b.host)!)
    primaries.set(host, primaries.get(host)! + 1)
  }
  return groups
}

export async function notInSync(admin: ClusterAdmin, address: string): Promise<string> {
  const cause = (await admin.fields(address, ['INFO', 'replication'])).master_link_last_error
  return `${address} is not in sync${cause ? ` (${cause})` : ''}`
}

/** Until every node is in sync and knows all slots, and every primary accepts writes. */
export function untilServing(admin: ClusterAdmin): Promise<void> {
  return admin.until(async topology => {
    for (const [id, node] of topology.nodes) {
      const shard = topology.shardOfNode(id)
      if (shard === undefined) continue
      const address = admin.addressOf(node)
      if (!topology.isInSync(id)) return notInSync(admin, address)
      const info = await admin.fields(address, ['CLUSTER', 'INFO'])
      if (info.cluster_state !== 'ok') return `${address} reports cluster_state:${info.cluster_state}`
      if (id === shard.primary && info.cluster_writable !== '1') return `${address} does not accept writes`
    }
    return undefined
  })
}

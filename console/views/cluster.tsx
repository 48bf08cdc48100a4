// Shards with their slots, roles and replication lag. Outside cluster mode, the primary and its replicas.

import type { ReactNode } from 'react'
import type { ClusterNode, ClusterShard, ClusterView as Cluster, Health, ServerState } from '../../src/http/api.js'
import { Card, Heading, Stat } from '../components/layout.js'
import { Badge, Empty, Loaded, Notice, Verdict, WriteRefusal } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { capitalize, count, plural } from '../lib/format.js'
import { useGet } from '../lib/query.js'
import { hostShards } from '../lib/session.js'
import { useStore } from '../lib/store.js'

const SLOTS = 16_384
const RANGES_SHOWN = 4

const slotCount = ({ slots }: ClusterShard): number => slots.reduce((sum, [first, last]) => sum + last - first + 1, 0)
const percent = (slots: number): string => `${(100 * slots) / SLOTS}%`

/** In these states a server still answers reads. */
const READING: readonly ServerState[] = ['ready', 'disk-full', 'write-fault']

const stateOf = ({ onHost }: ClusterNode): ServerState => onHost?.state ?? 'ready'
const isOffline = (node: ClusterNode): boolean => node.online === false || stateOf(node) === 'down'
const numbersOf = ({ nodes }: ClusterShard): number[] => nodes.flatMap(({ onHost }) => onHost?.shard ?? [])

/** The banner has its own poll, and the page must never be more hopeful than it. */
function withBanner(cluster: Cluster, banner: readonly Health[]): Cluster {
  const worse = (node: ClusterNode): ClusterNode => {
    const { state = 'ready' } = (node.onHost && banner.at(node.onHost.shard)) ?? {}
    return state === 'ready' ? node : { ...node, onHost: { ...node.onHost!, state } }
  }
  const shards = cluster.shards.map(shard => ({ ...shard, nodes: shard.nodes.map(worse) }))
  const rank = (shard: ClusterShard): number => Math.min(...numbersOf(shard), SLOTS)
  return { ...cluster, shards: shards.sort((a, b) => rank(a) - rank(b)) }
}

function nodeStatus(node: ClusterNode): ReactNode {
  const { online, inSync, role, isUnlinked } = node
  const state = stateOf(node)
  if (isOffline(node)) return <Verdict tone="critical">Offline</Verdict>
  if (state === 'busy') return <Verdict tone="critical">Not answering</Verdict>
  if (state !== 'ready') return <Verdict tone="critical">{capitalize(state.replace('-', ' '))}</Verdict>
  if (isUnlinked) return <Verdict tone="warning">Not connected</Verdict>
  if (inSync === false) return <Verdict tone="warning">Not in sync</Verdict>
  if (inSync && role === 'replica') return <Verdict tone="ok">In sync</Verdict>
  return online ? <Verdict tone="ok">Online</Verdict> : <Verdict tone="neutral">Unknown</Verdict>
}

function clusterStatus({ enabled, ok, writeRefusal, shards }: Cluster): ReactNode {
  const isUnserved = shards.some(({ slots, nodes }) => slots.length > 0 && !READING.includes(stateOf(nodes[0])))
  if ((enabled && !ok) || isUnserved || writeRefusal !== null) return <Verdict tone="critical">Down</Verdict>
  const isTroubled = (node: ClusterNode): boolean =>
    isOffline(node) || stateOf(node) !== 'ready' || node.inSync === false || node.isUnlinked === true
  const isDegraded = shards.some(({ nodes }) => nodes.some(isTroubled))
  return isDegraded ? <Verdict tone="warning">Degraded</Verdict> : <Verdict tone="ok">Serving</Verdict>
}

const COLUMNS: readonly Column<ClusterNode>[] = [
  {
    label: 'Node',
    kind: 'wide',
    cell: node => (
      <>
        <bdi title={node.id}>{node.address}</bdi>{' '}
        {node.self && (
          <Badge tone="neutral">{node.onHost ? `This host, shard ${node.onHost.shard}` : 'This node'}</Badge>
        )}
      </>
    ),
  },
  { label: 'Role', kind: 'text', cell: node => capitalize(node.role) },
  { label: 'Status', kind: 'text', cell: nodeStatus },
  {
    label: 'Replication lag',
    kind: 'number',
    cell: node => count(node.role === 'primary' ? null : node.lag),
  },
]

function Nodes({ nodes }: { nodes: readonly ClusterNode[] }): ReactNode {
  const empty = (
    <Empty title="No nodes">
      Add one with <code>millrace cluster add</code>.
    </Empty>
  )
  return (
    <div className="nodes">
      <Table rows={nodes} columns={COLUMNS} rowKey={node => `${node.id} ${node.address}`} empty={empty} />
    </div>
  )
}

function Shard({ shard }: { shard: ClusterShard }): ReactNode {
  const ranges = shard.slots
    .slice(0, RANGES_SHOWN)
    .map(range => range.join('–'))
    .join(', ')
  const numbers = numbersOf(shard).join(' and ')
  const facts = [
    plural(slotCount(shard), 'slot'),
    shard.slots.length > RANGES_SHOWN ? `${ranges}, …` : ranges,
    shard.epoch !== null && `epoch ${shard.epoch}`,
    numbers && `ID ${shard.id.slice(0, 8)}`,
  ]
  return (
    <Card
      title={`Shard ${numbers || shard.id}`}
      tools={<span className="muted">{facts.filter(Boolean).join(' · ')}</span>}
    >
      <div className="slots" aria-hidden>
        {shard.slots.map(([first, last]) => (
          <i key={first} style={{ left: percent(first), width: percent(last - first + 1) }} />
        ))}
      </div>
      <Nodes nodes={shard.nodes} />
    </Card>
  )
}

function Troubles({ etcdConnected, etcdWritable, conflict, keysOutsideSlots = 0 }: Cluster): ReactNode {
  return (
    <>
      {conflict !== undefined && (
        <Notice tone="warning" title="etcd contradicts what a node has seen">
          {conflict}
        </Notice>
      )}
      {etcdConnected === true && etcdWritable === false && (
        <Notice tone="warning" title="etcd takes no writes">
          No failover is possible. Check its quota and alarms.
        </Notice>
      )}
      {keysOutsideSlots > 0 && (
        <Notice tone="warning" title={`${count(keysOutsideSlots)} keys are outside this shard's slots`}>
          No client can reach them. Run <code>millrace cluster recover</code>.
        </Notice>
      )}
      {etcdConnected === false && conflict === undefined && (
        <Notice tone="warning" title="This node cannot reach etcd">
          Healthy shards keep serving, but failover needs etcd, and this view may be out of date.
        </Notice>
      )}
    </>
  )
}

function Topology(cluster: Cluster): ReactNode {
  const { enabled, shards } = cluster
  const nodes = shards.flatMap(shard => shard.nodes)
  if (!enabled) {
    return (
      <Card title="Replication">
        <Nodes nodes={nodes} />
        <footer className="muted">
          Cluster mode is off. Add a replica with <code>--replicaof</code>, or try shards with{' '}
          <code>millrace cluster dev</code>.
        </footer>
      </Card>
    )
  }
  return (
    <>
      <Troubles {...cluster} />
      {shards.length > 0 && !nodes.some(node => node.self) && (
        <Notice tone="neutral" title="This node is a spare">
          Give it a role with <code>millrace cluster add</code>.
        </Notice>
      )}
      <dl className="stats">
        <Stat label="Shards" value={count(shards.length)} />
        <Stat label="Nodes" value={count(nodes.length)} note={`${nodes.filter(isOffline).length} offline`} />
        <Stat
          label="Slots assigned"
          value={count(shards.reduce((sum, shard) => sum + slotCount(shard), 0))}
          note={`of ${count(SLOTS)}`}
        />
      </dl>
      {shards.length === 0 && (
        <Empty title="No shards yet">
          Form the cluster with <code>millrace cluster create</code>.
        </Empty>
      )}
      {shards.map(shard => (
        <Shard key={shard.id} shard={shard} />
      ))}
    </>
  )
}

export function ClusterView(): ReactNode {
  const query = useGet('/api/cluster', {})
  const banner = useStore(hostShards)
  const data = query.data && withBanner(query.data, banner)
  return (
    <>
      <Heading title="Cluster" badge={data && clusterStatus(data)} />
      <WriteRefusal reply={data?.writeRefusal} />
      <Loaded query={{ ...query, data }}>{cluster => <Topology {...cluster} />}</Loaded>
      {data && (
        <small>
          Lag is the number of journal records behind the primary, or bytes for a Redis replica.
          {data.enabled && (
            <>
              {' '}
              Each primary shows it for its own shard, and <code>millrace cluster status</code> for all. A replica that
              is in sync has every acknowledged write.
            </>
          )}
        </small>
      )}
    </>
  )
}

// Renders a snapshot in Prometheus' text format. Each scrape has its own registry, since users see different series.

import { Registry } from '@prometheus-io/client'
import type { Metric } from '@prometheus-io/client'
import { JOB_STATES } from 'millrace-shared/job-limits'
import { COLD_READ_BOUNDS_US } from '../../storage/lmdb/cold-read-stats.js'
import type { ClusterView, MailboxList, MailboxShard, ServerState } from '../api.js'
import type { MetricsSnapshot } from '../backend/server-routes.js'
import type { HostMetrics } from '../host/routing.js'
import { LATENCY_BOUNDS_US } from '../messages.js'
import { GROUP_METRICS, INFO_METRICS, MAILBOX_METRICS, PREFIX_METRICS } from './metric-definitions.js'

const STATES: readonly ServerState[] = [
  'ready',
  'recovering',
  'syncing',
  'joining',
  'disk-full',
  'write-fault',
  'disk-stalled',
]

type Part<Name extends keyof MetricsSnapshot> = NonNullable<MetricsSnapshot[Name]>
type Labels = Readonly<Record<string, string | number>>
type Value = number | boolean | null

interface Series {
  readonly value: number
  readonly labels?: Labels
  /** The registry formats each such object only once. */
  readonly sharedLabels?: Labels
  readonly metricName?: string
}

/**
 * Registers collectors of finished values. The library's Histogram cannot take counts, and its Gauge merges label sets
 * whose values contain its separators, as stream names may.
 */
class Scrape {
  /** On a host: the number of the shard whose series are being added. */
  shard: number | undefined
  readonly #registry = new Registry()
  /** The series by metric name. */
  readonly #series = new Map<string, Series[]>()

  /** The label for the id of a cluster's shard. On a host, the label `shard` already holds the shard's number. */
  shardId(id: string): Labels {
    return this.shard === undefined ? { shard: id } : { shard_id: id }
  }

  text(): Promise<string> {
    return this.#registry.metrics()
  }

  add(
    suffix: string,
    help: string,
    values: readonly Series[],
    type: string = suffix.endsWith('_total') ? 'counter' : 'gauge',
  ): void {
    const name = `millrace_${suffix}`
    const { shard } = this
    const all = this.#series.get(name) ?? []
    for (const one of values) all.push(shard === undefined ? one : { ...one, labels: { shard, ...one.labels } })
    if (this.#series.has(name)) return
    this.#series.set(name, all)
    this.#registry.registerMetric({ name, get: async () => ({ name, help, type, values: all }) } as unknown as Metric)
  }

  one(name: string, help: string, value: number | boolean, labels: Labels = {}): void {
    this.add(name, help, [{ value: Number(value), labels }])
  }

  /** Returns a function that adds a metric with one series per item, unless the item's value is null. */
  per<T>(
    items: readonly T[],
    labelsOf: (item: T) => Labels,
  ): (name: string, help: string, valueOf: (item: T) => Value) => void {
    const labels = items.map(labelsOf)
    return (name, help, valueOf) => {
      const series = items.flatMap((item, i) => {
        const value = valueOf(item)
        return value === null ? [] : { value: Number(value), sharedLabels: labels[i] }
      })
      this.add(name, help, series)
    }
  }
}

/** @param metrics the answer to a call of '/metrics' */
export function renderMetrics(metrics: object): Promise<string> {
  const scrape = new Scrape()
  if (Array.isArray(metrics)) addHost(scrape, metrics)
  else addSnapshot(scrape, metrics as MetricsSnapshot)
  return scrape.text()
}

function addHost(scrape: Scrape, shards: HostMetrics): void {
  for (const [shard, { snapshot, restarts }] of shards.entries()) {
    scrape.shard = shard
    scrape.one('host_shard_up', '1 if the shard answered this scrape.', snapshot !== undefined)
    scrape.one('host_shard_restarts_total', "Times that the shard's process has ended.", restarts)
    if (snapshot !== undefined) addSnapshot(scrape, snapshot)
  }
}

function addSnapshot(scrape: Scrape, { health, server, series, prefixes, mailboxes }: MetricsSnapshot): void {
  scrape.per(STATES, state => ({ state }))('state', '1 for the current state.', state => state === health.state)
  if (server !== undefined) {
    addServer(scrape, server)
    addCommands(scrape, server)
    addColdReads(scrape, server)
    if (server.cluster.enabled) addCluster(scrape, server.cluster)
  }
  if (series !== undefined) addGroups(scrape, series)
  if (prefixes !== undefined) addPrefixes(scrape, prefixes)
  if (mailboxes !== undefined) addMailboxes(scrape, mailboxes)
}

function addServer(scrape: Scrape, { fields, databases, replicas, cluster }: Part<'server'>): void {
  const role = fields.role === 'master' ? 'primary' : 'replica'
  scrape.one('info', 'Version and role.', 1, { version: fields.millrace_version, role })
  for (const [name, field, help, divisor = 1] of INFO_METRICS) scrape.one(name, help, Number(fields[field]) / divisor)
  scrape.per(databases, ({ db }) => ({ db }))('keys', 'Keys in the database.', ({ keys }) => keys)
  const perLink = scrape.per(role === 'replica' ? [fields.master_link_status] : [], () => ({}))
  perLink('replication_link_up', '1 while this replica follows its primary.', status => status === 'up')
  perLink('replication_halted', '1 while this replica waits for REPLICAOF.', () => 'master_link_halted' in fields)
  scrape.one(
    'replication_writes_refused',
    '1 while this primary lacks the replicas or the role to write.',
    cluster.writeRefusal !== null,
  )
  const perReplica = scrape.per(replicas, ({ address }) => ({ replica: address }))
  const lagIn = (unit: 'records' | 'bytes') => (one: (typeof replicas)[0]) => (one.lagUnit === unit ? one.lag : null)
  perReplica('replication_online', '1 once the replica has finished its full sync.', replica => replica.online)
  perReplica('replication_lag_records', 'Journal records a Millrace replica has not acknowledged.', lagIn('records'))
  perReplica('replication_lag_bytes', 'Bytes a Redis replica has not acknowledged.', lagIn('bytes'))
  perReplica('replication_ack_age_seconds', "Time since the replica's last acknowledgement.", one => one.lagSeconds)
}

function addCommands(scrape: Scrape, { commands }: Part<'server'>): void {
  const perCommand = scrape.per(commands, ({ name }) => ({ command: name }))
  perCommand('commands_total', 'Commands run.', command => command.calls)
  perCommand('commands_failed_total', 'Commands that ran and returned an error.', command => command.failed)
  perCommand('commands_rejected_total', 'Commands refused before they ran.', command => command.rejected)
  const name = 'command_duration_seconds'
  const values: Series[] = []
  for (const { name: command, buckets, totalUs } of commands) {
    const push = (part: string, value: number, labels: Labels = {}): void =>
      void values.push({ metricName: `millrace_${name}_${part}`, value, labels: { command, ...labels } })
    let count = 0
    for (const [i, boundUs] of LATENCY_BOUNDS_US.entries()) {
      count += buckets[i]
      // Every other bound, to halve the series. The last bucket also holds all slower calls.
      if (i % 2 === 1) push('bucket', count, { le: Math.round(boundUs * 1000) / 1e9 })
    }
    push('bucket', count, { le: '+Inf' })
    push('sum', totalUs / 1e6)
    push('count', count)
  }
  scrape.add(name, 'Run time of commands, without waiting.', values, 'histogram')
}

function addColdReads(scrape: Scrape, { fields, coldReadBuckets }: Part<'server'>): void {
  const name = 'cold_read_duration_seconds'
  let count = 0
  const values: Series[] = coldReadBuckets.map((reads, i) => ({
    metricName: `millrace_${name}_bucket`,
    value: (count += reads),
    labels: { le: i < COLD_READ_BOUNDS_US.length ? COLD_READ_BOUNDS_US[i] / 1e6 : '+Inf' },
  }))
  values.push(
    { metricName: `millrace_${name}_sum`, value: Number(fields.cold_read_us) / 1e6 },
    { metricName: `millrace_${name}_count`, value: count },
  )
  scrape.one('cold_reads_total', 'Records read from the device.', count)
  scrape.add(name, 'Time to read a record from the device, including its wait in the queue.', values, 'histogram')
}

/** Each node reports its own shard, so that the series grow with the cluster and not with its square. */
function addCluster(scrape: Scrape, view: ClusterView): void {
  const { ok, etcdConnected, etcdWritable, conflict, keysOutsideSlots = 0, shards } = view
  scrape.one('cluster_ok', '1 if every slot has a primary.', ok)
  scrape.one('cluster_etcd_connected', '1 while this node reaches etcd.', etcdConnected === true)
  scrape.one('cluster_etcd_writable', "1 while etcd takes this node's writes.", etcdWritable === true)
  scrape.one('cluster_conflict', "1 while a node's evidence contradicts etcd.", conflict !== undefined)
  scrape.one(
    'cluster_keys_outside_slots',
    "Keys that this primary hides: they are not in its shard's slots.",
    keysOutsideSlots,
  )
  scrape.one('cluster_shards', 'Shards in the cluster.', shards.length)
  const own = shards.filter(({ nodes }) => nodes.some(node => node.self))
  const perShard = scrape.per(own, ({ id }) => scrape.shardId(id))
  perShard('cluster_shard_epoch', 'Rises with each change of primary.', shard => shard.epoch)
  perShard('cluster_shard_slots', 'Slots of the shard.', ({ slots }) =>
    slots.reduce((sum, [first, last]) => sum + last - first + 1, 0),
  )
  const nodes = own.flatMap(shard => shard.nodes.map(node => ({ ...node, shard: shard.id })))
  const perNode = scrape.per(nodes, ({ shard, id, address }) => ({ ...scrape.shardId(shard), node: id, address }))
  perNode('cluster_node_primary', "1 for the shard's primary.", node => node.role === 'primary')
  perNode('cluster_node_online', '1 while the node is online.', node => node.online)
  perNode('cluster_node_in_sync', '1 for a member of the in-sync set.', node => node.inSync)
}

function addGroups(scrape: Scrape, { groups, omitted, scanning, oldestObservationMs }: Part<'series'>): void {
  const perGroup = scrape.per(groups, ({ db, stream, group }) => ({ db, stream, group }))
  for (const [name, help, valueOf] of GROUP_METRICS) perGroup(name, help, valueOf)
  const jobs = groups.flatMap(({ db, stream, group, queue }) =>
    queue ? JOB_STATES.map(state => ({ value: queue.counts[state], sharedLabels: { db, stream, group, state } })) : [],
  )
  scrape.add('queue_jobs', 'Jobs in each state.', jobs)
  scrape.one('groups_omitted', 'Estimated groups whose series are left out; 0 if none is.', omitted)
  scrape.one('groups_scan_complete', '1 once the work that was unfinished at startup has been ranked.', !scanning)
  scrape.one('groups_observation_age_seconds', 'Age of the oldest group figures here.', oldestObservationMs / 1000)
}

/** On a host, the label `shard` is taken. */
function addMailboxes(scrape: Scrape, { shards, truncated }: MailboxList): void {
  const labelsOf = ({ db, prefix, shard }: MailboxShard): Labels => ({ db, prefix, mailbox_shard: shard })
  const perShard = scrape.per(shards, labelsOf)
  for (const [name, help, valueOf] of MAILBOX_METRICS) perShard(name, help, valueOf)
  const perOwner = scrape.per(shards, shard => ({ ...labelsOf(shard), owner: shard.owner }))
  perOwner('mailbox_owner', '1 for the owner of the epoch, or 0 while it waits for one.', ({ owner }) => owner !== '')
  scrape.one('mailbox_shards_truncated', '1 if the series of some mailbox shards are left out.', truncated)
}

function addPrefixes(scrape: Scrape, { queues, worst, omitted, totals }: Part<'prefixes'>): void {
  const perQueue = scrape.per(queues, ({ db, prefix, group }) => ({ db, prefix, group }))
  for (const [name, help, valueOf] of PREFIX_METRICS) perQueue(name, help, valueOf)
  const perStream = scrape.per(worst, ({ db, prefix, group, stream }) => ({ db, prefix, group, stream }))
  perStream('prefix_worst_entries', 'Unread, pending and dead entries of a stream in trouble.', one => one.entries)
  perStream('prefix_worst_age_seconds', 'Age of its oldest unread entry or delivery.', one => one.waitedMs / 1000)
  const perTotal = scrape.per(totals, ({ db, prefix }) => ({ db, prefix }))
  perTotal('prefix_bytes', 'Bytes of the entries under a prefix that has MAXTOTALBYTES.', total => total.bytes)
  scrape.one('prefixes_omitted', 'Prefix groups whose series are left out.', omitted)
}

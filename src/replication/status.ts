// The replies of ROLE and INFO replication. Sentinel reads both by Redis' field names.

import { printable } from '../base/printable.js'
import type { ReplicaLag } from '../commands/table/replication.js'
import type { Reply } from '../resp/reply.js'
import { secondsSince } from './parts.js'
import type { ReplicationParts } from './parts.js'
import type { PrimaryLink } from './primary-link.js'
import type { Replicas } from './replicas.js'

type Fields = Record<string, string | number>

export interface Status extends Pick<ReplicationParts, 'clock' | 'config' | 'dataset'> {
  readonly link: PrimaryLink | undefined
  readonly replicas: Replicas
  readonly failoverState: string
}

const NO_ID = '0'.repeat(40)

/** Id and offset in the unit that this server's peers use: its primary's, or bytes if only Redis follows it. */
function streamOf({ link, replicas, dataset }: Status): { id: string; offset: number } {
  const receiver = link?.receiver
  if (receiver !== undefined) {
    return { id: receiver.id === '?' ? NO_ID : receiver.id.slice(0, NO_ID.length), offset: receiver.offset }
  }
  const journal = { id: dataset.store.sink.opened?.epoch.historyId ?? NO_ID, offset: replicas.offsets.journal }
  return (link === undefined ? soleCommandStream(replicas) : undefined) ?? journal
}

function soleCommandStream({ senders, stream }: Replicas): Replicas['stream'] {
  return senders.some(({ kind }) => kind === 'journal') ? undefined : stream
}

export function writeRole(reply: Reply, status: Status): void {
  const { link, replicas } = status
  if (link !== undefined) {
    reply.array(5)
    reply.latin1('slave')
    reply.latin1(link.address.host)
    reply.integer(link.address.port)
    reply.latin1(link.state)
    reply.integer(link.state === 'connected' ? streamOf(status).offset : -1)
    return
  }
  const online = replicas.senders.filter(({ state }) => state === 'online')
  reply.array(3)
  reply.latin1('master')
  reply.integer(streamOf(status).offset)
  reply.array(online.length)
  for (const { host, port, acknowledgedOffset } of online) {
    reply.array(3)
    for (const field of [host, port, Math.max(acknowledgedOffset, 0)]) reply.latin1(String(field))
  }
}

export function replicaLags({ senders, offsets }: Replicas): ReplicaLag[] {
  return senders.map(({ host, port, kind, state, acknowledgedOffset, lagSeconds }) => {
    const lag = Math.max(offsets[kind] - Math.max(acknowledgedOffset, 0), 0)
    return {
      host,
      port,
      online: state === 'online',
      lag,
      lagUnit: kind === 'journal' ? 'records' : 'bytes',
      lagSeconds,
    }
  })
}

export function infoFields(status: Status): Fields {
  const { link, replicas, config } = status
  const { minReplicasToWrite, minReplicasMaxLag } = config.values
  const { id, offset } = streamOf(status)
  const lines = replicas.senders.map(({ host, port, state, acknowledgedOffset, lagSeconds }, i) => [
    `slave${i}`,
    `ip=${host},port=${port},state=${state},offset=${Math.max(acknowledgedOffset, 0)},lag=${lagSeconds}`,
  ])
  return {
    role: link === undefined ? 'master' : 'slave',
    ...(link !== undefined && linkFields(status, link, offset)),
    connected_slaves: lines.length,
    ...(minReplicasToWrite > 0 && minReplicasMaxLag > 0 && { min_slaves_good_slaves: replicas.goodCount }),
    ...Object.fromEntries(lines),
    master_failover_state: status.failoverState,
    master_replid: id,
    master_replid2: NO_ID,
    master_repl_offset: offset,
    second_repl_offset: -1,
    ...backlogFields(status),
  }
}

function linkFields({ clock, config: { values } }: Status, link: PrimaryLink, offset: number): Fields {
  const since = (us: number | undefined): number => (us === undefined ? -1 : secondsSince(clock, us))
  const isUp = link.state === 'connected'
  const { totalBytes, readBytes } = link.transfer
  return {
    master_host: link.address.host,
    master_port: link.address.port,
    master_link_status: isUp ? 'up' : 'down',
    master_last_io_seconds_ago: isUp ? since(link.socket?.receivedUs) : -1,
    master_sync_in_progress: Number(link.state === 'sync'),
    slave_read_repl_offset: isUp ? link.receiver!.readOffset : offset,
    // Sentinel promotes the highest. Data that is being replaced says nothing about the primary's stream.
    slave_repl_offset: link.isDiverged ? 0 : offset,
    ...(link.state === 'sync' && {
      master_sync_total_bytes: totalBytes,
      master_sync_read_bytes: readBytes,
      master_sync_left_bytes: totalBytes < 0 ? -1 : totalBytes - readBytes,
      master_sync_perc: (totalBytes > 0 ? (100 * readBytes) / totalBytes : 0).toFixed(2),
      master_sync_last_io_seconds_ago: since(link.socket?.receivedUs),
    }),
    ...(!isUp && { master_link_down_since_seconds: since(link.lostUs) }),
    ...(link.isHalted && { master_link_halted: 1 }),
    ...(link.lastError !== '' && { master_link_last_error: printable(link.lastError) }),
    slave_priority: values.replicaPriority,
    slave_read_only: Number(values.replicaReadOnly),
    replica_announced: Number(values.replicaAnnounced),
  }
}

function backlogFields({ replicas, dataset, config }: Status): Fields {
  const { backlog } = dataset.store
  const stream = soleCommandStream(replicas)
  const isActive = backlog.enabled || replicas.stream !== undefined
  const first = stream === undefined ? replicas.firstSequence : stream.spool.start + 1
  return {
    repl_backlog_active: Number(isActive),
    repl_backlog_size: config.values.replBacklogSize,
    repl_backlog_first_byte_offset: isActive ? first : 0,
    repl_backlog_histlen: isActive ? (stream?.offset ?? replicas.offsets.journal) + 1 - first : 0,
    ...(isActive && { repl_backlog_disk_bytes: replicas.backlogBytes }),
  }
}

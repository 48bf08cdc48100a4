// The routes about the server as a whole, and its state for health checks.

import { infoText } from '../../commands/server/info.js'
import type { Server } from '../../commands/table/server.js'
import type { ClusterView, Health } from '../api.js'
import type { StreamReader } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { RETENTION_PAUSED } from '../../keyspace/retention-pause.js'
import { fromName } from '../names.js'
import { PAGE_ITEMS } from './context.js'
import type { Handlers } from './context.js'
import { listMailboxShards } from './mailbox-routes.js'
import { GET_PREFIX, prefixSeries } from './prefix-routes.js'
import { LIST_GROUPS, rankGroups } from './rankings.js'
import { commandFigures } from './sampler.js'
import type { CommandFigures } from './sampler.js'
import { clusterView, replicaFigures, writeRefusalOf } from './topology.js'
import type { ReplicaFigures } from './topology.js'

const SECTIONS = ['server', 'clients', 'memory', 'storage', 'delivery', 'stats', 'replication', 'cpu']

/** Anyone may see it, so the messages name no path, key or host. */
export function healthOf(reader: StreamReader): Health {
  const { archiver, keyspace } = reader.executor.server
  const isPaused = queuesOf(keyspace).retentionPause?.isPaused === true
  const alerts = [archiver?.alert, isPaused ? RETENTION_PAUSED : undefined].filter(alert => alert !== undefined)
  return { ...stateOf(reader), ...(alerts.length > 0 && { alerts }) }
}

function stateOf(reader: StreamReader): Health {
  const { replication, durability, cluster } = reader.executor.server
  if (reader.stopped || reader.executor.runner.dead)
    return { state: 'stopping', message: 'The server is shutting down.' }
  if (durability.syncWatch.isStalled) {
    return { state: 'disk-stalled', message: 'The disk has not finished a sync within sync-stall-timeout.' }
  }
  const link = replication.isReplica ? replication.info() : {}
  if (link.master_sync_in_progress === 1) return { state: 'syncing', message: 'The replica is copying its primary.' }
  if (!reader.available) return { state: 'recovering', message: 'The server is loading its data.' }
  const fault = durability.writeFault ?? durability.disk.refusal('growth', 0)
  if (fault !== undefined) {
    return durability.figures().diskFull === 1 || /ENOSPC|EDQUOT|no space/i.test(fault)
      ? { state: 'disk-full', message: 'The disk or its quota is full, and new data is refused.' }
      : { state: 'write-fault', message: 'Writes are refused; see write_fault in INFO storage.' }
  }
  if (link.master_link_halted === 1)
    return { state: 'syncing', message: 'The replica has halted to keep its data, and waits for REPLICAOF.' }
  if (link.master_link_status === 'down')
    return { state: 'syncing', message: 'The replica is connecting to its primary.' }
  if (cluster?.hasJoined === false)
    return { state: 'joining', message: 'The node has not joined its cluster or in-sync set.' }
  return { state: 'ready', message: 'The server is ready.' }
}

function databasesOf({ keyspace }: Server): ServerFigures['databases'] {
  return keyspace.databases.filter(db => db.size > 0).map(db => ({ db: db.index, keys: db.size }))
}

/** A part is missing while the data load, or if the user may not see it. */
export type MetricsSnapshot = Awaited<ReturnType<(typeof serverHandlers)['/metrics']>>

interface ServerFigures {
  /** By their names in INFO. */
  readonly fields: Readonly<Record<string, string | number>>
  readonly databases: readonly { readonly db: number; readonly keys: number }[]
  readonly commands: readonly CommandFigures[]
  /** As Durability.coldReadBuckets(). */
  readonly coldReadBuckets: readonly number[]
  readonly replicas: readonly ReplicaFigures[]
  readonly cluster: ClusterView
}

function serverFigures(server: Server): ServerFigures {
  const lines = infoText(server, SECTIONS).matchAll(/^(\w+):(.*)/gm)
  return {
    fields: Object.fromEntries(Array.from(lines, ([, name, value]) => [name, value])),
    databases: databasesOf(server),
    commands: commandFigures(server),
    coldReadBuckets: server.durability.coldReadBuckets(),
    replicas: replicaFigures(server),
    cluster: clusterView(server),
  }
}

export const serverHandlers = {
  '/api/overview'({ server, client, reader, sampler }, { sinceMs = 0 }) {
    client.require(0, ['INFO'])
    const health = healthOf(reader)
    if (reader.executor.held) throw new HttpError('unavailable', health.message)
    const disk = server.durability.figures()
    return {
      nowMs: reader.nowMs(),
      health,
      role: server.replication.isReplica ? 'replica' : 'primary',
      writeRefusal: writeRefusalOf(server),
      uptimeMs: reader.nowMs() - server.startedAtMs,
      clients: server.sessionCount,
      memoryBudgetBytes: server.config.values.memoryBudget,
      diskQuotaBytes: disk.maxDiskBytes || null,
      diskAvailableBytes: disk.diskAvailableBytes,
      diskReserveBytes: disk.diskReserveBytes,
      databases: databasesOf(server),
      samples: sampler.samples.filter(({ atMs }) => atMs > sinceMs),
    }
  },

  '/api/cluster'({ server, client }) {
    client.require(0, ['INFO'])
    return clusterView(server)
  },

  async '/api/groups'(ctx, { count = PAGE_ITEMS, ...selection }) {
    if (!ctx.client.may(LIST_GROUPS, true)) ctx.client.require(0, LIST_GROUPS)
    const { groups, omitted, scanning } = await rankGroups(ctx, await ctx.monitor.refresh(), count, selection)
    return { nowMs: ctx.reader.nowMs(), groups, truncated: omitted > 0, scanning }
  },

  async '/metrics'(ctx, { stream }) {
    const { server, client, reader } = ctx
    const seesGroups = client.may(LIST_GROUPS, true)
    const seesPrefixes = client.may(GET_PREFIX, true)
    if (!seesGroups && !seesPrefixes) client.require(0, ['INFO'])
    const [count, patterns] = [server.config.values.httpMetricsMaxGroups, stream?.map(fromName)]
    const health = healthOf(reader)
    const figures = reader.available && client.may(['INFO']) ? serverFigures(server) : undefined
    const tracker = reader.available && (seesGroups || seesPrefixes) ? await ctx.monitor.refresh() : undefined
    return {
      health,
      server: figures,
      series: tracker && seesGroups ? await rankGroups(ctx, tracker, count, { patterns }) : undefined,
      prefixes: tracker && seesPrefixes ? await reader.run(prefixSeries(ctx, tracker, count, patterns)) : undefined,
      mailboxes: tracker && seesGroups ? await listMailboxShards(ctx, count) : undefined,
    }
  },
} satisfies Partial<Handlers>

// The sections of INFO: Redis' field names, in its order, with what is true here. Fields of things that do not exist
// here (forks, defragmentation) keep the value that tools take for "none". A function is a live value (info.ts).

import { arch, release, totalmem, type as systemName } from 'node:os'
import { MILLRACE_VERSION } from '../../base/version.js'
import { clientCounts } from './info-clients.js'
import { humanBytes, memoryFigures, sampleMemory } from './memory-figures.js'
import { plainPort } from '../../config/plain-port.js'
import { systemdSocket } from '../../config/supervision.js'
import type { Readings } from './info-readings.js'
import type { Fields } from './info-text.js'
import { queuesOf } from '../queue/queues-of.js'
import type { CommandStat, Server } from '../table/server.js'

const DAY_S = 86400
/** Redis' clock of access times: seconds in 24 bits. */
const LRU_CLOCK_MASK = 0xffffff

let knownMachine: { readonly system: string; readonly memoryBytes: number } | undefined

/** Asked once, because each answer takes system calls. */
function machine(): NonNullable<typeof knownMachine> {
  return (knownMachine ??= {
    system: `${systemName()} ${release()} ${arch() === 'x64' ? 'x86_64' : arch()}`,
    memoryBytes: totalmem(),
  })
}

export function serverFields(server: Server): Fields {
  const { clock, config } = server
  const uptimeS = (): number => Math.floor((clock.nowMs() - server.startedAtMs) / 1000)
  return {
    redis_version: config.values.reportedRedisVersion,
    redis_git_sha1: '00000000',
    redis_git_dirty: 0,
    redis_build_id: '0',
    redis_mode: server.cluster === undefined ? 'standalone' : 'cluster',
    millrace_version: MILLRACE_VERSION,
    // Raise it when a library comes to need a command or option that earlier servers lack.
    millrace_api_level: 1,
    node_version: process.version,
    tzdata_version: process.versions.tz ?? 'none',
    os: machine().system,
    arch_bits: 64,
    monotonic_clock: 'performance.now',
    multiplexing_api: 'libuv',
    atomicvar_api: 'none',
    gcc_version: '0.0.0',
    process_id: process.pid,
    process_supervised: systemdSocket(server.config.values) === undefined ? 'no' : 'systemd',
    run_id: server.runId,
    tcp_port: server.tcpPort,
    server_time_usec: () => clock.nowUs(),
    uptime_in_seconds: uptimeS,
    uptime_in_days: () => Math.floor(uptimeS() / DAY_S),
    hz: config.values.hz,
    configured_hz: config.values.hz,
    lru_clock: () => Math.floor(clock.nowMs() / 1000) & LRU_CLOCK_MASK,
    executable: process.argv[1] ?? process.execPath,
    config_file: config.file ?? '',
    io_threads_active: 0,
    ...listenerFields(server),
  }
}

/** Numbered by transport, as in Redis. */
function listenerFields({ config, tcpPort }: Server): Fields {
  const { bind, tlsPort, unixsocket } = config.values
  const hasPlainPort = bind.length > 0 && plainPort(config.values) !== undefined
  const addresses = bind.map(address => `,bind=${address}`).join('')
  return {
    ...(hasPlainPort && { listener0: `name=tcp${addresses},port=${tcpPort}` }),
    ...(unixsocket !== '' && { listener1: `name=unix,bind=${unixsocket}` }),
    ...(bind.length > 0 && tlsPort !== 0 && { listener2: `name=tls${addresses},port=${tlsPort}` }),
  }
}

export function clientsFields(server: Server): Fields {
  const counts = clientCounts(server)
  return {
    connected_clients: counts.connected,
    cluster_connections: server.cluster?.relay.links.length ?? 0,
    maxclients: server.config.values.maxclients,
    client_recent_max_input_buffer: counts.inputBytesMax,
    client_recent_max_output_buffer: counts.outputBytesMax,
    blocked_clients: server.blockedCount,
    tracking_clients: server.tracking.clientCount,
    pubsub_clients: counts.subscribers,
    watching_clients: counts.watching,
    clients_in_timeout_table: counts.timed,
    active_clients: counts.active,
    total_watched_keys: server.watchedKeyCount,
    total_blocking_keys: server.blockedKeyCount,
    total_blocking_keys_on_nokey: counts.groupReadKeys,
    long_replies_running: server.longReplies.count,
    long_replies_started: server.longReplies.started,
    long_replies_pinned_bytes: server.longReplies.pinnedBytes,
    reply_kept_bytes: Math.round(server.replyBudget.bytes),
    reply_kept_bytes_max: server.replyBudget.bytesMax,
    replies_waiting: server.replyBudget.waiting,
  }
}

export function memoryFields(server: Server, readings: Readings): Fields[] {
  const { used, rss, peak, startup, breakdown, stats } = memoryFigures(
    server,
    readings.corrections,
    readings.sampled(sampleMemory),
  )
  const { maxmemory, maxmemoryPolicy } = server.config.values
  const percent = (part: number, whole: number): string => `${(whole === 0 ? 0 : (part / whole) * 100).toFixed(2)}%`
  const ratio = (name: string): string => stats[name].toFixed(2)
  const fields = {
    used_memory: used,
    used_memory_human: humanBytes(used),
    used_memory_clean: 0,
    used_memory_rss: rss,
    used_memory_rss_human: humanBytes(rss),
    used_memory_peak: peak,
    used_memory_peak_human: humanBytes(peak),
    used_memory_peak_time: 0,
    used_memory_peak_perc: percent(used, peak),
    used_memory_overhead: stats['overhead.total'],
    used_memory_startup: startup,
    used_memory_dataset: stats['dataset.bytes'],
    used_memory_dataset_perc: percent(stats['dataset.bytes'], used),
    allocator_allocated: stats['allocator.allocated'],
    allocator_active: stats['allocator.active'],
    allocator_resident: stats['allocator.resident'],
    allocator_muzzy: 0,
    total_system_memory: machine().memoryBytes,
    total_system_memory_human: humanBytes(machine().memoryBytes),
    used_memory_lua: 0,
    used_memory_vm_eval: 0,
    used_memory_lua_human: '0B',
    used_memory_scripts_eval: 0,
    number_of_cached_scripts: 0,
    number_of_functions: 0,
    number_of_libraries: 0,
    used_memory_vm_functions: 0,
    used_memory_vm_total: 0,
    used_memory_vm_total_human: '0B',
    used_memory_functions: 0,
    used_memory_scripts: 0,
    used_memory_scripts_human: '0B',
    maxmemory,
    maxmemory_human: humanBytes(maxmemory),
    maxmemory_policy: maxmemoryPolicy,
    allocator_frag_ratio: ratio('allocator-fragmentation.ratio'),
    allocator_frag_bytes: stats['allocator-fragmentation.bytes'],
    allocator_rss_ratio: ratio('allocator-rss.ratio'),
    allocator_rss_bytes: stats['allocator-rss.bytes'],
    rss_overhead_ratio: ratio('rss-overhead.ratio'),
    rss_overhead_bytes: stats['rss-overhead.bytes'],
    mem_fragmentation_ratio: ratio('fragmentation'),
    mem_fragmentation_bytes: stats['fragmentation.bytes'],
  }
  return [fields, overheadFields(server, stats), breakdown]
}

function overheadFields(server: Server, stats: Readonly<Record<string, number>>): Fields {
  return {
    mem_not_counted_for_evict: 0,
    mem_replication_backlog: 0,
    mem_total_replication_buffers: 0,
    mem_replica_full_sync_buffer: 0,
    mem_clients_slaves: 0,
    mem_clients_normal: stats['clients.normal'],
    mem_clients_normal_shared: 0,
    mem_clients_normal_unshared: stats['clients.normal.unshared'],
    mem_cluster_slot_migration_output_buffer: 0,
    mem_cluster_slot_migration_input_buffer: 0,
    mem_cluster_slot_migration_input_buffer_peak: 0,
    mem_cluster_links: server.cluster?.relay.links.reduce((sum, link) => sum + link.queuedBytes, 0) ?? 0,
    mem_aof_buffer: 0,
    mem_allocator: 'v8',
    mem_overhead_db_hashtable_rehashing: 0,
    active_defrag_running: 0,
    lazyfree_pending_objects: server.keyspace.lazyFreePending,
    lazyfreed_objects: 0,
  }
}

export function persistenceFields(server: Server, readings: Readings): Fields {
  const { durability, loading } = server
  const seconds = durability.checkpoints.lastSeconds
  const { fileBytes, journalBytes, changesSinceCheckpoint } = readings.store
  return {
    loading: loading ? 1 : 0,
    async_loading: 0,
    current_cow_peak: 0,
    current_cow_size: 0,
    current_cow_size_age: 0,
    current_fork_perc: '0.00',
    current_save_keys_processed: 0,
    current_save_keys_total: 0,
    rdb_changes_since_last_save: changesSinceCheckpoint,
    rdb_bgsave_in_progress: durability.checkpoints.running ? 1 : 0,
    rdb_last_save_time: Math.floor(durability.checkpoints.lastMs / 1000),
    rdb_last_bgsave_status: durability.checkpoints.lastOk ? 'ok' : 'err',
    rdb_last_bgsave_time_sec: Math.round(seconds),
    rdb_current_bgsave_time_sec: -1,
    rdb_saves: 0,
    rdb_saves_consecutive_failures: 0,
    rdb_last_cow_size: 0,
    rdb_last_load_keys_expired: 0,
    rdb_last_load_keys_loaded: 0,
    aof_enabled: 1,
    aof_rewrite_in_progress: 0,
    aof_rewrite_scheduled: 0,
    aof_last_rewrite_time_sec: Math.round(seconds),
    aof_current_rewrite_time_sec: -1,
    aof_last_bgrewrite_status: durability.checkpoints.lastOk ? 'ok' : 'err',
    aof_rewrites: 0,
    aof_rewrites_consecutive_failures: 0,
    aof_last_write_status: durability.writeFault === undefined ? 'ok' : 'err',
    aof_last_cow_size: 0,
    module_fork_in_progress: 0,
    module_fork_last_cow_size: 0,
    aof_current_size: fileBytes + journalBytes,
    aof_base_size: fileBytes,
    aof_pending_rewrite: 0,
    aof_buffer_length: 0,
    aof_pending_bio_fsync: 0,
    aof_delayed_fsync: 0,
    ...server.loadingFields?.(),
  }
}

/** Ours: what the store says about journal, pages and LMDB. */
export function storageFields({ durability, keyspace }: Server, { store }: Readings): Fields[] {
  const fields: Fields = {
    write_fault: durability.writeFault ?? durability.disk.refusal('growth', 0) ?? '',
    retention_paused: Number(queuesOf(keyspace)?.retentionPause?.isPaused === true),
    data_corrupt: 0,
    data_corruption: '',
    scrub_enabled: 0,
    scrub_in_progress: 0,
    scrub_progress_percent: 0,
    scrub_read_bytes: 0,
    scrub_passes: 0,
    scrub_last_status: 'none',
    scrub_last_time: 0,
    scrub_age_seconds: 0,
    vacuum_in_progress: 0,
    vacuum_progress_percent: 0,
    vacuum_waits_for: '',
    vacuum_last_status: 'none',
    vacuum_last_time: 0,
    vacuum_last_copy_on_write: 0,
    archive_enabled: 0,
    archive_status: 'off',
    archive_alert: 0,
    archive_last_error: '',
    archive_lag_seconds: 0,
    archive_through_ms: 0,
    archive_timeline: '',
    archive_backlog_bytes: 0,
    archive_gaps: 0,
    archive_last_base_ms: 0,
    archive_base_in_progress: 0,
    archive_base_progress_percent: 0,
    damaged_pieces: 0,
    damage_refusals: 0,
    quarantined_keys: keyspace.databases.reduce((sum, db) => sum + db.quarantinedCount, 0),
  }
  return [fields, store]
}

/** Ours: what all streams keep, for replay and for deliveries, and what of the disk is in use. */
export function capacityFields({ memory }: Server, readings: Readings): Fields {
  const { fileBytes, reclaimableBytes, retiredObjects } = readings.store
  return {
    ...memory?.capacity.infoFields(),
    capacity_occupied_bytes: fileBytes - reclaimableBytes,
    capacity_reclaimable_bytes: reclaimableBytes,
    capacity_retired_objects: retiredObjects,
  }
}

/** One thread serves all clients. */
export function threadsFields(server: Server): Fields {
  const { stats } = server
  return {
    io_thread_0: () => `clients=${server.sessionCount},reads=${stats.netReads},writes=${stats.netWrites}`,
  }
}

export function statsFields(server: Server, readings: Readings): Fields[] {
  const { stats } = server
  const { rates } = stats
  const fields = {
    total_connections_received: () => stats.connectionsReceived,
    total_commands_processed: () => stats.commandsProcessed,
    instantaneous_ops_per_sec: Math.round(rates.perSecond('commands')),
    total_net_input_bytes: () => stats.netInputBytes,
    total_net_output_bytes: () => stats.netOutputBytes,
    total_net_repl_input_bytes: 0,
    total_net_repl_output_bytes: 0,
    instantaneous_input_kbps: (rates.perSecond('inputBytes') / 1024).toFixed(2),
    instantaneous_output_kbps: (rates.perSecond('outputBytes') / 1024).toFixed(2),
    instantaneous_input_repl_kbps: '0.00',
    instantaneous_output_repl_kbps: '0.00',
    rejected_connections: () => stats.rejectedConnections,
    sync_full: 0,
    sync_partial_ok: 0,
    sync_partial_err: 0,
    expired_keys: stats.expiredKeys,
    expired_keys_active: stats.cycleExpiredKeys,
    expired_subkeys: stats.expiredFields,
    expired_subkeys_active: stats.cycleExpiredFields,
    expired_stale_perc: '0.00',
    expired_time_cap_reached_count: 0,
    expire_cycle_cpu_milliseconds: Math.floor(stats.expireCycleMs),
    evicted_keys: stats.evictedKeys,
    evicted_clients: stats.evictedClients,
    evicted_scripts: 0,
    total_eviction_exceeded_time: 0,
    current_eviction_exceeded_time: 0,
    keyspace_hits: stats.keyspaceHits,
    keyspace_misses: stats.keyspaceMisses,
    pubsub_channels: server.pubsub.count('channel'),
    pubsub_patterns: server.pubsub.count('pattern'),
    pubsubshard_channels: server.pubsub.count('shard'),
    latest_fork_usec: 0,
    total_forks: 0,
    migrate_cached_sockets: 0,
    slave_expires_tracked_keys: 0,
    active_defrag_hits: 0,
    active_defrag_misses: 0,
    active_defrag_key_hits: 0,
    active_defrag_key_misses: 0,
    total_active_defrag_time: 0,
    current_active_defrag_time: 0,
    tracking_total_keys: server.tracking.keyCount,
    tracking_total_items: server.tracking.itemCount,
    tracking_total_prefixes: server.tracking.prefixCount,
    unexpected_error_replies: stats.unexpectedErrorReplies,
    total_error_replies: stats.totalErrorReplies,
    dump_payload_sanitizations: 0,
    total_reads_processed: () => stats.netReads,
    total_writes_processed: () => stats.netWrites,
    io_threaded_reads_processed: 0,
    io_threaded_writes_processed: 0,
    io_threaded_total_prefetch_batches: 0,
    io_threaded_total_prefetch_entries: 0,
    client_query_buffer_limit_disconnections: stats.queryLimitDisconnections,
    client_output_buffer_limit_disconnections: stats.outputLimitDisconnections,
    slow_reader_disconnections: stats.slowReaderDisconnections,
    reply_buffer_shrinks: 0,
    reply_buffer_expands: 0,
  }
  return [fields, workFields(server), denialFields(server), readings.sampled(loopFields)]
}

function workFields({ stats }: Server): Fields {
  const commands = [...stats.commands.values()]
  const sum = (name: keyof CommandStat): number => commands.reduce((total, stat) => total + stat[name], 0)
  const slowestUs = commands.reduce((max, stat) => Math.max(max, stat.slowUsecMax), 0)
  const cycleRate = stats.rates.perSecond('loopCycles')
  return {
    eventloop_cycles: stats.loopCycles,
    eventloop_duration_sum: stats.loopUs,
    eventloop_duration_cmd_sum: Math.round(sum('usec')),
    instantaneous_eventloop_cycles_per_sec: Math.round(cycleRate),
    instantaneous_eventloop_duration_usec:
      cycleRate === 0 ? 0 : Math.round(stats.rates.perSecond('loopUs') / cycleRate),
    eventloop_cycles_with_clients_processing: 0,
    total_client_processing_events: () => stats.netReads,
    avg_pipeline_length_sum: () => stats.netRequests,
    avg_pipeline_length_cnt: () => stats.netBatches,
    avg_pipeline_length: () => (stats.netRequests / Math.max(stats.netBatches, 1)).toFixed(2),
    slowlog_commands_count: sum('slowCalls'),
    slowlog_commands_time_ms_max: (slowestUs / 1000).toFixed(2),
    slowlog_commands_time_ms_sum: (sum('slowUsec') / 1000).toFixed(2),
  }
}

function denialFields({ users }: Server): Fields {
  const { denials } = users.log
  return {
    acl_access_denied_auth: denials.auth,
    acl_access_denied_cmd: denials.command,
    acl_access_denied_key: denials.key,
    acl_access_denied_channel: denials.channel,
    acl_access_denied_tls_cert: denials['tls-cert'],
  }
}

/** Ours: microseconds that the event loop keeps others waiting. */
function loopFields({ loopDelay }: Server): Fields {
  if (loopDelay === undefined) return {}
  const busy = loopDelay.busyUs([50, 99, 99.99, 100])
  return {
    event_loop_delay_p50_usec: loopDelay.percentileUs(50),
    event_loop_delay_p99_usec: loopDelay.percentileUs(99),
    event_loop_delay_p9999_usec: loopDelay.percentileUs(99.99),
    event_loop_delay_max_usec: loopDelay.maxUs,
    ...(busy && {
      event_loop_busy_p50_usec: busy[0],
      event_loop_busy_p99_usec: busy[1],
      event_loop_busy_p9999_usec: busy[2],
      event_loop_busy_max_usec: busy[3],
    }),
  }
}

export function cpuFields(): Fields {
  const { user, system } = process.cpuUsage()
  const thread = process.threadCpuUsage()
  const seconds = (us: number): string => (us / 1e6).toFixed(6)
  return {
    used_cpu_sys: seconds(system),
    used_cpu_user: seconds(user),
    used_cpu_sys_children: '0.000000',
    used_cpu_user_children: '0.000000',
    used_cpu_sys_main_thread: seconds(thread.system),
    used_cpu_user_main_thread: seconds(thread.user),
  }
}

// The metrics that are one field of INFO or of a group. Names lack the prefix; those that end in _total are counters.

import type { GroupHealth } from '../api.js'

export const INFO_METRICS: readonly (readonly [name: string, field: string, help: string, divisor?: number])[] = [
  ['uptime_seconds', 'uptime_in_seconds', 'Time since startup.'],
  ['cpu_user_seconds_total', 'used_cpu_user', 'User CPU time of the process.'],
  ['cpu_system_seconds_total', 'used_cpu_sys', 'System CPU time of the process.'],
  ['connected_clients', 'connected_clients', 'Open client connections.'],
  ['blocked_clients', 'blocked_clients', 'Clients in a blocking command.'],
  ['rejected_connections_total', 'rejected_connections', 'Connections refused.'],
  ['network_received_bytes_total', 'total_net_input_bytes', 'Bytes from clients.'],
  ['network_sent_bytes_total', 'total_net_output_bytes', 'Bytes to clients.'],
  ['memory_used_bytes', 'used_memory_anon', 'Anonymous resident memory of the process.'],
  ['memory_budget_bytes', 'memory_budget_effective', 'The effective memory-budget.'],
  ['memory_key_index_bytes', 'anon_key_directory', 'Memory of the key index.'],
  ['memory_page_cache_bytes', 'cached_bytes', 'Memory of cached pages.'],
  ['open_keys', 'open_keys', 'Keys that are open in memory.'],
  ['disk_used_bytes', 'disk_used_bytes', 'Pages in use plus the journal.'],
  ['disk_available_bytes', 'disk_available_bytes', 'What can be added before writes stop.'],
  ['disk_free_bytes', 'disk_free_bytes', 'Free space on the file system.'],
  ['disk_quota_bytes', 'max_disk_bytes', 'The disk quota, or 0.'],
  ['disk_reserve_bytes', 'disk_reserve_bytes', 'Space set aside for when the disk is full.'],
  ['disk_reserve_exhausted', 'disk_reserve_exhausted', '1 if most of the reserve is used up.'],
  ['journal_bytes', 'journal_bytes', 'Size of the journal.'],
  ['journal_syncs_total', 'journal_syncs', 'Successful journal syncs.'],
  ['checkpoints_total', 'checkpoints', 'Checkpoints since the data directory was created.'],
  ['checkpoint_running', 'checkpoint_running', '1 during a checkpoint.'],
  ['checkpoint_dirty_bytes', 'dirty_bytes', 'Changes that wait for a checkpoint.'],
  ['checkpoint_last_success', 'last_checkpoint_ok', '1 if the last checkpoint succeeded.'],
  ['checkpoint_last_duration_seconds', 'last_checkpoint_seconds', 'Duration of the last checkpoint.'],
  ['checkpoint_last_timestamp_seconds', 'last_checkpoint_ms', 'Unix time of the last checkpoint.', 1000],
  ['corrupt_records', 'damaged_pieces', 'Corrupt records found since startup.'],
  ['quarantined_keys', 'quarantined_keys', 'Keys whose journal records could not be replayed.'],
  ['timer_lag_seconds', 'delivery_timer_lag_ms', 'How overdue the earliest stream timer is.', 1000],
  ['dead_letters_total', 'delivery_dead_lettered', 'Dead letters written by all groups.'],
  ['dropped_unfinished_total', 'delivery_dropped_unfinished', 'Unfinished entries that retention removed.'],
  ['replication_replicas', 'connected_slaves', 'Connected replicas.'],
  ['replication_offset', 'master_repl_offset', 'Position in the replication stream.'],
]

/** A value of null leaves the series out. */
export const GROUP_METRICS: readonly (readonly [
  name: string,
  help: string,
  value: (group: GroupHealth) => number | null,
])[] = [
  ['group_lag', 'Entries not delivered yet.', group => group.lag],
  ['group_pending', 'Entries delivered but not acknowledged.', group => group.pending],
  ['group_consumers', 'Consumers of the group.', group => group.consumers],
  [
    'group_oldest_unread_age_seconds',
    'Age of the first undelivered entry.',
    group => (group.oldestUnreadMs ?? 0) / 1000,
  ],
  [
    'group_oldest_pending_age_seconds',
    'Age of the oldest open delivery.',
    group => (group.oldestPendingMs ?? 0) / 1000,
  ],
  ['group_idle_seconds', 'Time since a consumer last read.', group => group.idleMs && group.idleMs / 1000],
  ['group_redeliveries_total', 'Retries under the delivery policy.', group => group.redelivered],
  ['group_dead_letters_total', 'Dead letters written.', group => group.deadLettered],
  ['group_dead_letters_waiting', 'Dead letters not redriven yet.', group => group.deadLetters],
  ['group_stuck', '1 if the group makes no progress.', group => Number(group.severity === 'stuck')],
]

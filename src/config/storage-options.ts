// The directives that say where the data is kept and copied: durability, the archive, replication and the cluster.

import { count, integer, memory, oneOf, path, someOf, text, yesNo } from './config-types.js'
import { master } from './config-special.js'
import type { OptionType } from './config-types.js'
import { AT_STARTUP, budgetedSize, FIXED, INERT, MIB, option, PORT_MAX } from './option.js'

const signals = (): OptionType<readonly ('default' | 'force' | 'nosave' | 'now' | 'save')[]> =>
  someOf('default', 'save', 'nosave', 'now', 'force')
const VALKEY_SIGNALS = { supportedPart: (word: string) => word.replace(/^(safe|failover)$/i, 'default') }

export const durability = {
  dir: option(path(), 'data', 'Data directory, relative to the working directory at startup.', {
    ...FIXED,
    protected: true,
  }),
  appendfsync: option(
    oneOf('everysec', 'always', 'no'),
    'everysec',
    'When to sync the journal: once a second, before each reply, or when the kernel decides.',
  ),
  'sync-stall-timeout': option(
    integer(0),
    10,
    'Seconds after which a running sync means a [stalled disk](../operations/runbook.md#a-stalled-disk); 0 for never.',
  ),
  'checkpoint-interval': option(integer(1), 60, 'Seconds between periodic checkpoints.'),
  'checkpoint-dirty-bytes': option(
    budgetedSize(),
    0,
    'Amount of dirty data that triggers a checkpoint; 0 means 512 MiB. memory-budget may start one earlier.',
  ),
  'checkpoint-replay-records': option(
    count(),
    100_000,
    'Write commands that trigger a checkpoint, if it is much cheaper than replaying them; 0 disables this.',
  ),
  'cold-read-threads': option(
    integer(1, 1024),
    32,
    'Reads of the device that may be in flight at once. Threads are started as they are needed.',
    FIXED,
  ),
  'scan-share-percent': option(
    integer(1, 100),
    10,
    'Share of the main thread for cold scans, except entry ranges, while other clients are active; 100 for no limit.',
  ),
  'reply-stall-timeout': option(
    integer(0),
    60,
    'Close a client that stops reading a large reply for this many seconds; 0 disables the timeout.',
  ),
  'journal-max-bytes': option(memory(MIB), 1024 * MIB, 'Journal size that triggers a checkpoint.'),
  'max-disk-bytes': option(memory(), 0, 'Disk quota: near it, writes that add data are refused. 0 for none.'),
  'disk-reserve-bytes': option(
    memory(),
    0,
    'Disk space kept for consuming and deleting. 0 chooses it from the size of the disk or quota.',
  ),
  'return-free-space': option(
    yesNo(),
    true,
    'Whether free space [goes back](../operations/memory-and-disk.md#giving-space-back) to the file system.',
  ),
  'scrub-interval': option(
    integer(0),
    3600,
    'Seconds between two passes of the background check for corruption; 0 disables it.',
  ),
  'scrub-rate': option(
    memory(),
    8 * 1024 * 1024,
    'Bytes per second that the background check for corruption reads; 0 disables it.',
  ),
  'stop-writes-on-bgsave-error': option(
    yesNo(),
    true,
    'No effect. After a failed checkpoint, writes continue until the backlog is twice the checkpoint threshold.',
    INERT,
  ),
  'shutdown-on-sigint': option(signals(), [], 'SHUTDOWN options to apply on SIGINT.', VALKEY_SIGNALS),
  'shutdown-on-sigterm': option(signals(), [], 'SHUTDOWN options to apply on SIGTERM.', VALKEY_SIGNALS),
}

export const archive = {
  'archive-dir': option(
    path(),
    '',
    'Directory for [point-in-time recovery](../operations/durability.md#point-in-time-recovery); empty for none.',
    { ...FIXED, protected: true },
  ),
  'archive-retention': option(integer(0), 604_800, 'Seconds back that can be restored; 0 keeps everything.'),
  'archive-base-interval': option(integer(1), 86_400, 'Seconds between base backups, and at most `archive-retention`.'),
  'archive-interval': option(integer(1, 3600), 5, 'Seconds between copies of new journal records to the archive.'),
  'archive-backlog-size': option(
    memory(1),
    1024 * MIB,
    'Disk space for changes that a slow or failing archive has not taken. Beyond it, the archive gets a gap.',
  ),
}

export const replication = {
  replicaof: option(master, '', 'The primary to follow. REPLICAOF changes it.', { ...FIXED, aliases: ['slaveof'] }),
  masterauth: option(text(), '', 'Password for the primary.', { aliases: ['primaryauth'] }),
  masteruser: option(text(), '', 'ACL user on the primary; it needs PSYNC and REPLCONF.', { aliases: ['primaryuser'] }),
  'repl-redis-version': option(
    oneOf('auto', '7.0', '7.2', '7.4', '8.6', '8.8', 'valkey-9'),
    'auto',
    'The version of Redis replicas and other readers that state none. See [Migration](../guides/migration.md).',
  ),
  'repl-allow-loss': option(yesNo(), false, 'Whether Redis replicas may go without what Redis cannot hold.'),
  'min-replicas-to-write': option(integer(0), 0, 'Writes are refused with fewer good replicas.', {
    aliases: ['min-slaves-to-write'],
  }),
  'min-replicas-max-lag': option(
    integer(0),
    10,
    'Seconds for which a replica counts as good after an acknowledgement; 0 disables min-replicas-to-write.',
    { aliases: ['min-slaves-max-lag'] },
  ),
  'repl-backlog-size': option(memory(1), 1024 * MIB, 'Disk space for changes kept for replicas that reconnect.'),
  'repl-backlog-ttl': option(
    count(),
    86_400,
    'Seconds without replicas after which a primary deletes its backlog; 0 for never.',
  ),
  'repl-ping-replica-period': option(
    integer(1),
    10,
    'Seconds between pings to Redis replicas. Millrace replicas get one every second.',
    { aliases: ['repl-ping-slave-period'] },
  ),
  'repl-timeout': option(integer(1), 60, 'Seconds of silence after which either side drops the link.'),
  'replica-announce-ip': option(text(), '', 'Address under which the primary lists this replica.', {
    aliases: ['slave-announce-ip'],
  }),
  'replica-announce-port': option(integer(0, 65535), 0, 'Port under which the primary lists this replica.', {
    aliases: ['slave-announce-port'],
  }),
  'replica-announced': option(yesNo(), true, 'Whether Sentinel lists this replica to clients.'),
  'replica-ignore-maxmemory': option(yesNo(), true, 'A replica leaves eviction to its primary.', {
    aliases: ['slave-ignore-maxmemory'],
  }),
  'replica-priority': option(integer(0), 100, 'Sentinel and a cluster promote the lowest first, never 0.', {
    aliases: ['slave-priority'],
  }),
  'replica-read-only': option(yesNo(), true, 'A replica refuses writes from clients.', {
    aliases: ['slave-read-only'],
  }),
  'replica-serve-stale-data': option(yesNo(), true, 'A replica serves reads while its link is down.', {
    aliases: ['slave-serve-stale-data'],
  }),
  'shutdown-timeout': option(integer(0), 10, 'Seconds that a shutdown waits for replicas to catch up.'),
}

const announcedHost = text(host => (/^[\w.:%-]{0,255}$/.test(host) ? undefined : 'not a host name or address'))

export const cluster = {
  'cluster-enabled': option(yesNo(), false, 'Runs as a node of a cluster; needs `cluster-etcd`.', FIXED),
  'cluster-etcd': option(text(), '', "URLs of etcd's members, separated by commas.", AT_STARTUP),
  'cluster-etcd-user': option(text(), '', 'User to log in to etcd as.', AT_STARTUP),
  'cluster-etcd-password': option(text(), '', 'Password of `cluster-etcd-user`.', AT_STARTUP),
  'cluster-etcd-ca-cert-file': option(path(), '', 'CA certificates that etcd is verified against.', AT_STARTUP),
  'cluster-etcd-cert-file': option(path(), '', 'Client certificate for etcd.', AT_STARTUP),
  'cluster-etcd-key-file': option(path(), '', 'Private key of `cluster-etcd-cert-file`.', AT_STARTUP),
  'cluster-name': option(text(), 'default', 'The records in etcd are under `/millrace/<name>/`.', AT_STARTUP),
  'cluster-node-timeout': option(count(), 3000, 'Milliseconds of silence after which a node has failed; at least 100.'),
  'cluster-min-in-sync': option(
    integer(0),
    0,
    'Copies that a write needs, counting the primary; 0 means 2 in shards of three or more nodes, otherwise 1.',
  ),
  'cluster-allow-reads-when-down': option(
    yesNo(),
    false,
    'Whether a primary that reaches neither its replicas nor etcd serves reads, which may be stale.',
  ),
  'cluster-replica-no-failover': option(yesNo(), false, 'The same as `replica-priority 0`.', {
    aliases: ['cluster-slave-no-failover'],
    // Valkey's word for what always holds here: a replica without the data is never promoted.
    supportedPart: word => word.replace(/^if-empty$/i, 'no'),
  }),
  'cluster-announce-ip': option(
    announcedHost,
    '',
    'Address for clients and other nodes; empty derives it from `bind`.',
  ),
  'cluster-announce-hostname': option(announcedHost, '', 'Host name for clients.'),
  'cluster-announce-link-ip': option(
    announcedHost,
    '',
    'Address for other nodes, where `cluster-announce-ip` is a name that may be out of date in their DNS.',
    AT_STARTUP,
  ),
  'cluster-announce-port': option(integer(0, PORT_MAX), 0, 'Port for clients and other nodes; 0 uses `port`.'),
  'cluster-announce-tls-port': option(integer(0, PORT_MAX), 0, 'The same for TLS; 0 uses `tls-port`.'),
  'cluster-preferred-endpoint-type': option(
    oneOf('ip', 'hostname', 'unknown-endpoint'),
    'ip',
    'How redirections and CLUSTER SLOTS name a node.',
  ),
  'cluster-link-sendbuf-limit': option(
    memory(),
    0,
    'Published messages that may wait for one other node; 0 means 32 MiB.',
  ),
  'cluster-test-link-map': option(text(), '', 'For tests: `announced=dialed` addresses.', { hidden: true }),
  'cluster-test-evidence': option(yesNo(), true, 'For tests: `no` loses writes.', { ...FIXED, hidden: true }),
  'cluster-test-fencing': option(yesNo(), true, 'For tests: `no` loses writes.', { ...FIXED, hidden: true }),
}

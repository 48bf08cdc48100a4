// Directives of Redis that are accepted, kept, shown and rewritten, but change nothing here; each with the reason.
// Values that would promise what the server cannot do are refused.

import { INT32_MAX, count, integer, memory, oneOf, text, yesNo } from './config-types.js'
import { NEWER_INERT } from './config-newer.js'
import { oomScores, savePoints, titleFault } from './config-special.js'
import { option, FIXED, MIB, PORT_MAX } from './option.js'
import type { Option } from './option.js'

const int = (initial: number, why: string, min = 0, max = INT32_MAX): Option<number> =>
  option(integer(min, max), initial, why)
const flag = (initial: boolean, why: string, traits = {}): Option<boolean> => option(yesNo(), initial, why, traits)
const word = (initial: string, why: string, traits = {}): Option<string> => option(text(), initial, why, traits)

const RDB = 'There are no RDB files: checkpoints go to LMDB.'
const AOF = 'The journal takes the place of the append-only file and has no rewrite of its own.'
const FULL_SYNC = 'A full sync starts at once, is streamed, and keeps the old data until the new data has loaded.'
const CLUSTER = 'There is no cluster bus: etcd holds the topology, and each shard fails over by itself.'
const ALLOCATOR = 'Memory is managed by the JavaScript engine and the page cache.'
const LAZY = 'Dropped objects are always reclaimed in background slices.'
const THREADS = 'The threads are fixed: commands, journal, LMDB and those of cold-read-threads.'
const SYSLOG = 'The log goes to standard output or to a file.'
const PROCESS = 'The process is left to the service manager.'

const persistence = {
  save: option(
    savePoints,
    [
      { seconds: 3600, changes: 1 },
      { seconds: 300, changes: 100 },
      { seconds: 60, changes: 10000 },
    ],
    'Every write is in the journal; checkpoints follow checkpoint-interval.',
    { accumulates: true },
  ),
  appendonly: flag(true, 'The journal is always on.', { inert: (on: boolean) => !on }),
  appendfilename: word('appendonly.aof', AOF, FIXED),
  appenddirname: word('appendonlydir', AOF, FIXED),
  dbfilename: word('dump.rdb', RDB, { protected: true }),
  rdbcompression: flag(true, RDB, { supportedPart: (word: string) => word.replace(/^(lzf|lz4|zstd)$/i, 'yes') }),
  rdbchecksum: flag(true, RDB, FIXED),
  'rdb-del-sync-files': flag(false, RDB),
  'rdb-save-incremental-fsync': flag(true, RDB),
  'rdb-key-save-delay': option(integer(-INT32_MAX - 1, INT32_MAX), 0, RDB, { hidden: true }),
  'key-load-delay': option(integer(-INT32_MAX - 1, INT32_MAX), 0, RDB, { hidden: true }),
  'sanitize-dump-payload': option(oneOf('no', 'yes', 'clients'), 'no', 'A payload given to RESTORE is always checked.'),
  'aof-load-truncated': flag(true, 'An incomplete last journal record is always truncated, with a warning.'),
  'aof-rewrite-incremental-fsync': flag(true, AOF),
  'aof-timestamp-enabled': flag(false, AOF),
  'aof-use-rdb-preamble': flag(true, AOF),
  'aof-disable-auto-gc': flag(false, AOF),
  'auto-aof-rewrite-min-size': option(memory(), 64 * MIB, AOF),
  'auto-aof-rewrite-percentage': int(100, AOF),
  'no-appendfsync-on-rewrite': flag(false, AOF),
}

const replication = {
  'repl-disable-tcp-nodelay': flag(false, 'The replication stream is batched by the server.'),
  'repl-diskless-load': option(oneOf('disabled', 'on-empty-db', 'swapdb'), 'disabled', FULL_SYNC, {
    supportedPart: word => word.replace(/^(flushdb|flush-before-load)$/i, 'disabled'),
  }),
  'repl-diskless-sync': flag(true, FULL_SYNC),
  'repl-diskless-sync-delay': int(5, FULL_SYNC),
  'repl-diskless-sync-max-replicas': int(0, FULL_SYNC),
  'replica-ignore-disk-write-errors': flag(false, 'A replica that cannot write waits until it can.'),
  'replica-lazy-flush': flag(false, FULL_SYNC, { aliases: ['slave-lazy-flush'] }),
  'propagation-error-behavior': option(
    oneOf('ignore', 'panic', 'panic-on-replicas'),
    'ignore',
    'A command that fails on a replica causes a full sync.',
  ),
}

const cluster = {
  'cluster-config-file': word('nodes.conf', CLUSTER, FIXED),
  'cluster-port': option(integer(0, PORT_MAX), 0, CLUSTER, FIXED),
  'cluster-allow-pubsubshard-when-down': flag(true, CLUSTER),
  'cluster-allow-replica-migration': flag(true, CLUSTER),
  'cluster-announce-bus-port': int(0, CLUSTER, 0, PORT_MAX),
  'cluster-migration-barrier': int(1, CLUSTER),
  'cluster-replica-validity-factor': option(integer(0), 10, CLUSTER, {
    aliases: ['cluster-slave-validity-factor'],
  }),
  'cluster-require-full-coverage': flag(true, CLUSTER),
}

const DEFRAG_REFUSED =
  'Active defragmentation cannot be enabled: it requires a Redis server compiled with a modified Jemalloc like ' +
  'the one shipped by default with the Redis source distribution'

const memoryRows = {
  activedefrag: flag(false, ALLOCATOR, {
    refuse: (on: boolean) => (on ? DEFRAG_REFUSED : undefined),
    supportedPart: (word: string) => word.replace(/^yes$/i, 'no'),
  }),
  'active-defrag-cycle-max': int(25, ALLOCATOR, 1, 99),
  'active-defrag-cycle-min': int(1, ALLOCATOR, 1, 99),
  'active-defrag-ignore-bytes': option(memory(1), 100 * MIB, ALLOCATOR),
  'active-defrag-max-scan-fields': option(count(1), 1000, ALLOCATOR),
  'active-defrag-threshold-lower': int(10, ALLOCATOR, 0, 1000),
  'active-defrag-threshold-upper': int(100, ALLOCATOR, 0, 1000),
  activerehashing: flag(true, ALLOCATOR),
  'jemalloc-bg-thread': flag(true, ALLOCATOR),
  'disable-thp': flag(true, ALLOCATOR, FIXED),
  'lazyfree-lazy-expire': flag(false, LAZY),
  'lazyfree-lazy-server-del': flag(false, LAZY),
  'lazyfree-lazy-user-del': flag(false, LAZY),
  'lazyfree-lazy-user-flush': flag(false, LAZY),
  'list-compress-depth': int(0, 'Pages are compressed on disk by LMDB.'),
}

const processRows = {
  'always-show-logo': flag(false, 'There is no logo.', FIXED),
  aof_rewrite_cpulist: word('', THREADS, FIXED),
  bgsave_cpulist: word('', THREADS, FIXED),
  bio_cpulist: word('', THREADS, FIXED),
  server_cpulist: word('', THREADS, FIXED),
  'io-threads': option(integer(1, 256), 1, THREADS, FIXED),
  'io-threads-do-reads': flag(false, THREADS, FIXED),
  'bind-source-addr': word('', 'MIGRATE uses the source address that the system chooses.'),
  'crash-log-enabled': flag(true, 'A crash is always logged.'),
  'crash-memcheck-enabled': flag(true, 'There is no memory test.'),
  'oom-score-adj': option(oneOf('no', 'yes', 'relative', 'absolute'), 'no', PROCESS),
  'oom-score-adj-values': option(oomScores, [0, 200, 800], PROCESS),
  'proc-title-template': option(text(titleFault), '{title} {listen-addr} {server-mode}', PROCESS),
  'set-proc-title': flag(true, PROCESS, FIXED),
  'dynamic-hz': flag(true, 'Background work always adapts to the load.'),
  'enable-module-command': option(oneOf('no', 'yes', 'local'), 'no', 'There are no modules.', FIXED),
  'ignore-warnings': word('', 'There is no start-up check to silence.'),
  'socket-mark-id': option(integer(0, 4294967295), 0, 'Socket marks are not supported.', FIXED),
  'syslog-enabled': flag(false, SYSLOG, FIXED),
  'syslog-facility': option(
    oneOf('user', 'local0', 'local1', 'local2', 'local3', 'local4', 'local5', 'local6', 'local7'),
    'local0',
    SYSLOG,
    FIXED,
  ),
  'syslog-ident': word('redis', SYSLOG, FIXED),
}

export const INERT_PARTS: Record<string, Record<string, Option>> = {
  Persistence: persistence,
  Replication: replication,
  Cluster: cluster,
  Memory: memoryRows,
  Process: processRows,
  'Newer Redis and Valkey': NEWER_INERT,
}

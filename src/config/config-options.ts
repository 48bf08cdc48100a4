// The table of directives that do something here, by Redis' names and with ours behind them. Each row: kind of value,
// default, what it does. Those that are accepted without effect stand in config-inert.
//
// Names of Config.values follow from the row: 'slowlog-max-len' is slowlogMaxLen.

import { clamp } from '../base/numbers.js'
import { memoryLimit } from '../base/process-limits.js'
import { REDIS_VERSION } from '../base/version.js'
import {
  INT32_MAX,
  count,
  integer,
  list,
  memory,
  memoryOrPercent,
  octal,
  oneOf,
  path,
  text,
  yesNo,
} from './config-types.js'
import { eventLetters, outputLimits, percentiles, releaseVersion } from './config-special.js'
import type { OptionType } from './config-types.js'
import { AT_STARTUP, budgetedSize, FIXED, INERT, KIB, MIB, option, PORT_MAX } from './option.js'
import type { Option } from './option.js'
import { archive, cluster, durability, replication } from './storage-options.js'

export const MEMORY_BUDGET_MIN = 256 * MIB

export function defaultMemoryBudget(limitBytes: number): number {
  return clamp(Math.floor(limitBytes / 2), MEMORY_BUDGET_MIN, 1024 * MIB)
}

const permission = (): OptionType<'local' | 'no' | 'yes'> => oneOf('no', 'yes', 'local')

const network = {
  port: option(integer(0, PORT_MAX), 6379, 'TCP port; 0 picks a free one, or none beside `tls-port` or `unixsocket`.'),
  bind: option(
    list('addresses; a leading - makes one optional', 16),
    ['127.0.0.1', '-::1'],
    'Addresses to listen on. An empty list disables TCP.',
  ),
  'protected-mode': option(
    yesNo(),
    true,
    'While the default user has no password, refuse connections from other machines.',
  ),
  unixsocket: option(path(), '', 'Path of a Unix socket to listen on as well.', FIXED),
  unixsocketperm: option(octal(0o777), 0, 'Permissions of the Unix socket; 0 leaves those of the umask.', FIXED),
  unixsocketgroup: option(text(), '', 'Group that owns the Unix socket.', AT_STARTUP),
  'tcp-backlog': option(integer(0), 511, 'Length of the queue of connections not yet accepted.', FIXED),
  'tcp-keepalive': option(integer(0), 300, 'Idle time in seconds before TCP probes a client; 0 for never.'),
  timeout: option(integer(0), 0, 'Close clients that are idle for this many seconds; 0 disables the timeout.'),
  maxclients: option(integer(1, 4294967295), 10000, 'Connections above this number are refused.'),
  requirepass: option(text(), '', 'Password of the default user; empty for none.'),
  'proto-max-bulk-len': option(memory(MIB), 512 * MIB, 'Maximum size of one argument.'),
  'client-query-buffer-limit': option(
    memory(MIB),
    1024 * MIB,
    'Close a client whose unprocessed input exceeds this size.',
  ),
  'client-output-buffer-limit': option(
    outputLimits,
    {
      normal: { hardBytes: 0, softBytes: 0, softSeconds: 0 },
      replica: { hardBytes: 256 * MIB, softBytes: 64 * MIB, softSeconds: 60 },
      pubsub: { hardBytes: 32 * MIB, softBytes: 8 * MIB, softSeconds: 60 },
    },
    'Close a client whose unsent output exceeds the hard limit, or the soft limit for the given time.',
  ),
}

/** The capacity of the health index. */
export const HTTP_GROUPS_MAX = 5000

const http = {
  'http-port': option(
    integer(0, PORT_MAX),
    0,
    'Port of the [console and metrics](../operations/monitoring.md); 0 for none.',
    AT_STARTUP,
  ),
  'http-bind': option(
    list('addresses; a leading - makes one optional', 16),
    ['127.0.0.1', '-::1'],
    'Addresses of `http-port`.',
    AT_STARTUP,
  ),
  'http-allowed-hosts': option(
    list('host names', 64),
    [],
    'More names that requests may use; `*` for any.',
    AT_STARTUP,
  ),
  'http-tls': option(yesNo(), false, 'Whether `http-port` uses HTTPS, as set by the `tls-` directives.', AT_STARTUP),
  'http-stuck-seconds': option(integer(1), 60, 'How long entries may wait before their group is reported.'),
  'http-health-streams': option(list('glob patterns', 64), ['*'], 'Streams whose groups are ranked and get metrics.'),
  'http-metrics-max-groups': option(integer(0, HTTP_GROUPS_MAX), 1000, 'Groups in one scrape, worst first.'),
}

const tls = {
  'tls-port': option(integer(0, PORT_MAX), 0, 'Port for [TLS](../operations/security.md#tls) connections; 0 for none.'),
  'tls-cert-file': option(path(), '', 'Server certificate, followed by any intermediate certificates (PEM).'),
  'tls-key-file': option(path(), '', 'Private key of the server certificate (PEM).'),
  'tls-key-file-pass': option(text(), '', 'Passphrase of `tls-key-file`.'),
  'tls-ca-cert-file': option(path(), '', 'CA certificates that clients and other servers are verified against.'),
  'tls-ca-cert-dir': option(path(), '', 'Directory of CA certificates.'),
  'tls-auth-clients': option(oneOf('no', 'yes', 'optional'), 'yes', 'Whether clients must present a certificate.'),
  'tls-auth-clients-user': option(
    oneOf('off', 'CN', 'URI'),
    'off',
    'Field of the client certificate that names the ACL user to log in as.',
  ),
  'tls-replication': option(yesNo(), false, 'Whether a replica connects to its primary with TLS.'),
  'tls-cluster': option(yesNo(), false, 'Whether MIGRATE connects with TLS.'),
  'tls-expected-peer-name': option(
    list('names', 64),
    [],
    'Names of which the certificate of a primary or a MIGRATE target must have one; empty accepts any from the CA.',
  ),
  'tls-client-cert-file': option(path(), '', 'Certificate for outgoing connections; empty uses `tls-cert-file`.'),
  'tls-client-key-file': option(path(), '', 'Private key of `tls-client-cert-file`.'),
  'tls-client-key-file-pass': option(text(), '', 'Passphrase of `tls-client-key-file`.'),
  'tls-protocols': option(list('TLS versions', 8), [], 'Allowed versions; empty means `TLSv1.2 TLSv1.3`.'),
  'tls-ciphers': option(text(), '', "OpenSSL cipher list for TLS 1.2 and older; empty uses Node's."),
  'tls-ciphersuites': option(text(), '', "Cipher suites for TLS 1.3; empty uses Node's."),
  'tls-groups': option(text(), '', "Groups for the key exchange, separated by colons; empty uses Node's."),
  'tls-prefer-server-ciphers': option(yesNo(), false, "Whether the server's cipher order wins over the client's."),
  'tls-dh-params-file': option(path(), '', 'Parameters for DHE ciphers; empty chooses them automatically.'),
  'tls-session-caching': option(yesNo(), true, 'Whether clients may resume sessions.'),
  'tls-session-cache-size': option(integer(0), 20480, 'Sessions cached by ID; 0 for no limit.'),
  'tls-session-cache-timeout': option(integer(0), 300, 'Seconds for which a session can be resumed.'),
  'tls-auto-reload-interval': option(integer(0), 0, 'Seconds between checks for new files; 0 for never.'),
}

const memoryOptions = {
  maxmemory: option(
    memory(0, 2 ** 64),
    0,
    'Limit on `used_memory`; 0 for none. See [Memory](../operations/memory-and-disk.md#maxmemory).',
  ),
  'maxmemory-policy': option(
    oneOf(
      'volatile-lru',
      'volatile-lfu',
      'volatile-random',
      'volatile-ttl',
      'allkeys-lru',
      'allkeys-lfu',
      'allkeys-random',
      'noeviction',
    ),
    'noeviction',
    'Which keys to evict when dropping clean pages is not enough. `noeviction` returns OOM errors instead.',
  ),
  'maxmemory-samples': option(
    integer(1),
    5,
    'Keys sampled per database for each eviction; more samples are more accurate.',
  ),
  'maxmemory-eviction-tenacity': option(
    integer(0, 100),
    10,
    'Eviction time allowed per command: 50 µs per step up to 10, then 15% more per step; 100 for no limit.',
  ),
  'maxmemory-evict-grouped-streams': option(
    yesNo(),
    false,
    'Whether a stream with consumer groups may be evicted like any key.',
  ),
  'maxmemory-clients': option(
    memoryOrPercent(),
    0,
    'Limit on the total memory of clients, above which the largest are closed; 0 for none.',
  ),
  'lfu-log-factor': option(integer(0), 10, 'How slowly LFU counters grow with accesses.'),
  'lfu-decay-time': option(integer(0), 1, 'Idle minutes per decrement of an LFU counter; 0 disables decay.'),
  'lazyfree-lazy-eviction': option(
    yesNo(),
    false,
    'Journal evictions as UNLINK instead of DEL. Space is reclaimed in the background either way.',
  ),
  'memory-budget': option(
    memory(MEMORY_BUDGET_MIN),
    defaultMemoryBudget(memoryLimit()),
    'The [memory](../operations/memory-and-disk.md) to stay within, apart from the key directory; at least 256mb.',
    { defaultText: "1 GiB, or half of the container's or machine's memory if that is less" },
  ),
  'page-cache-bytes': option(
    budgetedSize(),
    0,
    'Size of the page cache; 0 derives it from memory-budget. Only clean pages can be evicted.',
  ),
  'runtime-tuning': option(
    yesNo(),
    true,
    'Whether the allocator, the heap and background threads are [tuned](../internals/execution.md#runtime).',
    AT_STARTUP,
  ),
}

const dataTypes = {
  databases: option(integer(1), 16, 'Number of databases.', FIXED),
  'packed-max-bytes': option(
    memory(0, 48 * KIB),
    32 * KIB,
    'The longest packed record; 0 packs none. A stream keeps its older entries outside the record. At most 48kb.',
  ),
  'string-row-max-bytes': option(
    memory(64),
    256 * KIB,
    'Longer strings are stored in chunks, so that an update rewrites only the affected chunks.',
  ),
  'stream-node-max-entries': option(
    count(),
    100,
    'Maximum entries in a new stream node, the unit that `XTRIM ~` removes; 0 for no limit.',
  ),
  'stream-node-max-bytes': option(
    memory(),
    4096,
    'Maximum size of a new stream node, the unit that `XTRIM ~` removes; 0 for no limit.',
  ),
  'stream-idmp-duration': option(
    integer(1, 86_400),
    100,
    'Seconds that a stream remembers an idempotent ID. XCFGSET overrides it per stream.',
  ),
  'stream-idmp-maxsize': option(
    integer(1, 10_000),
    10_000,
    'Idempotent IDs remembered per producer. XCFGSET overrides it per stream.',
  ),
  'stream-exact-lag': option(
    yesNo(),
    true,
    'Report exact `lag` and `entries-read` in XINFO. With `no`, use the Redis 7.0 estimate, which may be null.',
  ),
  'stream-step-entries': option(
    count(),
    0,
    'A history read, trim or deletion over more entries works in steps. 0 stands for 4096.',
  ),
  'stream-group-ages': option(
    yesNo(),
    false,
    'Add the ages of the oldest pending and oldest undelivered entries to XINFO GROUPS.',
  ),
  'stream-capacity': option(yesNo(), false, 'Add payload and consumer group sizes to XINFO STREAM FULL.'),
  'hash-max-listpack-entries': option(count(), 512, 'Maximum fields of a listpack-encoded hash.', {
    aliases: ['hash-max-ziplist-entries'],
  }),
  'hash-max-listpack-value': option(memory(), 64, 'Maximum field or value size in a listpack-encoded hash.', {
    aliases: ['hash-max-ziplist-value'],
  }),
  'list-max-listpack-size': option(integer(-INT32_MAX - 1, INT32_MAX), -2, 'No effect. See packed-max-bytes.', {
    ...INERT,
    aliases: ['list-max-ziplist-size'],
  }),
  'set-max-intset-entries': option(count(), 512, 'Maximum members of an intset-encoded set.'),
  'set-max-listpack-entries': option(count(), 128, 'Maximum members of a packed set that SSCAN returns in one call.'),
  'set-max-listpack-value': option(memory(), 64, 'Maximum member size in such a set.'),
  'hll-sparse-max-bytes': option(memory(), 3000, 'Maximum size of a HyperLogLog in the sparse encoding.'),
  'zset-max-listpack-entries': option(count(), 128, 'Maximum members of a listpack-encoded sorted set.', {
    aliases: ['zset-max-ziplist-entries'],
  }),
  'zset-max-listpack-value': option(memory(), 64, 'Maximum member size in a listpack-encoded sorted set.', {
    aliases: ['zset-max-ziplist-value'],
  }),
}

const users = {
  aclfile: option(
    path(),
    '',
    'ACL file, used at startup and by ACL LOAD and ACL SAVE; relative to `dir`. Empty for none.',
    FIXED,
  ),
  'acl-pubsub-default': option(
    oneOf('allchannels', 'resetchannels'),
    'resetchannels',
    'Whether a new user may use all channels of PUBLISH and SUBSCRIBE, or none.',
  ),
  'acllog-max-len': option(count(), 128, 'Entries that ACL LOG keeps.'),
}

const execution = {
  hz: option(
    { ...integer(0), parse: ([word], was) => clamp(integer(0).parse([word], was), 1, 500) },
    10,
    'Background cycles (expiry, timeouts) per second, clamped to between 1 and 500.',
  ),
  'active-expire-effort': option(integer(1, 10), 1, 'How much time each background cycle may spend on expired keys.'),
  'busy-reply-threshold': option(
    count(),
    5000,
    'Milliseconds after which a script can be killed and other clients get BUSY; 0 disables this.',
    { aliases: ['lua-time-limit'] },
  ),
  'lua-enable-deprecated-api': option(yesNo(), false, 'Whether scripts have getfenv, setfenv and newproxy.', {
    ...FIXED,
    aliases: ['lua-enable-insecure-api'],
    hidden: true,
  }),
  'notify-keyspace-events': option(eventLetters, '', 'Which events are published as keyspace notifications.'),
  'enable-debug-command': option(permission(), 'no', 'Who may use DEBUG: nobody, everybody, or local clients.', FIXED),
  'enable-protected-configs': option(
    permission(),
    'no',
    'Who may CONFIG SET the directives marked protected: nobody, everybody, or local clients.',
    FIXED,
  ),
}

const observability = {
  'reported-redis-version': option(
    releaseVersion,
    REDIS_VERSION,
    'The Redis version that clients and scripts see. See [Compatibility](compatibility.md#reported-version).',
    FIXED,
  ),
  loglevel: option(oneOf('debug', 'verbose', 'notice', 'warning', 'nothing'), 'notice', 'How much is logged.'),
  logfile: option(path(), '', 'File to log to; empty for standard output.', FIXED),
  pidfile: option(path(), '', 'File that holds the process id while the server runs; empty for none.', FIXED),
  daemonize: option(
    yesNo(),
    false,
    'Whether to [run in the background](../guides/migration.md#using-a-redisconf).',
    FIXED,
  ),
  supervised: option(
    oneOf('upstart', 'systemd', 'auto', 'no'),
    'no',
    'With `systemd` or `auto`, report readiness to `NOTIFY_SOCKET`. `upstart` has no effect.',
    { ...FIXED, inert: mode => mode === 'upstart' },
  ),
  'slowlog-log-slower-than': option(
    count(-1),
    10000,
    'Slow log threshold in microseconds; 0 logs every command, -1 none.',
    { aliases: ['commandlog-execution-slower-than'] },
  ),
  'slowlog-max-len': option(count(), 128, 'Entries the slow log keeps.', {
    aliases: ['commandlog-slow-execution-max-len'],
  }),
  'latency-monitor-threshold': option(count(), 0, 'LATENCY event threshold in milliseconds; 0 disables the monitor.'),
  'tracking-table-max-keys': option(
    count(),
    1_000_000,
    'Maximum keys tracked for CLIENT TRACKING, above which the oldest are invalidated; 0 for no limit.',
  ),
  'latency-tracking': option(yesNo(), true, 'Whether the time of each command is counted for LATENCY HISTOGRAM.'),
  'latency-tracking-info-percentiles': option(percentiles, [50, 99, 99.9], 'Percentiles that INFO latencystats shows.'),
}

/** By part, for the documentation. */
export const OPTION_PARTS = {
  Network: network,
  TLS: tls,
  HTTP: http,
  Memory: memoryOptions,
  Durability: durability,
  Archive: archive,
  Replication: replication,
  Cluster: cluster,
  'Data types': dataTypes,
  Users: users,
  Execution: execution,
  'Logging and monitoring': observability,
} as const

export const OPTIONS = {
  ...network,
  ...tls,
  ...http,
  ...memoryOptions,
  ...durability,
  ...archive,
  ...replication,
  ...cluster,
  ...dataTypes,
  ...users,
  ...execution,
  ...observability,
}

type Camel<S extends string> = S extends `${infer Head}-${infer Tail}` ? `${Head}${Capitalize<Camel<Tail>>}` : S
type ValueOf<O> = O extends Option<infer V> ? V : never

/** The present values, by camel-case name: plain fields for hot paths. Read-only for everybody but Config. */
export type ConfigValues = {
  -readonly [K in keyof typeof OPTIONS as Camel<K>]: ValueOf<(typeof OPTIONS)[K]>
}

export function camelCase(name: string): string {
  return name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())
}

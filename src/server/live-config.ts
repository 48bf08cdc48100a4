// What a changed option means to whom: passes configuration on to the parts, at the start and whenever CONFIG SET
// changes it.

import type { Config } from '../config/config.js'
import type { Log } from '../base/log.js'
import { JOURNALED_LIMITS } from '../commands/stream/write/node-limits.js'
import type { AclUsers } from '../commands/acl/acl-users.js'
import type { Store } from '../storage/store.js'
import type { Executor } from '../exec/executor.js'
import type { ExpireCycle } from '../memory/expire-cycle.js'
import type { Latency } from '../metrics/latency.js'
import type { NodeLimitsJournal } from '../exec/node-limits-journal.js'
import type { OutputLimits } from '../exec/clients/output-limits.js'
import type { SlowlogList } from '../metrics/slowlog.js'
import type { ParserLimits } from '../exec/clients/transport.js'
import { limitMaxClients } from '../net/descriptor-reserve.js'

export interface ConfiguredParts {
  readonly config: Config
  readonly log: Log
  readonly executor: Executor
  readonly users: AclUsers
  readonly slowlog: SlowlogList
  readonly latency: Latency
  readonly scripts: { thresholdMs: number }
  readonly outputLimits: OutputLimits
  readonly expireCycle: ExpireCycle
  readonly nodeLimits: NodeLimitsJournal
  readonly setParserLimits: (limits: Partial<ParserLimits>) => void
  /** The present one: a reload opens another. */
  readonly store: () => Store
  readonly followStall: () => void
}

export function followConfig(parts: ConfiguredParts): void {
  const { config, executor, slowlog, latency, scripts, users } = parts
  const { values } = config
  slowlog.slowerThanUs = values.slowlogLogSlowerThan
  slowlog.lengthMax = values.slowlogMaxLen
  latency.thresholdMs = values.latencyMonitorThreshold
  executor.runner.accounting.trackLatency = values.latencyTracking
  executor.runner.publishEvents(values.notifyKeyspaceEvents)
  executor.passwordRequired = users.passwordRequired
  users.onDefaultChange = () => (executor.passwordRequired = users.passwordRequired)
  scripts.thresholdMs = values.busyReplyThreshold
  executor.scheduler.throttle.percent = values.scanSharePercent
  config.onChange('scan-share-percent', percent => (executor.scheduler.throttle.percent = percent))
  config.onChange('slowlog-log-slower-than', us => (slowlog.slowerThanUs = us))
  config.onChange('slowlog-max-len', length => (slowlog.lengthMax = length))
  config.onChange('latency-monitor-threshold', ms => (latency.thresholdMs = ms))
  config.onChange('latency-tracking', on => (executor.runner.accounting.trackLatency = on))
  config.onChange('notify-keyspace-events', letters => executor.runner.publishEvents(letters))
  config.onChange('client-output-buffer-limit', limits => (parts.outputLimits.limits = limits))
  config.onChange('proto-max-bulk-len', bytes => parts.setParserLimits({ bulkBytesMax: bytes }))
  config.onChange('client-query-buffer-limit', bytes => parts.setParserLimits({ queryBytesMax: bytes }))
  config.onChange('busy-reply-threshold', ms => (scripts.thresholdMs = ms))
  config.onChange('loglevel', level => (parts.log.level = level))
  config.onChange('hz', hz => (parts.expireCycle.roundsPerSecond = hz))
  config.onChange('active-expire-effort', effort => (parts.expireCycle.effort = effort))
  for (const name of JOURNALED_LIMITS) config.onChange(name, () => parts.nodeLimits.makeDue())
  limitMaxClients(config, parts.log)
  followStoreConfig(parts)
}

function followStoreConfig({ config, store, followStall }: ConfiguredParts): void {
  for (const name of ['max-disk-bytes', 'disk-reserve-bytes'] as const) {
    config.onChange(name, () => store().disk.configure(config.values.maxDiskBytes, config.values.diskReserveBytes))
  }
  config.onChange('return-free-space', isEnabled => store().spaceReturn.configure(isEnabled))
  config.onChange('appendfsync', policy => {
    store().fsync = policy
    followStall()
  })
  config.onChange('sync-stall-timeout', seconds => store().syncWatch.limitTo(seconds * 1000))
  config.onChange('checkpoint-interval', seconds => (store().triggers.intervalMs = seconds * 1000))
  config.onChange('checkpoint-replay-records', records => (store().triggers.replayRecords = records))
  config.onChange('journal-max-bytes', bytes => (store().triggers.journalBytes = bytes))
}

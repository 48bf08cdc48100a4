// What a changed option means to whom: passes configuration on to the parts, at the start and whenever CONFIG SET
// changes it.

import { JOURNALED_LIMITS } from '../commands/stream/write/node-limits.js'
import { limitMaxClients } from '../net/descriptor-reserve.js'
import type { AutonomousChanges } from './autonomous-changes.js'
import type { Dataset } from './dataset.js'
import type { Network } from './network.js'
import type { ServerParts } from './parts.js'

interface ConfiguredParts extends ServerParts {
  readonly autonomous: AutonomousChanges
  readonly dataset: Dataset
  readonly network: Network
}

export function followConfig(parts: ConfiguredParts): void {
  const { config, executor, scripts, users } = parts
  const { slowlog, latency, outputLimits } = executor.parts
  const { listener } = parts.network
  executor.passwordRequired = users.passwordRequired
  users.onDefaultChange = () => (executor.passwordRequired = users.passwordRequired)
  config.follow('scan-share-percent', percent => (executor.scheduler.throttle.percent = percent))
  config.follow('slowlog-log-slower-than', us => (slowlog.slowerThanUs = us))
  config.follow('slowlog-max-len', length => (slowlog.lengthMax = length))
  config.follow('latency-monitor-threshold', ms => (latency.thresholdMs = ms))
  config.follow('latency-tracking', on => (executor.runner.accounting.trackLatency = on))
  config.follow('notify-keyspace-events', letters => executor.runner.publishEvents(letters))
  config.onChange('client-output-buffer-limit', limits => (outputLimits.limits = limits))
  config.onChange('proto-max-bulk-len', bytes => listener.setParserLimits({ bulkBytesMax: bytes }))
  config.onChange('client-query-buffer-limit', bytes => listener.setParserLimits({ queryBytesMax: bytes }))
  config.follow('busy-reply-threshold', ms => (scripts.thresholdMs = ms))
  config.onChange('loglevel', level => (parts.log.level = level))
  config.follow('hz', hz => (parts.autonomous.expireCycle.roundsPerSecond = hz))
  config.follow('active-expire-effort', effort => (parts.autonomous.expireCycle.effort = effort))
  for (const name of JOURNALED_LIMITS) config.onChange(name, () => (parts.dataset.nodeLimits.isDue = true))
  limitMaxClients(config, parts.log)
  followStoreConfig(parts)
}

/** A reload opens another store, so it is looked up at each change. */
function followStoreConfig({ config, dataset }: ConfiguredParts): void {
  for (const name of ['max-disk-bytes', 'disk-reserve-bytes'] as const) {
    config.onChange(name, () =>
      dataset.store.disk.configure(config.values.maxDiskBytes, config.values.diskReserveBytes),
    )
  }
  config.onChange('return-free-space', isEnabled => dataset.store.spaceReturn.configure(isEnabled))
  config.onChange('appendfsync', policy => {
    dataset.store.fsync = policy
    dataset.followStall()
  })
  config.onChange('sync-stall-timeout', seconds => dataset.store.syncWatch.limitTo(seconds * 1000))
  config.onChange('checkpoint-interval', seconds => (dataset.store.triggers.intervalMs = seconds * 1000))
  config.onChange('checkpoint-replay-records', records => (dataset.store.triggers.replayRecords = records))
  config.onChange('journal-max-bytes', bytes => (dataset.store.triggers.journalBytes = bytes))
}

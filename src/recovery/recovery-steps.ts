// Recovery, in short steps: loads the key directory, then replays the journal.

import type { Clock } from 'millrace-shared/clock'
import { queuesOf } from '../commands/queue/queues-of.js'
import type { Config } from '../config/config.js'
import type { ReplayPoint } from '../storage/wal/recovery.js'
import { carriedEffects } from './carried-effects.js'
import { ClaimRestore } from './claim-restore.js'
import { DeferredReplay } from './deferred-replay.js'
import type { DeferredParts } from './deferred-replay.js'
import { EffectReplay } from './effect-replay.js'
import type { Loading } from './loading.js'
import { quarantineInto } from './quarantine.js'
import type { QuarantineParts } from './quarantine.js'
import { Replay } from './replay.js'
import { RejectedEffects } from './rejected-effects.js'

export interface RecoveredParts extends DeferredParts, QuarantineParts {
  readonly config: Config
  readonly clock: Clock
  readonly budget: { enforce(): void }
  /** Called before the first record is replayed. */
  readonly onReplay: (replay: Replay) => void
}

/**
 * Returns the number of journal records that were replayed or deferred.
 * @param loading with it, replay makes checkpoints to stay within the memory budget, and yields a promise for each
 * @throws CorruptionError, UsageError
 */
export function* recoverySteps(
  parts: RecoveredParts,
  loading?: Loading,
): Generator<void | Promise<void>, number, undefined> {
  const { store, keyspace, executor, config } = parts
  // No key may expire before the journal is open, since its DEL could not be journaled.
  keyspace.replaying = true
  for (const keys of keyspace.loading()) yield loading?.keysLoaded(keys)
  const claims = new ClaimRestore(store, queuesOf(keyspace).timers)
  claims.begin()
  const rejected = new RejectedEffects(config.values.dir, store.figures().checkpoints)
  const quarantine = quarantineInto(rejected, parts)
  const newReplay = (): Replay => new Replay(executor, executor.runner.replayContext(), quarantine)
  const replay = newReplay()
  const deferred = new DeferredReplay(parts, replay, newReplay())
  let records: number
  try {
    parts.onReplay(replay)
    const start = store.replayStart
    let keepFrom = start.sequence
    for (const record of yield* carriedEffects(start.dir, start)) {
      replay.run(record)
      keepFrom = Math.min(keepFrom, record.sequence)
    }
    const applier = new EffectReplay(parts, replay, deferred)
    const steps = store.replaying(applier, keepFrom)
    let step = steps.next()
    for (; step.done !== true; step = steps.next()) {
      const point = step.value
      yield loading?.journalRead(point.bytes)
      parts.budget.enforce()
      if (loading !== undefined && store.needsCheckpointAt(point, deferred)) {
        yield* checkpointAt(point, parts, deferred, rejected)
      }
      applier.paused()
    }
    records = step.value
  } finally {
    replay.end()
  }
  keyspace.nowMs = parts.clock.nowMs()
  warnOfHiddenKeys(parts)
  deferred.finishInBackground(() => rejected.finish())
  void claims.finishInBackground()
  return records
}

function* checkpointAt(
  point: ReplayPoint,
  { store, budget }: RecoveredParts,
  deferred: DeferredReplay,
  rejected: RejectedEffects,
): Generator<void | Promise<void>, void, undefined> {
  for (const drained of deferred.drain()) {
    budget.enforce()
    yield drained
  }
  rejected.sync()
  yield store.checkpointAt(point).then(committed => (committed ? rejected.checkpointed() : undefined))
}

function warnOfHiddenKeys({ keyspace, log }: RecoveredParts): void {
  const configured = keyspace.databases.length
  let keys = 0
  let needed = 0
  for (const { index, size } of keyspace.allDatabases()) {
    if (index < configured || size === 0) continue
    keys += size
    needed = Math.max(needed, index + 1)
  }
  if (keys === 0) return
  log.warning(
    `${keys} keys are in databases beyond the configured ${configured}. They are kept until FLUSHALL; ` +
      `start with "databases ${needed}" to reach them.`,
  )
}

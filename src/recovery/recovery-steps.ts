// Bringing the data back, a little in each step: the key directory, then the journal's effects run again. Used by:
// server.ts, at a start (loading.ts drives it between the turns of the event loop) and for DEBUG RELOAD (at once).

import type { Clock } from '../base/clock.js'
import type { Log } from '../base/log.js'
import { journaledLimits, setLimits } from '../commands/stream/node-limits.js'
import type { Loading } from './loading.js'
import { NO_TRANSPORT } from '../exec/clients/no-transport.js'
import { PostponedReplay } from './postponed-replay.js'
import type { PostponedParts } from './postponed-replay.js'
import { Quarantine } from './quarantine.js'
import { Replay } from './replay.js'
import { ClientSession } from '../exec/clients/session.js'
import { SetAside } from './set-aside.js'

export interface RecoveredParts extends PostponedParts {
  readonly clock: Clock
  readonly log: Log
}

/** Returns the number of journal records that were or will be run again. @throws CorruptionError, UsageError */
export function* recoverySteps(parts: RecoveredParts, loading?: Loading): Generator<void, number, undefined> {
  const { store, keyspace, executor, config } = parts
  // Nothing expires before the journal is open: its DEL would have nowhere to go.
  keyspace.replaying = true
  for (const keys of keyspace.loading()) yield loading?.keysLoaded(keys)
  const limits = journaledLimits(config.values)
  const setAside = new SetAside(config.values.dir, store.figures().checkpoints)
  const quarantine = new Quarantine(keyspace, setAside, parts.log)
  const newReplay = () =>
    new Replay(
      executor.runner.replayContext(),
      executor.table,
      keyspace,
      new ClientSession(0, NO_TRANSPORT, executor),
      quarantine,
    )
  const replay = newReplay()
  const postponed = new PostponedReplay(parts, newReplay())
  replay.onKeyless = () => postponed.endStretch()
  let records: number
  try {
    const steps = store.replaying(
      record => replay.run(record),
      (bytes, at, subject) => postponed.take(bytes, at, subject),
    )
    let step = steps.next()
    for (; step.done !== true; step = steps.next()) yield loading?.journalRead(step.value)
    records = step.value
  } finally {
    replay.end()
    // The journal had those of the time.
    setLimits(config, limits)
  }
  keyspace.nowMs = parts.clock.nowMs()
  postponed.workOff(() => setAside.finish())
  return records
}

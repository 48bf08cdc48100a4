// Keeps the prefixes of a database and the timers of its packed streams right, when a stream gets a key, loses it or
// changes its form.

import { unlessCorrupt } from '../../../base/errors.js'
import { PackedStream } from '../../../types/stream/packed/packed-stream.js'
import { enterAlone, leave, recount } from '../../../types/queue/prefix/counting.js'
import { NO_PROFILE, uncounted } from '../../../types/queue/prefix/membership.js'
import { INHERITED } from '../../../types/queue/prefix/resolve.js'
import type { StreamValue } from '../../../types/stream/stream-value.js'
import type { Database } from '../../../keyspace/database.js'
import type { KeyEntry } from '../../../keyspace/key-entry.js'

/** The stream is new, or comes from another key. Under a prefix, or from one, it is a stray until it is adopted. */
export function noteArrival(db: Database, entry: KeyEntry, nowMs: number): void {
  const stream = entry.value as StreamValue
  const { membership } = stream
  if (membership !== undefined) stream.setMembership(uncounted(membership.profile))
  if (hasOwnPolicy(stream)) {
    notePacked(db, entry, nowMs)
    noteKeyChange(db, entry)
  }
  const wasMember = membership !== undefined && !(hasOwnPolicy(stream) && membership.profile === NO_PROFILE)
  const hasInherited = wasMember || stream.policy?.settings[INHERITED] !== undefined
  if (hasInherited || db.prefixes?.covers(entry.name) === true)
    db.prefixRegistry.spaceOf(db.index).addUnadopted(entry.name)
}

/** Whether removing the key of a stream has to read it. */
export function isTracked(db: Database, entry: KeyEntry): boolean {
  return db.prefixes?.covers(entry.name) === true || (entry.isPacked && db.hasOwnPolicies)
}

/** Before the key is removed or gets another value. A stream that cannot be read stays in the totals. */
export function noteDeparture(db: Database, entry: KeyEntry): void {
  if (!isTracked(db, entry)) return
  db.generation.rows.misses.blocking(() => {
    db.prefixes?.removeUnadopted(entry.name)
    unlessCorrupt(() => {
      const stream = entry.value as StreamValue
      noteKeyChange(db, entry)
      leave(db, entry.name, stream)
      if (hasOwnPolicy(stream)) db.prefixRegistry.ownPolicies.count(db.generationNumber, -1)
    }, undefined)
  })
}

/** The key has got a packed stream without a timer. */
export function notePacked(db: Database, entry: KeyEntry, nowMs: number): void {
  const stream = entry.value as PackedStream
  if (stream.hasOwnPolicy) {
    db.prefixRegistry.ownPolicies.count(db.generationNumber, 1)
    enterAlone(stream)
  }
  // No reader needs waking: the stream has nothing new for it.
  recount(db, entry.name, stream, { nowMs, wake: () => undefined })
}

/** Before the packed stream loses its key to its paged form. Under a prefix, the next recount removes its timer. */
export function notePromotion(db: Database, key: string, stream: PackedStream): void {
  if (!stream.hasOwnPolicy) return
  db.prefixRegistry.ownPolicies.count(db.generationNumber, -1)
  if (stream.membership!.profile === NO_PROFILE) leave(db, key, stream)
}

/** For FSYNC ALWAYS of a packed stream, which has no policy record to tell. */
export function noteKeyChange(db: Database, entry: KeyEntry): void {
  if (!entry.isPacked) return
  const own = db.hasOwnPolicies ? unlessCorrupt(() => (entry.value as StreamValue).limits, undefined) : undefined
  if ((own?.fsync ?? db.prefixes?.profileOf(entry.name)?.settings.fsync) !== undefined)
    db.prefixRegistry.needsSync = true
}

function hasOwnPolicy(stream: StreamValue): boolean {
  return stream instanceof PackedStream && stream.hasOwnPolicy
}

// Keeps the prefixes of a database right when a stream gets a key or loses it.

import { unlessDamaged } from '../base/errors.js'
import { leave } from '../types/stream/prefix/counting.js'
import { uncounted } from '../types/stream/prefix/membership.js'
import { INHERITED } from '../types/stream/prefix/resolve.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import type { Database } from './database.js'
import type { KeyEntry } from './key-entry.js'

/** The stream is new, or comes from another key. It is a stray until it is adopted. */
export function noteArrival(db: Database, entry: KeyEntry): void {
  const stream = entry.value as StreamValue
  const { membership } = stream
  if (membership !== undefined) stream.setMembership(uncounted(membership.profile))
  const hasInherited = membership !== undefined || stream.policy?.settings[INHERITED] !== undefined
  if (hasInherited || db.prefixes?.covers(entry.name) === true) db.prefixBook.spaceOf(db.index).addStray(entry.name)
}

/** Before the key is removed or gets another value. A stream that cannot be read stays in the totals. */
export function noteDeparture(db: Database, entry: KeyEntry): void {
  const space = db.prefixes
  if (space?.covers(entry.name) !== true) return
  db.slot.rows.misses.suspended(() => {
    space.removeStray(entry.name)
    unlessDamaged(() => {
      noteKeyChange(db, entry)
      leave(db, entry.name, entry.value as StreamValue)
    }, undefined)
  })
}

/** For FSYNC ALWAYS of a packed stream, which has no policy record to tell. */
export function noteKeyChange(db: Database, entry: KeyEntry): void {
  if (entry.isPacked && db.prefixes?.profileOf(entry.name)?.settings.fsync !== undefined) db.prefixBook.needsSync = true
}

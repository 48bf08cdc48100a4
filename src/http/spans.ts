// Builds up what an action would take: a count with a first and a last ID. The console's code uses it too.

import type { Affected } from './api.js'

export const NOTHING: Affected = spanOf([])

export function spanOf(ids: readonly string[]): Affected {
  return { count: ids.length, firstId: ids.at(0) ?? null, lastId: ids.at(-1) ?? null }
}

export function joinSpans(earlier: Affected, later: Affected): Affected {
  const count = earlier.count + later.count
  return { count, firstId: earlier.firstId ?? later.firstId, lastId: later.lastId ?? earlier.lastId }
}

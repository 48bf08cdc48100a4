// Adds up the causes that the steps of a scan have counted. The console's code uses it too.

import type { Cause } from './queue-api.js'

const CAUSES_MAX = 500

/** The most frequent first. */
export function mergeCauses(parts: readonly Cause[]): Cause[] {
  const merged = new Map<string, Cause>()
  for (const part of parts) {
    const known = merged.get(part.cause)
    merged.set(part.cause, known === undefined ? part : { ...known, count: known.count + part.count })
  }
  return [...merged.values()].sort((a, b) => b.count - a.count).slice(0, CAUSES_MAX)
}

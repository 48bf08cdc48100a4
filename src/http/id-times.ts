// Tells the entry IDs that are Unix ms from counters and the like. The console's code uses it too.

/** From 1973 to 2286. Counters and Unix seconds lie below that, and several numbers packed into one lie above. */
const [TIME_MIN_MS, TIME_MAX_MS] = [1e11, 1e13]

export function isTimeId(id: string): boolean {
  const ms = Number.parseInt(id)
  return ms >= TIME_MIN_MS && ms < TIME_MAX_MS
}

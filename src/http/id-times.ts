// Tells the entry IDs that are Unix ms from counters and the like. The console's code uses it too.

/** From 1973 to 2286. Counters and Unix seconds lie below that, and several numbers packed into one lie above. */
const [TIME_MIN_MS, TIME_MAX_MS] = [1e11, 1e13]

export function isTimeId(id: string): boolean {
  const ms = Number.parseInt(id)
  return ms >= TIME_MIN_MS && ms < TIME_MAX_MS
}

/** Such as 20270108 or 202701081200, which are valid IDs too. */
export function isCompactDate(text: string): boolean {
  return /^(19|20)\d\d(0[1-9]|1[0-2])(0[1-9]|[12]\d|3[01])(\d{4}|\d{6})?$/.test(text)
}

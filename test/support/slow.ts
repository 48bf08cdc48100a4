// The mark of a case that `npm test` leaves to `npm test -- --slow`.

/** Options for an outermost `t.test(name, SLOW, body)`. Spread them to add others: `{ ...SLOW, skip }`. */
export const SLOW = { slow: true } as const

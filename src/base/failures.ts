// Two things to do with an expected error: take it for the absence of a result, or explain it to the operator.

import { UsageError } from './errors.js'

/** What `work` gives, or undefined if it throws an error of that class. */
export function unlessThrown<T>(kind: new (...args: never[]) => Error, work: () => T): T | undefined {
  try {
    return work()
  } catch (error) {
    if (error instanceof kind) return undefined
    throw error
  }
}

/** What `work` gives. @throws UsageError with the text that `explain` makes of the message of any error */
export function orExplain<T>(work: () => T, explain: (why: string) => string): T {
  try {
    return work()
  } catch (error) {
    throw new UsageError(explain((error as Error).message))
  }
}

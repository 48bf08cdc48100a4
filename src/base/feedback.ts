// From when on V8 notes what a function meets. By itself it does so only after the first calls, so what only those
// did is unknown to the code that it compiles: a server's second stream made it throw away all of XADD, and compile
// for half a second (docs/decisions/0031). Used by: main.

import { setFlagsFromString } from 'node:v8'

/** For all functions that are first called from now on. */
export function learnFromFirstCalls(): void {
  setFlagsFromString('--no-lazy-feedback-allocation')
}

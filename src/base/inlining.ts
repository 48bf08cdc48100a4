// How much V8 compiles into one function. Its own bound is made for pages that must start at once; a command passes
// through dozens of small functions, and what is called instead of inlined makes its arguments objects on the heap
// and checks all shapes anew (docs/decisions/0028). Used by: main.

import { setFlagsFromString } from 'node:v8'

/** Of the bytecode of all functions that are inlined into one; V8's own is 920. */
const INLINED_BYTES_MAX = 4600

/** For all that is compiled from now on. */
export function inlineWidely(): void {
  setFlagsFromString(`--max-inlined-bytecode-size-cumulative=${INLINED_BYTES_MAX}`)
}

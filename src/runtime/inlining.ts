// How much V8 compiles into one function. Its own bound is made for pages that must start at once; a command passes
// through dozens of small functions, and what is called instead of inlined makes its arguments objects on the heap
// and checks all shapes anew (docs/decisions/0028). Used by: main, exec/script-host.

import { setFlagsFromString } from 'node:v8'

/** Of the bytecode of all functions that are inlined into one; V8's own is 920. */
const INLINED_BYTES_MAX = 4600
/** A script's path is that of EVALSHA and of a command inside it. Others would only pay for it (decision 0034). */
const SCRIPT_INLINED_BYTES_MAX = 9200

/** Otherwise the server runs inside somebody else's program, whose flags are theirs. */
let isOurProcess = false

/** For all that is compiled from now on. */
export function inlineWidely(): void {
  isOurProcess = true
  setBound(INLINED_BYTES_MAX)
}

/** Wider still, once there are scripts; nothing without inlineWidely(). */
export function inlineForScripts(): void {
  if (isOurProcess) setBound(SCRIPT_INLINED_BYTES_MAX)
}

function setBound(bytes: number): void {
  setFlagsFromString(`--max-inlined-bytecode-size-cumulative=${bytes}`)
  setFlagsFromString(`--max-inlined-bytecode-size-absolute=${bytes}`)
}

// Has V8 collect garbage now. Used by: young-heap, exec/idle-memory.

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

type Collect = (only?: { type: 'minor' } | { type: 'major'; flavor: 'last-resort' }) => void

let collect: Collect | undefined

/** V8 has no other door to a collection than the function that this flag brings into contexts made from then on. */
function door(): Collect {
  setFlagsFromString('--expose-gc')
  const found = runInNewContext('gc') as Collect
  setFlagsFromString('--no-expose-gc')
  return found
}

/** Of the whole heap, in one pause. */
export function collectGarbage(): void {
  collect ??= door()
  collect()
}

/** As collectGarbage(), and waits until unreachable buffers are freed, which the next collection of any kind does. */
export function collectAndFree(): void {
  collectGarbage()
  collectYoung()
}

/** Slower, and also releases the empty pages that newer versions of V8 keep. Older ones ignore the flavor. */
export function collectAndShrink(): void {
  collect ??= door()
  collect({ type: 'major', flavor: 'last-resort' })
}

/** Of new objects alone. */
export function collectYoung(): void {
  collect ??= door()
  collect({ type: 'minor' })
}

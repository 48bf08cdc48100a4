// Verifies a store in a child process, because a corrupt or unreadable page can crash the process that reads it.

import { StringDecoder } from 'node:string_decoder'
import { ChildFailure, childOutput } from '../runtime/child-process.js'
import type { ChildOptions } from '../runtime/child-process.js'

export interface WalkJob {
  /** The directory of data.mdb. */
  readonly store: string
  /** Absent for a store that nothing writes, which is read at full speed and only up to the first finding. */
  readonly bytesPerSecond?: number
}

/** One line of the child's output. */
export type WalkEvent = { readonly finding: string } | { readonly fraction: number; readonly bytes: number }

/** The child crashed in the way that LMDB does on a corrupt page, or on one that the device cannot read. */
export class WalkCrash extends Error {}

/** What the child needs, about. */
export const WALK_MEMORY_BYTES = 96 << 20
/** A child that neither reads nor pauses for so long is stuck in a corrupt tree or on a dead device. */
const SILENCE_MS_MAX = 300_000

/** Resolves when the whole store has been read. Settles only once the child is gone. @throws WalkCrash, or any error */
export async function walkInChild(
  job: WalkJob,
  { log, signal }: Required<ChildOptions>,
  onEvent: (event: WalkEvent) => void,
): Promise<void> {
  signal.throwIfAborted()
  const stop = new AbortController()
  const either = AbortSignal.any([signal, stop.signal])
  using watchdog = setTimeout(() => stop.abort(new Error('the check of the store is stuck')), SILENCE_MS_MAX).unref()
  let hasBegun = false
  try {
    const decoder = new StringDecoder()
    let rest = ''
    for await (const chunk of childOutput(new URL('./walk-main.js', import.meta.url), job, { log, signal: either })) {
      hasBegun = true
      watchdog.refresh()
      const lines = (rest + decoder.write(chunk)).split('\n')
      rest = lines.pop()!
      for (const line of lines) onEvent(JSON.parse(line) as WalkEvent)
    }
  } catch (error) {
    either.throwIfAborted()
    if (!hasBegun || !(error instanceof ChildFailure) || !isCrash(error)) throw error
    throw new WalkCrash(`the store cannot be read: its reader ended with ${error.signal}`)
  }
}

function isCrash({ signal, message }: ChildFailure): boolean {
  // V8 and the allocator abort too, for lack of memory.
  return signal === 'SIGSEGV' || signal === 'SIGBUS' || (signal === 'SIGABRT' && /mdb\.c/.test(message))
}

// Asks V8 for a full garbage collection, through interfaces that need no flag and open no port.

import { createRequire } from 'node:module'
import { measureMemory } from 'node:vm'

let running: Promise<void> | undefined

/** Collects garbage in short steps between other work. An eager measurement is documented to start a collection. */
export async function collectInSteps(): Promise<void> {
  // Node warns once that the measurement is experimental, which no operator can act on.
  const { emitWarning } = process
  process.emitWarning = () => undefined
  let measured: Promise<unknown>
  try {
    measured = measureMemory({ execution: 'eager' })
  } finally {
    process.emitWarning = emitWarning
  }
  await measured
}

/** Collects in one pause, which also shrinks the heap. Does nothing in a Node without inspector. */
export function collectGarbage(): Promise<void> {
  if (!process.features.inspector) return Promise.resolve()
  return (running ??= new Promise(resolve => {
    const { Session } = createRequire(import.meta.url)('node:inspector') as typeof import('node:inspector')
    const session = new Session()
    session.connect()
    // The immediate also wakes the event loop, which runs the collection as a task.
    setImmediate(() => undefined)
    session.post('HeapProfiler.collectGarbage', () => {
      // V8 holds a lock of the session while it calls back.
      setImmediate(() => {
        session.disconnect()
        running = undefined
        resolve()
      })
    })
  }))
}

// Asks V8 for a full garbage collection through the inspector protocol, which needs no flag and opens no port.

import { createRequire } from 'node:module'

let running: Promise<void> | undefined

/** Resolves when the heap has shrunk and unreachable buffers are freed. Does nothing in a Node without inspector. */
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

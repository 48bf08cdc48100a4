// Waits for a condition by polling, with a deadline.

import { setTimeout as sleep } from 'node:timers/promises'

/** Far more than a loaded machine needs, and less than the runner allows a file. */
const PATIENCE_MS = 180_000
const PAUSE_MS_MIN = 5
const PAUSE_MS_MAX = 100

type Poll<T> = () => T | Promise<T>
type Truthy<T> = Exclude<T, false | null | undefined>

/** Resolves with the first truthy result. An exception counts as "not yet", and the last one is reported. */
export function until<T>(poll: Poll<T>): Promise<Truthy<T>>
export function until<T>(what: string, poll: Poll<T>): Promise<Truthy<T>>
export async function until<T>(what: string | Poll<T>, poll = what as Poll<T>): Promise<Truthy<T>> {
  for (const deadline = performance.now() + PATIENCE_MS; ;) {
    const began = performance.now()
    let failure = ''
    try {
      const result = await poll()
      if (result) return result as Truthy<T>
    } catch (error) {
      failure = `: ${String(error)}`
    }
    const now = performance.now()
    if (now > deadline) throw new Error(`gave up waiting until ${what}${failure}`)
    // A costly poll is repeated less often, so that it leaves the CPU to what it waits for.
    await sleep(Math.min(Math.max(10 * (now - began), PAUSE_MS_MIN), PAUSE_MS_MAX))
  }
}

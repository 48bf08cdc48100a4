// Decides whether a test file catches a fault: it must fail or hang with the fault, and pass without it.

import { setTimeout as sleep } from 'node:timers/promises'
import type { FileResult } from './processes.js'

/** Many faults make a test wait for ever. After this time, a run is compared with one without the fault. */
const SUSPICION_MS = 30_000
/** A file hangs only if it takes this many times as long as without the fault. A busy machine explains less. */
const HANG_FACTOR = 10

export type Verdict = { kind: 'missed' } | { kind: 'caught' | 'broken'; failure: string }

/** @param withFault must end its processes when the signal is aborted */
export async function judge(
  file: string,
  withFault: (signal: AbortSignal) => Promise<FileResult>,
  withoutFault: () => Promise<FileResult>,
  suspicionMs = SUSPICION_MS,
): Promise<Verdict> {
  const stop = new AbortController()
  const began = performance.now()
  const running = withFault(stop.signal)
  const resultBy = (ms: number) =>
    Promise.race([running, sleep(Math.max(began + ms - performance.now(), 0), undefined, { signal: stop.signal })])
  try {
    let faulty = await resultBy(suspicionMs)
    if (faulty !== undefined && faulty.failure === undefined) return { kind: 'missed' }
    const intact = await withoutFault()
    if (intact.failure !== undefined) return { kind: 'broken', failure: intact.failure }
    faulty ??= await resultBy(intact.ms * HANG_FACTOR)
    if (faulty === undefined) return { kind: 'caught', failure: `${file} > hangs` }
    return faulty.failure === undefined ? { kind: 'missed' } : { kind: 'caught', failure: faulty.failure }
  } finally {
    stop.abort()
    await Promise.allSettled([running])
  }
}

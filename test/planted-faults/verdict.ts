// Decides whether a test file catches a fault: it must fail with the fault, and pass without it.

import type { FileResult } from './processes.js'

/** As in scripts/test.mjs. */
export const FULL_LIMIT_MS = 300_000
/** Many faults make a test wait for ever. */
export const SHORT_LIMIT_MS = 45_000
/** A file hangs only if it has taken this many times as long as without the fault. */
const HANG_FACTOR = 3

export type Verdict = { kind: 'missed' } | { kind: 'caught' | 'broken'; failure: string }

export async function judge(
  withFault: (timeoutMs: number) => Promise<FileResult>,
  withoutFault: () => Promise<FileResult>,
): Promise<Verdict> {
  let faulty = await withFault(SHORT_LIMIT_MS)
  if (faulty.failure === undefined) return { kind: 'missed' }
  const intact = await withoutFault()
  if (intact.failure !== undefined) return { kind: 'broken', failure: intact.failure }
  if (faulty.isTimeout && intact.ms * HANG_FACTOR > SHORT_LIMIT_MS) {
    faulty = await withFault(Math.min(Math.ceil(intact.ms * HANG_FACTOR), FULL_LIMIT_MS))
  }
  return faulty.failure === undefined ? { kind: 'missed' } : { kind: 'caught', failure: faulty.failure }
}

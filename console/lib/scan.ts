// Goes through a long list in steps, and shows what it has found so far.

import { useEffect, useState } from 'react'
import type { StreamRef } from '../../src/http/api.js'
import { mergeCauses } from '../../src/http/causes.js'
import type { Cause, JobFilter } from '../../src/http/queue-api.js'
import { get, hasCode, isTransient, sleep, streamRef } from './client.js'
import { rights } from './session.js'

const RETRY_MS = 2000

export interface Scan<T> {
  readonly found?: T
  readonly isComplete?: boolean
  readonly error?: Error
}

export interface Tally {
  /** The cursor from which a change takes the jobs that were counted. */
  readonly start: string
  readonly count: number
  readonly causes: readonly Cause[]
}

/** `inputs` identifies the list: when it changes, or after a transient error, the scan starts again. */
export function useScan<T>(inputs: unknown, steps: () => AsyncIterable<T>): Scan<T> {
  const key = JSON.stringify(inputs)
  const [state, setState] = useState<Scan<T> & { key?: string }>({})
  useEffect(() => {
    let isCurrent = true
    const run = async (): Promise<void> => {
      let found: T | undefined
      for await (found of steps()) {
        if (!isCurrent) return
        setState({ key, found })
      }
      if (isCurrent) setState({ key, found, isComplete: true })
    }
    const fail = async (error: Error): Promise<void> => {
      if (isCurrent) setState({ key, error })
      const [refused, isForbidden] = [rights.get(), hasCode(error, 'forbidden')]
      const mustWait = (): boolean => isCurrent && isForbidden && rights.get() === refused
      do await sleep(RETRY_MS)
      while (mustWait())
      if (isCurrent && (isForbidden || isTransient(error))) run().catch(fail)
    }
    run().catch(fail)
    return () => void (isCurrent = false)
  }, [key])
  return state.key === key ? state : {}
}

/** Counts the jobs that match. @param start a starting cursor */
export function useTally(queue: StreamRef, filter: JobFilter, start: string): Scan<Tally> {
  const target = streamRef(queue)
  return useScan([target, filter, start], async function* () {
    let tally: Tally = { start, count: 0, causes: [] }
    for (let cursor = start; ;) {
      const { count, causes, next } = await get('/api/queue-tally', { ...target, ...filter, cursor })
      yield (tally = { start, count: tally.count + count, causes: mergeCauses([...tally.causes, ...causes]) })
      if (next === null) return
      cursor = next
    }
  })
}

// Counts the jobs that match a filter, and then changes them. Both start at one cursor, which leaves out later jobs.

import type { Affected, JobChange, StreamRef } from '../../src/http/api.js'
import type { JobFilter } from '../../src/http/queue-api.js'
import { joinSpans, NOTHING } from '../../src/http/spans.js'
import { get, post } from './client.js'

export type JobSelection = StreamRef & JobFilter & { readonly change: JobChange }

export interface CountedJobs extends Affected {
  readonly start: string
  /** The matching jobs that the change cannot take. */
  readonly left: number
}

export async function* countMatching(selection: JobSelection, from?: string): AsyncGenerator<CountedJobs> {
  const { db, stream, state } = selection
  const start = from ?? (await get('/api/queue-cursor', { db, stream, state })).cursor
  for (let [cursor, span, left] = [start, NOTHING, 0]; ;) {
    const step = await get('/api/queue-span', { ...selection, cursor })
    yield { start, left: (left += step.left), ...(span = joinSpans(span, step)) }
    if (step.next === null) return
    cursor = step.next
  }
}

/** Yields the number of jobs that each step has changed. */
export async function* changeMatching(selection: JobSelection, start: string): AsyncGenerator<number> {
  for (let cursor = start; ;) {
    const { count, next } = await post('/api/change-matching', { ...selection, cursor })
    yield count
    if (next === null) return
    cursor = next
  }
}

// Fills a page with the matches of a search, step by step, however long that takes. Unlike a query, it is not polled.

import { useEffect, useState } from 'react'
import type { Paging, SearchPage } from '../../src/http/api.js'
import { isTransient, PAGE_SIZE, sleep } from './client.js'
import { POLL_MS, useRevision, useTrouble } from './query.js'

export type SearchStep<T> = (paging: Paging) => Promise<SearchPage<T>>

export interface Search<T> {
  /** The sum of the steps so far. */
  readonly page?: SearchPage<T>
  readonly error?: Error
  readonly state: 'running' | 'stopped' | 'full' | 'done' | 'failed'
  readonly toggle: () => void
}

interface Progress<T> extends Pick<Search<T>, 'page' | 'error'> {
  readonly key?: string
  readonly isStopped?: boolean
}

function stateOf<T>({ page, error, isStopped }: Progress<T>): Search<T>['state'] {
  if (error !== undefined && !isTransient(error)) return 'failed'
  if (page?.next === null) return 'done'
  if (page?.items.length === PAGE_SIZE) return 'full'
  return isStopped ? 'stopped' : 'running'
}

function joined<T>(page: SearchPage<T> | undefined, step: SearchPage<T>): SearchPage<T> {
  const searched = step.searched === undefined ? undefined : (page?.searched ?? 0) + step.searched
  return { ...step, items: [...(page?.items ?? []), ...step.items], searched }
}

/** `inputs` identifies the search. It starts again when they change, and after an action. */
export function useSearch<T>(inputs: unknown, cursor: string | undefined, load: SearchStep<T>): Search<T> {
  const key = JSON.stringify([inputs, cursor, useRevision()])
  const [latest, setLatest] = useState<Progress<T>>({})
  const progress = latest.key === key ? latest : {}
  const { page, error, isStopped } = progress
  const state = stateOf(progress)

  // Each result causes the next step.
  useEffect(() => {
    if (state !== 'running') return
    let isCurrent = true
    void (async () => {
      if (error !== undefined) await sleep(POLL_MS)
      if (!isCurrent) return
      const result = await load({ cursor: page?.next ?? cursor, count: PAGE_SIZE - (page?.items.length ?? 0) }).then(
        step => ({ page: joined(page, step) }),
        (failure: Error) => ({ page, error: failure }),
      )
      if (isCurrent) setLatest({ key, ...result })
    })()
    return () => void (isCurrent = false)
  }, [key, state, page, error])
  useTrouble(state === 'running' ? error : undefined)
  return { page, error, state, toggle: () => setLatest({ key, page, isStopped: !isStopped }) }
}

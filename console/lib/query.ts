// Loads and polls data for a component: one request at a time, and no polling while the tab is hidden.

import { useEffect, useLayoutEffect, useRef, useState } from 'react'
import type { GetRoutes, Page, Paging } from '../../src/http/api.js'
import { ApiError, fillPage, get } from './client.js'
import { useRoute } from './route.js'
import { Store, useStore } from './store.js'

const POLL_MS = 2000
const TICK_MS = 1000
/** As an interval: load once, and again only after an action or a transient error. */
export const ONCE = Infinity

/** After a transient error, `data` is the last good result. */
export interface Query<T> {
  readonly data?: T
  readonly error?: Error
}

const revision = new Store(0)
export const refreshAll = (): void => revision.set(revision.get() + 1)

const isTransient = (error?: Error): boolean =>
  error instanceof ApiError && (error.code === 'unreachable' || error.code === 'unavailable')

/** `inputs` identifies the data: when it changes, the previous result is dropped. */
export function useQuery<T>(
  inputs: unknown,
  load: (signal: AbortSignal, previous?: T) => Promise<T>,
  intervalMs = POLL_MS,
): Query<T> {
  const key = JSON.stringify(inputs)
  const currentRevision = useStore(revision)
  const [state, setState] = useState<Query<T> & { key?: string }>({})
  const query = state.key === key ? state : {}

  const reload = useLatest(async (signal: AbortSignal) => {
    const result = await load(signal, query.data).then(
      data => ({ data }),
      (error: Error) => ({ error, data: isTransient(error) ? query.data : undefined }),
    )
    if (!signal.aborted) setState({ key, ...result })
  })
  const isDue = useLatest((waitedMs: number) => {
    // Each denied request would add to the server's ACL log.
    if (document.hidden || (query.error instanceof ApiError && query.error.code === 'forbidden')) return false
    return waitedMs >= (isTransient(query.error) ? POLL_MS : intervalMs)
  })

  useEffect(() => {
    const controller = new AbortController()
    const { signal } = controller
    void (async () => {
      while (!signal.aborted) {
        await reload(signal)
        for (let waitedMs = 0; !signal.aborted && !isDue(waitedMs); waitedMs += TICK_MS) {
          await new Promise(resolve => setTimeout(resolve, TICK_MS))
        }
      }
    })()
    return () => controller.abort()
  }, [key, currentRevision])
  return query
}

export function useGet<P extends keyof GetRoutes>(
  path: P,
  input: GetRoutes[P]['input'],
  intervalMs?: number,
): Query<GetRoutes[P]['output']> {
  return useQuery([path, input], () => get(path, input), intervalMs)
}

/** The page of a list that the URL's cursor names. `inputs` identifies the list. @param maxMs as in fillPage() */
export function usePage<T>(
  inputs: unknown,
  load: (paging: Paging) => Promise<Page<T>>,
  intervalMs?: number,
  maxMs?: number,
): Query<Page<T>> {
  const { cursor } = useRoute().params
  return useQuery([inputs, cursor], signal => fillPage(cursor, signal, load, maxMs), intervalMs)
}

/** Lets a long-running effect call the `callback` of the latest render. */
function useLatest<A, R>(callback: (argument: A) => R): (argument: A) => R {
  const latest = useRef(callback)
  useLayoutEffect(() => {
    latest.current = callback
  })
  return argument => latest.current(argument)
}

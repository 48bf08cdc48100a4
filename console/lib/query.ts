// Loads and polls data for a component: one request at a time, and no polling while the tab is hidden.

import { useEffect, useLayoutEffect, useRef, useState } from 'react'
import type { GetRoutes, Page, Paging } from '../../src/http/api.js'
import { fillPage, get, hasCode, isOutage, isTransient, sleep } from './client.js'
import { reportTrouble } from './freshness.js'
import { useRoute } from './route.js'
import { rights } from './session.js'
import { Store, useStore } from './store.js'

export const POLL_MS = 2000
const TICK_MS = 250
const TYPING_PAUSE_MS = 200
/** A costly query rests so many times as long as it took. */
const REST_FACTOR = 5
const REST_MS_MAX = 15_000
/** Data is marked as old from this age on. */
const OLD_MS = 4500
/** As an interval: load once, and again only after an action, a restart or a transient error. */
export const ONCE = Infinity

/** During an outage, `data` is the last good result. */
export interface Query<T> {
  readonly data?: T
  readonly error?: Error
  /** When `data` was loaded, by the browser's clock. Present only once that is too long ago. */
  readonly oldSinceMs?: number
}

/** The time between loads. Without one, it depends on the cost of the query. */
type Interval<T> = number | undefined | ((data?: T) => number | undefined)

const revision = new Store(0)
export const refreshAll = (): void => revision.set(revision.get() + 1)
/** Changes with each refreshAll(). */
export const useRevision = (): number => useStore(revision)

/** `inputs` identifies the data: when it changes, the previous result is dropped. */
export function useQuery<T>(
  inputs: unknown,
  load: (signal: AbortSignal, previous?: T) => Promise<T>,
  interval?: Interval<T>,
): Query<T> {
  const key = JSON.stringify(inputs)
  const currentRevision = useRevision()
  const [state, setState] = useState<Query<T> & { key?: string; loadedMs?: number }>({})
  const query = state.key === key ? state : {}
  const { data, error, loadedMs } = query

  const rightsAtLoad = useRef('')
  const reload = useLatest(async (signal: AbortSignal) => {
    rightsAtLoad.current = rights.get()
    const result = await load(signal, data).then(
      loaded => ({ data: loaded, loadedMs: Date.now() }),
      (failure: Error) => ({ ...(isOutage(failure) && { data, loadedMs }), error: failure }),
    )
    if (!signal.aborted) setState({ key, ...result })
  })
  const restMs = useLatest((tookMs: number) => {
    if (document.hidden) return Infinity
    // Each denied request would add to the server's ACL log.
    if (hasCode(error, 'forbidden')) return rights.get() === rightsAtLoad.current ? Infinity : 0
    if (isTransient(error)) return POLL_MS
    return (
      (typeof interval === 'function' ? interval(data) : interval) ??
      Math.min(Math.max(POLL_MS, REST_FACTOR * tookMs), REST_MS_MAX)
    )
  })

  useEffect(() => {
    const controller = new AbortController()
    const { signal } = controller
    void (async () => {
      while (!signal.aborted) {
        const startMs = performance.now()
        await reload(signal)
        const endMs = performance.now()
        do await sleep(TICK_MS)
        while (!signal.aborted && performance.now() - endMs < restMs(endMs - startMs))
      }
    })()
    return () => controller.abort()
  }, [key, currentRevision])
  useTrouble(error)
  return { data, error, oldSinceMs: useIsOld(loadedMs) ? loadedMs : undefined }
}

function useIsOld(loadedMs: number | undefined): boolean {
  const [oldMs, setOldMs] = useState<number>()
  useEffect(() => {
    const timer = setTimeout(() => setOldMs(loadedMs), OLD_MS)
    return () => clearTimeout(timer)
  }, [loadedMs])
  return oldMs === loadedMs
}

/** Marks the whole page as old for as long as the error is an outage. */
export function useTrouble(error: Error | undefined): void {
  const source = useRef(null)
  useEffect(() => reportTrouble(source, isOutage(error) ? error : undefined), [error])
  useEffect(() => () => reportTrouble(source, undefined), [])
}

export function useGet<P extends keyof GetRoutes>(
  path: P,
  input: GetRoutes[P]['input'],
  intervalMs?: number,
): Query<GetRoutes[P]['output']> {
  return useQuery([path, input], () => get(path, input), intervalMs)
}

/** The page of a list that the URL's cursor names. `inputs` identifies the list. */
export function usePage<T>(inputs: unknown, load: (paging: Paging) => Promise<Page<T>>): Query<Page<T>> {
  const { cursor } = useRoute().params
  return useQuery([inputs, cursor], signal => fillPage(cursor, signal, load))
}

/** The value, once the user has stopped typing. */
export function useDebounced<T>(value: T): T {
  const [settled, setSettled] = useState(value)
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), TYPING_PAUSE_MS)
    return () => clearTimeout(timer)
  }, [value])
  return settled
}

/** Lets a long-running effect call the `callback` of the latest render. */
function useLatest<A, R>(callback: (argument: A) => R): (argument: A) => R {
  const latest = useRef(callback)
  useLayoutEffect(() => {
    latest.current = callback
  })
  return argument => latest.current(argument)
}

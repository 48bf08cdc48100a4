// The view and its filters live in the URL's fragment, as in `#/stream?db=0&stream=jobs`, so any view can be shared.

import type { GroupRef, PrefixRef, StreamRef } from '../../src/http/api.js'
import { Store, useStore } from './store.js'

export interface Route {
  readonly view: string
  readonly params: Readonly<Record<string, string | undefined>>
}

function parseLocation(): Route {
  const [, view, query] = /^#?\/?([^?]*)(.*)/.exec(location.hash)!
  return { view, params: Object.fromEntries(new URLSearchParams(query)) }
}

export const route = new Store(parseLocation())
addEventListener('hashchange', () => route.set(parseLocation()))

export const useRoute = (): Route => useStore(route)

export function queryString(params: object): string {
  const defined = Object.entries(params).filter(([, value]) => value !== undefined)
  return defined.length === 0 ? '' : `?${new URLSearchParams(defined)}`
}

export const href = (view: string, params: object = {}): string => `#/${view}${queryString(params)}`
export const streamHref = ({ db, stream }: StreamRef, more?: object): string => href('stream', { db, stream, ...more })
export const groupHref = ({ db, stream, group }: GroupRef, more?: object): string =>
  href('group', { db, stream, group, ...more })
export const jobHref = ({ db, stream }: StreamRef, id: string, more?: object): string =>
  href('job', { db, stream, id, ...more })
export const queueHref = ({ db, stream }: StreamRef, more?: object): string => href('queue', { db, stream, ...more })
export const prefixHref = ({ db, prefix, group }: PrefixRef & { group?: string }): string =>
  href('prefix', { db, prefix, group })

type HistoryMethod = 'pushState' | 'replaceState'

export function navigate(hash: string, method: HistoryMethod = 'pushState'): void {
  history[method](null, '', hash)
  route.set(parseLocation())
}

/** Changes parameters of the current view, and returns to its first page unless `cursor` is among them. */
export function setParams(changes: object, method?: HistoryMethod): void {
  const { view, params } = route.get()
  navigate(href(view, { ...params, cursor: undefined, ...changes }), method)
}

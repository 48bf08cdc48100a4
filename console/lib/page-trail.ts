// Cursors only lead forward, so the tab remembers the page that each one came from. That outlasts a reload.

import { href } from './route.js'
import type { Route } from './route.js'

const KEY = 'millrace-pages'
const PAGES_MAX = 500

/** Null for the first page. */
type Trail = [page: string, previous: string | null][]

function read(): Trail {
  try {
    return JSON.parse(sessionStorage.getItem(KEY) ?? '[]') as Trail
  } catch {
    return []
  }
}

const trail = new Map(read())
const pageOf = ({ view, params }: Route): string => href(view, Object.fromEntries(Object.entries(params).sort()))

/** The cursor of the page before this one: null for the first page, and undefined if it is not known. */
export const previousOf = (route: Route): string | null | undefined => trail.get(pageOf(route))

export function notePrevious(route: Route, cursor: string | undefined): void {
  trail.set(pageOf(route), cursor ?? null)
  try {
    sessionStorage.setItem(KEY, JSON.stringify([...trail].slice(-PAGES_MAX)))
  } catch {
    // Without storage, the trail lasts until a reload.
  }
}

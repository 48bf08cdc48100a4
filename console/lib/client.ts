// Typed requests to the server's JSON API.

import type {
  ApiFailure,
  EntrySelection,
  GetRoutes,
  GroupRef,
  Page,
  PostRoutes,
  PrefixGroupRef,
  SessionInfo,
  StreamRef,
} from '../../src/http/api.js'
import { plainError } from './error-text.js'
import { queryString } from './route.js'
import { Store } from './store.js'

const TIMEOUT_MS = 30_000
export const PAGE_SIZE = 50
const PAGE_FILL_MS = 500

export class ApiError extends Error {
  constructor(
    readonly code: ApiFailure['code'] | 'unreachable',
    message: string,
  ) {
    super(message)
  }
}

export const hasCode = (error: Error | undefined, ...codes: ApiError['code'][]): boolean =>
  error instanceof ApiError && codes.includes(error.code)

/** The whole server does not answer. */
export const isOutage = (error?: Error): boolean => hasCode(error, 'unreachable', 'unavailable')
/** Trying again may help. */
export const isTransient = (error?: Error): boolean => isOutage(error) || hasCode(error, 'shard-down')

export const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms))

/** The server's reason, once it asks for a login. */
export const loginRequired = new Store<string | undefined>(undefined)
const requireLogin = (reason?: string): void => loginRequired.set(loginRequired.get() ?? reason)

/** A relative path works under a proxy's prefix. Unlike the page's URL, this base never has credentials. */
const urlOf = (path: string): URL => new URL(`.${path}`, location.origin + location.pathname)

export async function request<T>(
  path: string,
  init: RequestInit,
  read: (response: Response) => Promise<unknown> = response => response.json(),
): Promise<T> {
  let response: Response
  let body: unknown
  try {
    response = await fetch(urlOf(path), { signal: AbortSignal.timeout(TIMEOUT_MS), ...init })
    body = await (response.ok ? read(response) : response.json())
  } catch {
    const advice = init.method === 'POST' ? 'Check whether the action took effect before you repeat it.' : 'Retrying…'
    throw new ApiError('unreachable', `The server did not answer. ${advice}`)
  }
  // The server tells this only once, because it then clears the cookie.
  if (path === '/api/session') requireLogin((body as SessionInfo).loginEnded)
  if (response.ok) return body as T
  // A proxy in front of a server that is down answers by itself.
  const { code = response.status >= 502 ? 'unreachable' : 'internal', message = `HTTP status ${response.status}` } =
    body as Partial<ApiFailure>
  if (response.status === 401 && path !== '/api/login') requireLogin(message)
  throw new ApiError(code, plainError(message))
}

export function get<P extends keyof GetRoutes>(path: P, input: GetRoutes[P]['input']): Promise<GetRoutes[P]['output']> {
  return request(path + queryString(input), {})
}

export function post<P extends keyof PostRoutes>(
  path: P,
  input: PostRoutes[P]['input'],
): Promise<PostRoutes[P]['output']> {
  return request(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(input) })
}

/** The browser saves the file as it comes. It would not say why the server refuses, so a trial request goes first. */
export async function download(selection: EntrySelection): Promise<void> {
  const path = `/api/download${queryString(selection)}`
  await request(path, {}, async ({ body }) => body?.cancel())
  Object.assign(document.createElement('a'), { href: urlOf(path).href, download: '' }).click()
}

/** Joins the short pages of a filtered list. The result is empty only at the end of the list. */
export async function fillPage<T>(
  cursor: string | undefined,
  signal: AbortSignal,
  load: (paging: { cursor?: string; count: number }) => Promise<Page<T>>,
): Promise<Page<T>> {
  const startMs = performance.now()
  let items: readonly T[] = []
  let absentShards: readonly number[] = []
  for (;;) {
    const { items: more, next, ...page } = await load({ cursor, count: PAGE_SIZE - items.length })
    items = items.concat(more)
    absentShards = absentShards.concat(page.absentShards ?? [])
    const tookMs = performance.now() - startMs
    const enough = items.length >= (tookMs < PAGE_FILL_MS ? PAGE_SIZE : 1)
    if (next === null || enough || signal.aborted) return { items, next, absentShards }
    cursor = next
  }
}

export const streamRef = ({ db, stream }: StreamRef): StreamRef => ({ db, stream })
export const groupRef = ({ db, stream, group }: GroupRef): GroupRef => ({ db, stream, group })
export const prefixGroupRef = ({ db, prefix, group }: PrefixGroupRef): PrefixGroupRef => ({ db, prefix, group })

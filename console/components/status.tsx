// Badges, notices, and the loading, empty and error states.

import { createContext, use } from 'react'
import type { ReactNode } from 'react'
import type { Action, Gathered } from '../../src/http/api.js'
import { ApiError, isOutage } from '../lib/client.js'
import { plainError } from '../lib/error-text.js'
import { capitalize, localTime } from '../lib/format.js'
import { outage, serverHealth } from '../lib/freshness.js'
import type { Query } from '../lib/query.js'
import { useStore } from '../lib/store.js'

export type Tone = 'ok' | 'warning' | 'critical' | 'neutral'

export function Badge({ tone, children }: { tone: Tone; children: ReactNode }): ReactNode {
  return <span className={`badge ${tone}`}>{children}</span>
}

/** A judgement of health. It is withdrawn while the page is old. */
export function Verdict(props: { tone: Tone; children: ReactNode }): ReactNode {
  return useStore(outage) === undefined ? <Badge {...props} /> : <Badge tone="neutral">Unknown</Badge>
}

export function ReadOnlyBadge({ allowed }: { allowed: readonly Action[] }): ReactNode {
  return allowed.length === 0 && <Badge tone="neutral">Read-only</Badge>
}

export function Notice({ tone, title, children }: { tone: Tone; title?: string; children?: ReactNode }): ReactNode {
  return (
    <div className={`notice ${tone}`}>
      {title && <strong>{title}</strong>}
      <div>{children}</div>
    </div>
  )
}

export function WriteRefusal({ reply }: { reply?: string | null }): ReactNode {
  return (
    reply && (
      <Notice tone="critical" title="This node refuses writes">
        {capitalize(plainError(reply))}
      </Notice>
    )
  )
}

/** The shards that the enclosing data lack. */
const AbsentShards = createContext<readonly number[]>([])

export function Empty(props: { title: string; children: ReactNode }): ReactNode {
  const absent = use(AbsentShards)
  const which = absent.length === 1 ? `Shard ${absent[0]} does` : `Shards ${absent.join(', ')} do`
  const { title, children } =
    absent.length === 0
      ? props
      : { title: 'Nothing on the shards that answer', children: `${which} not answer, and may have what you look for.` }
  return (
    <div className="empty">
      <strong>{title}</strong>
      <p>{children}</p>
    </div>
  )
}

const EXPLANATIONS: Partial<Record<ApiError['code'], readonly [title: string, advice?: string]>> = {
  unreachable: ['Connection lost'],
  unavailable: ['The server is not ready'],
  'shard-down': ['A shard does not answer', 'This view renews itself when the shard is back.'],
  forbidden: ['Not permitted', 'Log in as another user, or ask an administrator for access.'],
  'not-found': ['Not found', 'It may have been deleted, or it may be in another database.'],
  moved: ['On another node', 'Open the console of the node that has this stream.'],
}

export function ErrorNotice({ error, note }: { error?: Error; note?: string }): ReactNode {
  if (error === undefined) return null
  const [title, advice] = (error instanceof ApiError && EXPLANATIONS[error.code]) || []
  return (
    <div className="notice critical" role="alert">
      {title && <strong>{title}</strong>}
      <p>{capitalize(error.message)}</p>
      <p className="muted">{note ?? advice}</p>
    </div>
  )
}

const clockTime = (ms: number): string => localTime(ms).slice(11)

/** Is on every page. @param isHost it names the troubles of its shards elsewhere */
export function ServerNotice({ isHost }: { isHost?: boolean }): ReactNode {
  const [trouble, health] = [useStore(outage), useStore(serverHealth)]
  if (trouble !== undefined) {
    const note = `What you see is out of date, from before ${clockTime(trouble.sinceMs)}. It will renew itself.`
    return (
      <div className="outage">
        <ErrorNotice error={trouble.error} note={note} />
      </div>
    )
  }
  if (isHost || health === undefined || health.state === 'ready') return null
  return (
    <Notice tone="critical" title={capitalize(health.state.replace('-', ' '))}>
      {health.message}
    </Notice>
  )
}

/** Leaves outages to the ServerNotice. */
export function Loaded<T>({ query, children }: { query: Query<T>; children: (data: T) => ReactNode }): ReactNode {
  const { data, error, oldSinceMs } = query
  if (error !== undefined && !isOutage(error)) return <ErrorNotice error={error} />
  if (data === undefined)
    return (
      <p className="empty muted" aria-busy>
        Loading…
      </p>
    )
  return (
    <>
      {oldSinceMs !== undefined && <small className="as-of">Not updated since {clockTime(oldSinceMs)}</small>}
      <AbsentShards value={(data as Gathered).absentShards ?? []}>{children(data)}</AbsentShards>
    </>
  )
}

// Badges, notices, and the loading, empty and error states.

import type { ReactNode } from 'react'
import { ApiError } from '../lib/client.js'
import { capitalize } from '../lib/format.js'
import type { Query } from '../lib/query.js'

export type Tone = 'ok' | 'warning' | 'critical' | 'neutral'

export function Badge({ tone, children }: { tone: Tone; children: ReactNode }): ReactNode {
  return <span className={`badge ${tone}`}>{children}</span>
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
        {reply}
      </Notice>
    )
  )
}

export function Empty({ title, children }: { title: string; children: ReactNode }): ReactNode {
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
  forbidden: ['Not permitted', 'Log in as another user, or ask an administrator for access.'],
  'not-found': ['Not found', 'It may have been deleted, or it may be in another database.'],
  moved: ['On another node', 'Open the console of the node that has this stream.'],
}

export function ErrorNotice({ error, stale }: { error?: Error; stale?: boolean }): ReactNode {
  if (error === undefined) return null
  const [title, advice] = (error instanceof ApiError && EXPLANATIONS[error.code]) || []
  return (
    <div className="notice critical" role="alert">
      {title && <strong>{title}</strong>}
      <p>{capitalize(error.message)}</p>
      <p className="muted">{stale ? 'The data below is out of date.' : advice}</p>
    </div>
  )
}

export function Loaded<T>({
  query: { data, error },
  children,
}: {
  query: Query<T>
  children: (data: T) => ReactNode
}): ReactNode {
  return (
    <>
      <ErrorNotice error={error} stale={data !== undefined} />
      {data !== undefined
        ? children(data)
        : !error && (
            <p className="empty muted" aria-busy>
              Loading…
            </p>
          )}
    </>
  )
}

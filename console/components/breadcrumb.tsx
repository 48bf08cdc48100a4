// The links from a stream, group, entry, queue or job up to its parents.

import type { ReactNode } from 'react'
import { href, queueHref, streamHref } from '../lib/route.js'
import { Name } from './layout.js'

export function Breadcrumb({ db, stream }: { db: number; stream?: string }): ReactNode {
  return (
    <>
      <a href={href('streams', { db })}>Database {db}</a> /{' '}
      {stream !== undefined && (
        <>
          <a href={streamHref({ db, stream })}>
            <Name value={stream} />
          </a>{' '}
          /
        </>
      )}
    </>
  )
}

export function QueueBreadcrumb({ db, stream }: { db: number; stream?: string }): ReactNode {
  return (
    <>
      <a href={href('queues')}>Queues</a> / {db !== 0 && `Database ${db} / `}
      {stream !== undefined && (
        <>
          <a href={queueHref({ db, stream })}>
            <Name value={stream} />
          </a>{' '}
          /
        </>
      )}
    </>
  )
}

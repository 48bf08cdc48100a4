// The links from a stream, group, entry, queue or job up to its parents.

import type { ReactNode } from 'react'
import { href, queueHref, streamHref } from '../lib/route.js'
import { NameLink } from './layout.js'

export function Breadcrumb({ db, stream }: { db: number; stream?: string }): ReactNode {
  return (
    <>
      <a href={href('streams', { db })}>Database {db}</a> /{' '}
      {stream !== undefined && (
        <>
          <NameLink href={streamHref({ db, stream })} value={stream} /> /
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
          <NameLink href={queueHref({ db, stream })} value={stream} /> /
        </>
      )}
    </>
  )
}

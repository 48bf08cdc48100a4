// The links from a stream, group or entry up to its parents.

import type { ReactNode } from 'react'
import { href, streamHref } from '../lib/route.js'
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

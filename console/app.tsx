// The console's frame: the session, the navigation bar, and the view that the URL names.

import { useEffect, useLayoutEffect, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import type { SessionInfo } from '../src/http/api.js'
import { DialogHost } from './components/dialog.js'
import { useSubmit } from './components/form.js'
import { ShardTroubles } from './components/host-shards.js'
import { Name } from './components/layout.js'
import { showShortcuts, useShortcuts } from './components/shortcuts.js'
import { Badge, Empty, Loaded, ServerNotice } from './components/status.js'
import { get, loginRequired, post } from './lib/client.js'
import { startHeartbeat } from './lib/freshness.js'
import { POLL_MS, refreshAll, useQuery } from './lib/query.js'
import { href, useRoute } from './lib/route.js'
import type { Route } from './lib/route.js'
import { hostShards, rights } from './lib/session.js'
import { useStore } from './lib/store.js'
import { toggleTheme } from './lib/theme.js'
import { ClusterView } from './views/cluster.js'
import { EntryView } from './views/entries.js'
import { GroupView } from './views/group.js'
import { JobSearchBox, JobSearchView, JobView } from './views/job.js'
import { LoginView } from './views/login.js'
import { MailboxesView } from './views/mailboxes.js'
import { OverviewView } from './views/overview.js'
import { PrefixView } from './views/prefix.js'
import { PrefixesView } from './views/prefixes.js'
import { QueueView } from './views/queue.js'
import { QueuesView } from './views/queues.js'
import { StreamView } from './views/stream.js'
import { StreamsView } from './views/streams.js'

/** Each section links to the first of its views. */
const SECTIONS = {
  Overview: [''],
  Queues: ['queues', 'queue', 'jobs', 'job'],
  Streams: ['streams', 'stream', 'group', 'entry'],
  Prefixes: ['prefixes', 'prefix'],
  Mailboxes: ['mailboxes'],
  Cluster: ['cluster'],
}

interface FrameProps {
  readonly session: SessionInfo
  readonly onLogin: () => void
}

function viewOf({ view, params }: Route, session: SessionInfo): ReactNode {
  const { stream, prefix, group, id } = params
  const db = Number(params.db ?? 0)
  if (view === '') return <OverviewView hostShards={session.hostShards?.length} />
  if (view === 'cluster') return <ClusterView />
  // A host adds up the figures of its shards.
  const isOneShard = session.clusterEnabled && session.hostShards === undefined
  if (view === 'streams') return <StreamsView db={db} databases={session.databases} clustered={isOneShard} />
  if (view === 'queues') return <QueuesView clustered={isOneShard} />
  if (view === 'mailboxes') return <MailboxesView clustered={isOneShard} />
  if (view === 'prefixes') return <PrefixesView clustered={isOneShard} />
  if (view === 'prefix' && prefix !== undefined)
    return <PrefixView target={{ db, prefix, group }} clustered={isOneShard} />
  if (view === 'jobs' && id !== undefined) return <JobSearchView job={id} clustered={isOneShard} />
  if (stream !== undefined) {
    if (view === 'job' && id !== undefined) return <JobView target={{ db, stream }} job={id} />
    if (view === 'queue') return <QueueView target={{ db, stream }} />
    if (view === 'stream') return <StreamView target={{ db, stream }} />
    if (view === 'group' && group !== undefined) return <GroupView target={{ db, stream, group }} />
    if (view === 'entry' && id !== undefined) return <EntryView target={{ db, stream }} id={id} />
  }
  return (
    <Empty title="No such page">
      The link may be incomplete. <a href={href('')}>Go to the overview</a>.
    </Empty>
  )
}

function Logout({ user }: { user: string }): ReactNode {
  const { error, onSubmit } = useSubmit(async () => {
    await post('/api/logout', {})
    location.reload()
  })
  return (
    <form className="row" onSubmit={onSubmit}>
      <Name value={user} />
      {error && <Badge tone="critical">Logout failed</Badge>}
      <button className="quiet">Log out</button>
    </form>
  )
}

function TopBar({ session, onLogin }: FrameProps): ReactNode {
  const { view } = useRoute()
  return (
    <header className="topbar">
      <a className="brand" href={href('')} title={`Millrace ${session.version}`}>
        <img src="icon.svg" alt="" width={26} height={26} />
        Millrace
      </a>
      <nav className="tabs" aria-label="Main">
        {Object.entries(SECTIONS).map(([label, views]) => (
          <a key={label} href={href(views[0])} aria-current={views.includes(view) ? 'page' : undefined}>
            {label}
          </a>
        ))}
      </nav>
      <JobSearchBox />
      <div className="row">
        <button className="quiet" aria-label="Keyboard shortcuts" title="Keyboard shortcuts" onClick={showShortcuts}>
          <kbd>?</kbd>
        </button>
        <button className="quiet" aria-label="Switch theme" title="Switch theme" onClick={toggleTheme}>
          <svg width={18} height={18} aria-hidden>
            <circle cx={9} cy={9} r={7.5} fill="none" stroke="currentColor" strokeWidth={1.5} />
            <path d="M9 2a7 7 0 0 1 0 14z" fill="currentColor" />
          </svg>
        </button>
        {session.loggedIn ? (
          <Logout user={session.user ?? ''} />
        ) : (
          <button className="quiet" onClick={onLogin}>
            Log in
          </button>
        )}
      </div>
    </header>
  )
}

function Frame(props: FrameProps): ReactNode {
  const route = useRoute()
  const { db, stream, prefix, group, id } = route.params
  const page = href(route.view, stream === undefined ? { prefix } : { db, stream, group, id })
  const main = useRef<HTMLElement>(null)
  const isHost = props.session.hostShards !== undefined
  useShortcuts()
  useEffect(() => startHeartbeat(isHost, refreshAll), [])
  useLayoutEffect(() => {
    main.current?.focus({ preventScroll: true })
    scrollTo(0, 0)
  }, [page])
  return (
    <>
      <TopBar {...props} />
      <main key={page} ref={main} tabIndex={-1}>
        <ServerNotice isHost={isHost} />
        <ShardTroubles />
        {viewOf(route, props.session)}
      </main>
      <DialogHost />
    </>
  )
}

async function loadSession(): Promise<SessionInfo> {
  const session = await get('/api/session', {})
  if (session.hostShards !== undefined) hostShards.set(session.hostShards)
  if (session.rights !== rights.get()) rights.set(session.rights)
  return session
}

export function App(): ReactNode {
  const query = useQuery('session', loadSession, POLL_MS)
  const [wantsLogin, setWantsLogin] = useState(false)
  const reason = useStore(loginRequired)
  if (reason !== undefined || query.data?.user === null) return <LoginView reason={reason} />
  if (wantsLogin) return <LoginView onCancel={() => setWantsLogin(false)} />
  if (query.data === undefined)
    return (
      <main>
        <ServerNotice />
        <Loaded query={query}>{() => null}</Loaded>
      </main>
    )
  return <Frame session={query.data} onLogin={() => setWantsLogin(true)} />
}

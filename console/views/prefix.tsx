// One prefix: a group of it as one queue, with its worst streams and dead letters, and its options.

import type { ReactNode } from 'react'
import { GROUP_OPTIONS } from 'millrace-shared/policy-options'
import type { PrefixDetail, PrefixQueueDetail, PrefixRef } from '../../src/http/api.js'
import { ActionButton } from '../components/dialog.js'
import { GroupTable, SEVERITIES, SeverityBadge } from '../components/group-table.js'
import { Card, Heading, Name, Stat } from '../components/layout.js'
import { Empty, Loaded, Notice, ReadOnlyBadge } from '../components/status.js'
import { capitalize, count, duration, pauseText, plural } from '../lib/format.js'
import { policyRows } from '../lib/policy-options.js'
import { useGet } from '../lib/query.js'
import { href, prefixHref } from '../lib/route.js'
import { PrefixLetters } from './dead-letters.js'
import { RedriveDialog } from './letter-actions.js'
import { PausePrefix } from './pause.js'
import { OptionList } from './policy.js'
import { AddPrefixGroup, DestroyPrefixGroup, EditPrefixGroup, MovePrefixGroup } from './prefix-actions.js'
import { PrefixRetention } from './prefix-retention.js'
import { ShardNotice } from './prefixes.js'

/** A group without its own DEADLETTER may still have letters, if an enclosing or a nested prefix sets that option. */
const keepsLetters = ({ policy, deadLetters }: PrefixQueueDetail): boolean =>
  policy.deadLetter !== null || (policy.maxDeliver !== null && policy.exhausted !== 'discard') || deadLetters > 0

function Figures({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  const { lag, pending, readyStreams, waitingStreams, idleMs, blockedReaders } = queue
  return (
    <dl className="stats">
      <Stat label="Backlog" value={count(queue.backlog)} note={`${count(lag)} unread, ${count(pending)} pending`} />
      <Stat
        label="Streams"
        value={count(queue.streams)}
        note={`${count(readyStreams)} ready, ${count(waitingStreams)} waiting for a timer`}
      />
      <Stat
        label="Oldest entry"
        value={duration(queue.oldestMs)}
        note={`${plural(queue.stuckStreams, 'stream')} stuck`}
      />
      <Stat label="Dead letters" value={count(queue.deadLetters)} note="waiting for a redrive" />
      <Stat
        label="Last read"
        value={idleMs === null ? 'None' : blockedReaders > 0 ? 'Now' : `${duration(idleMs)} ago`}
        note={idleMs === null ? 'on this node since its start' : `${plural(blockedReaders, 'worker')} waiting`}
      />
    </dl>
  )
}

function Queue({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  const [reason, ...otherReasons] = queue.reasons.map(capitalize)
  return (
    <>
      {reason && (
        <Notice tone={SEVERITIES[queue.severity].tone} title={reason}>
          {otherReasons.map(text => (
            <p key={text}>{text}</p>
          ))}
        </Notice>
      )}
      {queue.policy.pauseMs !== null && <Notice tone="neutral" title={pauseText(queue.policy.pauseMs)} />}
      <Figures queue={queue} />
      {keepsLetters(queue) && <PrefixLetters queue={queue} />}
      <Card title="Worst streams">
        {queue.worst.length > 0 ? (
          <GroupTable groups={queue.worst} />
        ) : (
          <Empty title="No streams to show">Streams with unfinished entries appear here, worst first.</Empty>
        )}
      </Card>
      <Card title="Delivery policy" tools={<EditPrefixGroup queue={queue} />}>
        <OptionList rows={policyRows(GROUP_OPTIONS, queue.policy)} />
      </Card>
    </>
  )
}

function Details({ detail }: { detail: PrefixDetail }): ReactNode {
  const { db, prefix, groups, queue } = detail
  return (
    <>
      {groups.length > 0 && (
        <nav className="tabs" aria-label="Groups">
          {groups.map(group => (
            <a
              key={group}
              href={prefixHref({ db, prefix, group })}
              aria-current={group === queue?.group ? 'page' : undefined}
            >
              <Name value={group} />
            </a>
          ))}
        </nav>
      )}
      {detail.adopting && <Notice tone="neutral">Present streams are being adopted, so totals may still grow.</Notice>}
      {detail.scanning && queue && (
        <Notice tone="neutral">The server is still reading its streams, so some in trouble may be missing.</Notice>
      )}
      {queue ? (
        <Queue queue={queue} />
      ) : (
        <Notice tone="neutral">
          This prefix has no group. It sets defaults for {plural(detail.streams, 'stream')}.
        </Notice>
      )}
      <PrefixRetention detail={detail} />
    </>
  )
}

function Actions({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  return (
    <>
      <ReadOnlyBadge allowed={queue.allowed} />
      <PausePrefix queue={queue} />
      <MovePrefixGroup queue={queue} />
      <DestroyPrefixGroup queue={queue} />
      <ActionButton
        action="redrive-prefix"
        on={queue}
        label="Redrive"
        dialog={<RedriveDialog group={queue} />}
        primary={queue.deadLetters > 0}
        unavailable={!keepsLetters(queue) && 'This group has no dead-letter stream'}
      />
    </>
  )
}

export function PrefixView(props: { target: PrefixRef & { group?: string }; clustered: boolean }): ReactNode {
  const { target } = props
  const query = useGet('/api/prefix', target)
  const queue = query.data?.queue
  return (
    <>
      <Heading
        title={target.prefix}
        parents={
          <>
            <a href={href('prefixes')}>Prefixes</a> / {target.db !== 0 && `Database ${target.db} /`}
          </>
        }
        badge={queue && <SeverityBadge severity={queue.severity} />}
      >
        {queue && <Actions queue={queue} />}
        {query.data && <AddPrefixGroup detail={query.data} />}
      </Heading>
      {props.clustered && <ShardNotice />}
      <Loaded query={query}>{detail => <Details detail={detail} />}</Loaded>
    </>
  )
}

// The overview: the server's live plots, and the mailbox shards, job queues and consumer groups in trouble.

import type { ReactNode } from 'react'
import type { Overview } from '../../src/http/api.js'
import { Chart } from '../components/chart.js'
import type { ChartSpec } from '../components/chart.js'
import { GroupTable, MoreInTrouble, SEVERITIES } from '../components/group-table.js'
import { ShardChoice } from '../components/host-shards.js'
import { Card, Heading } from '../components/layout.js'
import { PrefixTable } from '../components/prefix-table.js'
import { Badge, Loaded, Notice, Verdict, WriteRefusal } from '../components/status.js'
import { get, hasCode } from '../lib/client.js'
import { bytes, capitalize, compact, duration, latency, plural } from '../lib/format.js'
import { useGet, useQuery } from '../lib/query.js'
import { href, setParams, useRoute } from '../lib/route.js'
import { hostShards as shardHealth } from '../lib/session.js'
import { useStore } from '../lib/store.js'
import { TroubledMailboxes } from './mailboxes.js'
import { QueueTable } from './queues.js'

const SAMPLES_MAX = 600
const PREFIXES_MAX = 5
const QUEUES_MAX = 25
/** So many are loaded, to tell how many of those that are not shown are in trouble. */
const COUNTED_MAX = 100

const RATES: ChartSpec = {
  title: 'Commands',
  format: compact,
  series: [
    ['commands', 'all'],
    ['adds', 'add'],
    ['reads', 'read'],
    ['acks', 'ack'],
    ['errors', 'errors'],
  ],
}
const LATENCY: ChartSpec = {
  title: 'Latency',
  format: latency,
  series: [
    ['latencyP99Us', 'p99'],
    ['latencyP50Us', 'median'],
  ],
}
const MEMORY: ChartSpec = { title: 'Memory', format: bytes, series: [['memoryBytes', 'used']] }
const DISK: ChartSpec = {
  title: 'Disk',
  format: bytes,
  series: [
    ['diskBytes', 'used'],
    ['journalBytes', 'journal'],
    ['storeLiveBytes', 'live'],
    ['storeFreeBytes', 'free pages'],
    ['storeReturnedBytes', 'returned'],
  ],
}
const COLD_READS: ChartSpec = {
  title: 'Cold reads',
  format: compact,
  series: [
    ['coldReads', 'all'],
    ['blockingColdReads', 'blocking'],
  ],
}
const COLD_LATENCY: ChartSpec = {
  title: 'Cold read latency',
  format: latency,
  series: [
    ['coldReadP99Us', 'p99'],
    ['coldReadP50Us', 'median'],
  ],
}
const COLD_BYTES: ChartSpec = { title: 'Cold data read', format: bytes, series: [['coldReadBytes', 'records']] }

async function loadOverview(shard: number | undefined, previous?: Overview): Promise<Overview> {
  const latest = await get('/api/overview', { sinceMs: previous?.samples.at(-1)?.atMs, shard })
  // The server's clock may have stepped back.
  const kept =
    previous?.samples.filter(({ atMs }) => atMs <= latest.nowMs && atMs > latest.nowMs - SAMPLES_MAX * 1000) ?? []
  return { ...latest, samples: kept.concat(latest.samples) }
}

function Charts({ samples, memoryBudgetBytes, diskQuotaBytes, diskAvailableBytes }: Overview): ReactNode {
  const diskNote =
    diskQuotaBytes === null ? `used, ${bytes(diskAvailableBytes)} free` : `of ${bytes(diskQuotaBytes)} quota`
  return (
    <>
      <div className="charts">
        <Chart spec={RATES} samples={samples} note="per second" />
        <Chart spec={LATENCY} samples={samples} note="99th percentile" />
        <Chart
          spec={MEMORY}
          samples={samples}
          note={memoryBudgetBytes > 0 ? `of ${bytes(memoryBudgetBytes)} budget` : 'no budget'}
        />
        <Chart spec={DISK} samples={samples} note={diskNote} />
      </div>
      {samples.some(({ coldReads }) => coldReads > 0) && (
        <div className="charts three">
          <Chart spec={COLD_READS} samples={samples} note="per second" />
          <Chart spec={COLD_LATENCY} samples={samples} note="99th percentile" />
          <Chart spec={COLD_BYTES} samples={samples} note="per second" />
        </div>
      )}
    </>
  )
}

/** Shows nothing to a user who has no prefix group, or may not see any. */
function PrefixGroups(): ReactNode {
  const { queues = [], truncated } = useGet('/api/prefixes', { count: COUNTED_MAX }).data ?? {}
  return (
    queues.length > 0 && (
      <Card
        title="Prefix groups"
        tools={(truncated || queues.length > PREFIXES_MAX) && <a href={href('prefixes')}>Show all</a>}
      >
        <PrefixTable queues={queues.slice(0, PREFIXES_MAX)} />
        <MoreInTrouble hidden={queues.slice(PREFIXES_MAX)} truncated={truncated} noun="group" href={href('prefixes')} />
      </Card>
    )
  )
}

function Ranking({ hidesIfEmpty }: { hidesIfEmpty: boolean }): ReactNode {
  const { params } = useRoute()
  const by = params.by === 'lag' || params.by === 'age' ? params.by : undefined
  // Job queues have their own table, but no group may be missing from those that are furthest behind.
  const query = useGet('/api/groups', { count: 100, queues: by ? undefined : false, by })
  const totals = Object.entries(SEVERITIES).map(([severity, { tone, label }]) => {
    const { groups = [], truncated } = query.data ?? {}
    const total = groups.filter(group => group.severity === severity).length
    const isCut = truncated && (by !== undefined || groups.at(-1)?.severity === severity)
    return (
      total > 0 && (
        <Badge key={severity} tone={tone}>
          {label}: {total}
          {isCut && '+'}
        </Badge>
      )
    )
  })
  const order = (
    <select
      aria-label="Rank by"
      value={by ?? ''}
      onChange={event => setParams({ by: event.target.value || undefined })}
    >
      <option value="">Worst first</option>
      <option value="lag">Most unread first</option>
      <option value="age">Oldest first</option>
    </select>
  )
  if (hidesIfEmpty && by === undefined && query.data?.groups.length === 0 && !query.data.scanning) return null
  return (
    <Card
      title="Consumer groups"
      tools={
        <>
          {totals}
          {order}
        </>
      }
    >
      <Loaded query={query}>
        {({ groups, scanning, truncated }) => (
          <>
            {scanning && (
              <Notice tone="neutral">The server is still scanning its streams, so some groups may be missing.</Notice>
            )}
            <GroupTable groups={groups} />
            {truncated && (
              <footer className="muted">
                These groups {by ? 'are furthest behind' : 'need attention most'}. Find the others under Streams.
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** On a host, the plots show one shard, and the tables cover all shards. */
export function OverviewView({ hostShards }: { hostShards?: number }): ReactNode {
  const { params } = useRoute()
  const shard = hostShards === undefined ? undefined : Number(params.shard ?? 0)
  const query = useQuery<Overview>(['overview', shard], (_signal, previous) => loadOverview(shard, previous), 1000)
  const { data, error } = query
  const health = useStore(shardHealth).at(shard ?? 0) ?? data?.health
  const { groups: queues = [], truncated } = useGet('/api/groups', { count: COUNTED_MAX, queues: true }).data ?? {}
  return (
    <>
      <Heading title="Overview">
        {hostShards !== undefined && <ShardChoice shards={hostShards} chosen={shard!} />}
        {data && (
          <span className="muted">
            {capitalize(data.role)} · up {duration(data.uptimeMs)} · {plural(data.clients, 'client')}
          </span>
        )}
        {data?.health.state === 'ready' && health?.state === 'ready' && !data.writeRefusal && (
          <Verdict tone="ok">{shard === undefined ? 'Server' : 'Shard'} ready</Verdict>
        )}
      </Heading>
      <WriteRefusal reply={data?.writeRefusal} />
      {data?.health.alerts?.map(alert => (
        <Notice key={alert} tone="warning" title="Needs attention">
          {alert}
        </Notice>
      ))}
      {hasCode(error, 'forbidden') ? (
        <Notice tone="neutral">
          To see the server’s plots, your user needs permission to run <code>INFO</code>.
        </Notice>
      ) : (
        <Loaded query={query}>{overview => <Charts {...overview} />}</Loaded>
      )}
      <TroubledMailboxes />
      {queues.length > 0 && (
        <Card
          title="Job queues"
          tools={(truncated || queues.length > QUEUES_MAX) && <a href={href('queues')}>Show all</a>}
        >
          <QueueTable queues={queues.slice(0, QUEUES_MAX)} />
          <MoreInTrouble hidden={queues.slice(QUEUES_MAX)} truncated={truncated} noun="queue" href={href('queues')} />
        </Card>
      )}
      <PrefixGroups />
      <Ranking hidesIfEmpty={queues.length > 0} />
    </>
  )
}

// One tenant of a group, found by its name, and the dialog that purges it.

import type { ReactNode } from 'react'
import { TENANT_OPTIONS } from 'millrace-shared/policy-options'
import type { Affected, GroupDetail, PurgeBound, TenantDetail, TenantRef } from '../../src/http/api.js'
import { ActionButton } from '../components/dialog.js'
import { useSubmit } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { Card, Name } from '../components/layout.js'
import { PreviewDialog } from '../components/preview.js'
import { Badge, Loaded } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { get, groupRef, post } from '../lib/client.js'
import { count, duration, entryCount, pauseText, plural } from '../lib/format.js'
import { changeMatching, countMatching } from '../lib/matching-jobs.js'
import type { CountedJobs, JobSelection } from '../lib/matching-jobs.js'
import { policyRows } from '../lib/policy-options.js'
import { useGet } from '../lib/query.js'
import { setParams, useRoute } from '../lib/route.js'
import { PauseTenant } from './pause.js'

/** Its count includes the delayed jobs, which have no entry yet. */
export interface Purge extends Affected {
  readonly bound: PurgeBound
  readonly delayed?: CountedJobs
}

function delayedOf({ db, stream, tenant }: TenantRef): JobSelection {
  return { db, stream, tenant, state: 'scheduled', change: 'remove' }
}

export async function previewPurge(target: TenantRef, retries: boolean): Promise<Purge> {
  const entries = await get('/api/tenant-purge-preview', { ...target, retries })
  let delayed: CountedJobs | undefined
  for await (const step of entries.bound.withDelayed ? countMatching(delayedOf(target)) : []) delayed = step
  return { ...entries, delayed, count: entries.count + (delayed?.count ?? 0) }
}

function describe(entries: number, delayed: number): string {
  return delayed === 0 ? entryCount(entries) : `${entryCount(entries)} and ${plural(delayed, 'delayed job')}`
}

export function describePurge({ count: total, delayed }: Purge): string {
  return describe(total - (delayed?.count ?? 0), delayed?.count ?? 0)
}

/** Resolves with what it has taken, in words. The delayed jobs go first, so that none comes due between the two. */
export async function purgeTenant(target: TenantRef, { bound, delayed }: Purge): Promise<string> {
  let removed = 0
  for await (const more of delayed?.count ? changeMatching(delayedOf(target), delayed.start) : []) removed += more
  return describe((await post('/api/tenant-purge', { ...target, bound })).count, removed)
}

function PurgeDialog({ target, isQueue }: { target: TenantRef; isQueue: boolean }): ReactNode {
  const run = async (_: FormValues, purge: Purge | null): Promise<string> =>
    `Purged ${await purgeTenant(target, purge!)}.`
  const preview = (values: FormValues): Promise<Purge> => previewPurge(target, 'retries' in values)
  return (
    <PreviewDialog title="Purge the tenant" verb="Purge" what={describePurge} {...{ target, preview, run }} destructive>
      <p>
        Every entry of <Name value={target.tenant} /> that this group has not delivered yet counts as done, and no
        worker will get it. {isQueue && 'Its delayed jobs are removed.'} Entries in flight, schedules and what arrives
        from now on stay.
      </p>
      <label>
        <input type="checkbox" name="retries" /> Also purge the entries that wait for a retry
      </label>
    </PreviewDialog>
  )
}

function ownLimits({ limits }: TenantDetail): string {
  const rows = policyRows(TENANT_OPTIONS, { ...limits, pauseMs: null }).filter(({ text }) => text !== '')
  const texts = rows.map(({ label, text }) => `${label} ${text}`)
  return (limits.pauseMs ? [pauseText(limits.pauseMs), ...texts] : texts).join(', ') || 'None'
}

function Found({ group, tenant }: { group: GroupDetail; tenant: string }): ReactNode {
  const target = { ...groupRef(group), tenant }
  const query = useGet('/api/tenant', target)
  const columns: Column<TenantDetail>[] = [
    { label: 'Tenant', kind: 'wide', cell: () => <Name value={tenant} /> },
    {
      label: 'Limit',
      kind: 'compact',
      cell: ({ limitedBy }) => limitedBy && <Badge tone="warning">{limitedBy.toUpperCase()}</Badge>,
    },
    { label: 'Own limits', kind: 'text', cell: ownLimits },
    { label: 'Backlog', kind: 'number', cell: row => count(row.backlog) },
    { label: 'Oldest', kind: 'number', cell: row => duration(row.oldestMs) },
    { label: 'In flight', kind: 'number', cell: row => count(row.inFlight) },
  ]
  return (
    <Loaded query={query}>
      {detail => (
        <>
          <Table rows={[detail]} columns={columns} rowKey={() => tenant} empty={null} />
          <footer className="row end">
            <PauseTenant group={group} tenant={tenant} isPaused={Boolean(detail.limits.pauseMs)} />
            <ActionButton
              action="purge-tenant"
              on={group}
              label="Purge tenant"
              dialog={<PurgeDialog target={target} isQueue={group.queue !== undefined} />}
              unavailable={
                detail.backlog === detail.inFlight &&
                !group.queue?.counts.scheduled &&
                'No entry of this tenant is waiting'
              }
            />
          </footer>
        </>
      )}
    </Loaded>
  )
}

export function TenantFinder({ group }: { group: GroupDetail }): ReactNode {
  const { tenant } = useRoute().params
  const { onSubmit } = useSubmit(async values => setParams({ tenant: values.tenant || undefined }))
  const tools = (
    <form className="row" role="search" onSubmit={onSubmit}>
      <input
        key={tenant}
        name="tenant"
        aria-label="Tenant name"
        placeholder="Its exact name"
        autoComplete="off"
        defaultValue={tenant}
      />
      <button>Find</button>
    </form>
  )
  return (
    <Card title="One tenant" tools={tools}>
      {tenant !== undefined && <Found group={group} tenant={tenant} />}
    </Card>
  )
}

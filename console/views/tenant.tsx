// One tenant of a group, found by its name, and the dialog that purges it.

import type { ReactNode } from 'react'
import { PURGED_RETRIES_MAX, TENANT_OPTIONS } from 'millrace-client/shared/policy-options'
import type { GroupDetail, TenantDetail, TenantRef } from '../../src/http/api.js'
import { ActionButton } from '../components/dialog.js'
import { useSubmit } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { Card, Name } from '../components/layout.js'
import { PreviewDialog } from '../components/preview.js'
import { Badge, Loaded } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { get, groupRef, post } from '../lib/client.js'
import { count, duration, entryCount } from '../lib/format.js'
import { policyRows } from '../lib/policy-options.js'
import { useGet } from '../lib/query.js'
import { setParams, useRoute } from '../lib/route.js'
import { PauseTenant } from './pause.js'

/** Resolves with the number of purged entries. */
export async function purgeTenant(target: TenantRef, retries: boolean): Promise<number> {
  for (let total = 0; ;) {
    const { count: purged } = await post('/api/tenant-purge', { ...target, retries })
    total += purged
    if (!retries || purged < PURGED_RETRIES_MAX) return total
  }
}

function PurgeDialog({ target }: { target: TenantRef }): ReactNode {
  const run = async ({ retries }: FormValues): Promise<string> =>
    `Purged ${entryCount(await purgeTenant(target, retries !== undefined))}.`
  const preview = (values: FormValues) => get('/api/tenant-purge-preview', { ...target, retries: 'retries' in values })
  return (
    <PreviewDialog title="Purge the tenant" target={target} verb="Purge" preview={preview} run={run} destructive>
      <p>
        Every entry of <Name value={target.tenant} /> that this group has not delivered yet counts as done, and no
        worker will get it. That includes entries that arrive before you confirm. Entries in flight stay.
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
  return (limits.pauseMs ? [`Paused for another ${duration(limits.pauseMs)}`, ...texts] : texts).join(', ') || 'None'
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
              dialog={<PurgeDialog target={target} />}
              unavailable={detail.backlog === detail.inFlight && 'No entry of this tenant is waiting'}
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

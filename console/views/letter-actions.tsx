// The dialogs that redrive and purge dead letters.

import type { ReactNode } from 'react'
import type {
  DeadLetter,
  FieldSearch,
  GroupDetail,
  GroupRef,
  Page,
  Paging,
  PrefixQueueDetail,
} from '../../src/http/api.js'
import { spanOf } from '../../src/http/spans.js'
import { BulkDialog } from '../components/bulk-dialog.js'
import { Confirm } from '../components/dialog.js'
import { describeSearch, useFieldSearch } from '../components/field-search.js'
import { Field } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { Name } from '../components/layout.js'
import { Preview, PreviewDialog } from '../components/preview.js'
import { ApiError, get, groupRef, post, prefixGroupRef } from '../lib/client.js'
import { parseCount, plural } from '../lib/format.js'
import { useScan } from '../lib/scan.js'
import { describePurge, previewPurge, purgeTenant } from './tenant.js'
import type { Purge } from './tenant.js'

export type Owner = GroupDetail | PrefixQueueDetail

interface Matches {
  readonly count: number
  readonly batches: readonly { readonly stream: string; readonly letters: readonly string[] }[]
}

export function getLetters(group: Owner, input: FieldSearch & Paging): Promise<Page<DeadLetter>> {
  return 'prefix' in group
    ? get('/api/prefix-letters', { ...prefixGroupRef(group), ...input })
    : get('/api/dead-letters', { ...groupRef(group), ...input })
}

async function* findLetters(group: Owner, search: FieldSearch): AsyncGenerator<Matches> {
  const batches: Matches['batches'][number][] = []
  let count = 0
  let cursor: string | undefined
  do {
    const { items, next } = await getLetters(group, { ...search, cursor, count: 200 })
    for (const stream of new Set(items.map(letter => letter.stream))) {
      batches.push({ stream, letters: items.filter(letter => letter.stream === stream).map(({ id }) => id) })
    }
    yield { count: (count += items.length), batches }
    cursor = next ?? undefined
  } while (cursor !== undefined)
}

/** Repeats a batch, because one call may move only a part of it. */
async function* redriveLetters({ db, group }: Owner, { batches }: Matches): AsyncGenerator<number> {
  for (const batch of batches) {
    for (let left = batch.letters.length; left > 0;) {
      const { count } = await post('/api/redrive', { db, group, ...batch }).catch((error: unknown) => {
        if (error instanceof ApiError && error.code === 'not-found') return { count: 0 }
        throw error
      })
      yield count
      left = count === 0 ? 0 : left - count
    }
  }
}

function RedriveMatchesDialog({ group, search }: { group: Owner; search: FieldSearch }): ReactNode {
  const scan = useScan(search, () => findLetters(group, search))
  return (
    <BulkDialog
      target={group}
      verb="Redrive"
      past="Sent back"
      noun="dead letter"
      skipped="The others are gone, or their group cannot take them."
      scan={scan}
      steps={matches => redriveLetters(group, matches)}
    >
      <p>Only the letters that match the search return to this group, with a fresh delivery count.</p>
      <pre>{describeSearch(search)}</pre>
    </BulkDialog>
  )
}

/** One call may move fewer letters than requested. `wanted` ends the loop even if redriven letters fail again. */
async function redriveUpTo(wanted: number, send: (count: number) => Promise<{ count: number }>): Promise<string> {
  let moved = 0
  while (moved < wanted) {
    const { count } = await send(wanted - moved)
    if (count === 0) break
    moved += count
  }
  return `Sent ${plural(moved, 'dead letter')} back to the group.`
}

export function RedriveDialog({ group }: { group: Owner }): ReactNode {
  const search = useFieldSearch()
  if (search !== undefined) return <RedriveMatchesDialog group={group} search={search} />
  const run = (values: FormValues): Promise<string> => {
    const tenant = values.tenant || undefined
    return redriveUpTo(parseCount(values.count), count =>
      'prefix' in group
        ? post('/api/prefix-redrive', { ...prefixGroupRef(group), count, tenant })
        : post('/api/redrive', { ...groupRef(group), count, tenant }),
    )
  }
  return (
    <Confirm title="Redrive dead letters" target={group} verb="Redrive" run={run}>
      <p>
        Dead letters return to this group, oldest first, with a fresh delivery count. Fix the cause first, or they will
        fail again.
      </p>
      <Field
        label="Number of letters"
        name="count"
        inputMode="numeric"
        defaultValue={group.deadLetters || 100}
        required
      />
      {typeof group.policy?.fairBy === 'string' && (
        <Field label="Only of the tenant" hint="Leave it empty for all tenants" name="tenant" />
      )}
    </Confirm>
  )
}

interface LetterProps {
  /** The group that the letter comes from. */
  readonly target: GroupRef
  readonly letter: DeadLetter
}

export function RedriveLetterDialog({ target, letter }: LetterProps): ReactNode {
  const run = async (): Promise<string> => {
    const { count } = await post('/api/redrive', { ...target, letters: [letter.id] })
    if (count > 0) return 'Sent the dead letter back to the group.'
    throw new Error(
      'Nothing was sent back. The letter is gone or in another dead-letter stream, its ID is in use in the group, ' +
        'or the filter excludes it.',
    )
  }
  return (
    <Confirm title="Redrive the dead letter" target={target} verb="Redrive" run={run}>
      <p>
        The entry <code>{letter.originalId}</code> returns to this group with a fresh delivery count. The other letters
        stay.
      </p>
    </Confirm>
  )
}

export function PurgeLetterDialog(props: LetterProps & { mayPurgeTenant: boolean }): ReactNode {
  const { target, letter, mayPurgeTenant } = props
  const { tenant } = letter
  const run = async (_: FormValues, purge: Purge | null): Promise<string> => {
    const { count } = await post('/api/delete-letters', { ...target, letters: [letter.id] })
    const letters = plural(count, 'dead letter')
    if (purge === null) return `Purged ${letters}.`
    return `Purged ${letters} and ${await purgeTenant({ ...target, tenant: tenant! }, purge)}.`
  }
  const preview = ({ withTenant }: FormValues): Promise<Purge> | null =>
    withTenant ? previewPurge({ ...target, tenant: tenant! }, true) : null
  return (
    <PreviewDialog
      title="Purge the dead letter"
      {...{ target, preview, run }}
      what={describePurge}
      verb="Purge"
      destructive
      mayBeEmpty
    >
      <p>
        The letter of the entry <code>{letter.originalId}</code> is deleted, and can no longer be redriven.
      </p>
      <Preview of={spanOf([letter.id])} what="1 dead letter" />
      {tenant !== null && mayPurgeTenant && (
        <label>
          <input type="checkbox" name="withTenant" /> Also purge the undelivered entries and retries of the tenant{' '}
          <Name value={tenant} />
        </label>
      )}
    </PreviewDialog>
  )
}

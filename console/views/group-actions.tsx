// The dialogs that acknowledge, release, hand over and rewind a group's entries.

import type { ReactNode } from 'react'
import type {
  Affected,
  GroupDetail,
  PendingEntry,
  PendingFilter,
  RewindRequest,
  SeenDelivery,
} from '../../src/http/api.js'
import { joinSpans, spanOf } from '../../src/http/spans.js'
import { BulkDialog } from '../components/bulk-dialog.js'
import { Confirm } from '../components/dialog.js'
import { Field } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { Preview, PreviewDialog } from '../components/preview.js'
import { get, groupRef, post } from '../lib/client.js'
import { count, duration, entryCount, localTime, parsePosition, plural, positionText, timeOfId } from '../lib/format.js'
import { useScan } from '../lib/scan.js'
import { FilterText } from './pending-filter.js'

const REWIND_DEFAULT_MS = 300_000

export interface Selection {
  readonly group: GroupDetail
  readonly rows: readonly PendingEntry[]
  readonly onDone: () => void
}

const idsOf = (rows: readonly PendingEntry[]): string[] => rows.map(({ id }) => id)
const seen = ({ id, consumer, deliveries }: PendingEntry): SeenDelivery => ({ id, consumer, deliveries })

function outcomeOf(past: string, changed: number, total: number): string {
  if (changed === total) return `${past} ${entryCount(changed)}.`
  return `${past} ${count(changed)} of ${entryCount(total)}. The others have changed meanwhile.`
}

function SelectionDialog(
  props: Selection & { verb: string; past: string; destructive?: boolean; children: ReactNode } & {
    send(values: FormValues): Promise<{ count: number }>
  },
): ReactNode {
  const { group, rows, onDone, verb, past, send, destructive, children } = props
  const run = async (values: FormValues): Promise<string> => {
    const { count: changed } = await send(values)
    onDone()
    return outcomeOf(past, changed, rows.length)
  }
  return (
    <Confirm title={`${verb} ${entryCount(rows.length)}`} target={group} {...{ verb, run, destructive }}>
      {children}
      <Preview of={spanOf(idsOf(rows))} />
    </Confirm>
  )
}

export function AckDialog(props: Selection): ReactNode {
  const send = (): Promise<{ count: number }> => post('/api/ack', { ...groupRef(props.group), ids: idsOf(props.rows) })
  return (
    <SelectionDialog {...props} verb="Acknowledge" past="Acknowledged" send={send} destructive>
      <p>Acknowledged entries count as done. This group will not retry them, even if no worker has finished them.</p>
    </SelectionDialog>
  )
}

export function AckTrimmedDialog({ group, filter }: { group: GroupDetail; filter: PendingFilter }): ReactNode {
  const target = groupRef(group)
  const scan = useScan(target, async function* () {
    const pages: string[][] = []
    let span = spanOf([])
    let cursor: string | undefined
    do {
      const { items, next } = await get('/api/pending', { ...target, ...filter, trimmedOnly: true, cursor, count: 200 })
      if (items.length > 0) pages.push(idsOf(items))
      yield { pages, ...(span = joinSpans(span, spanOf(idsOf(items)))) }
      cursor = next ?? undefined
    } while (cursor !== undefined)
  })
  async function* steps({ pages }: { pages: string[][] }): AsyncGenerator<number> {
    for (const ids of pages) yield (await post('/api/ack', { ...target, ids })).count
  }
  const words = { verb: 'Acknowledge', past: 'Acknowledged', skipped: 'The others have changed meanwhile.' }
  return (
    <BulkDialog {...words} noun="trimmed entry" nouns="trimmed entries" {...{ target, scan, steps }} destructive>
      <p>Every pending entry without a payload will count as done. The other pending entries stay as they are.</p>
      <FilterText filter={filter} />
    </BulkDialog>
  )
}

export function ReleaseDialog(props: Selection): ReactNode {
  const { group, rows } = props
  const hasNoPolicy =
    group.policy !== null && Object.values({ ...group.policy, hold: null }).every(value => value === null)
  const send = (): Promise<{ count: number }> => post('/api/release', { ...groupRef(group), entries: rows.map(seen) })
  return (
    <SelectionDialog {...props} verb="Release" past="Released" send={send}>
      <p>
        Released entries lose their consumer, and the attempt does not count. If that consumer is still working, they
        may be processed twice.
      </p>
      {hasNoPolicy && (
        <p>
          This group has no delivery policy, so only a claim such as <code>XAUTOCLAIM</code> will get them. If your
          workers do not claim, choose <strong>Hand over</strong> instead.
        </p>
      )}
    </SelectionDialog>
  )
}

export function HandOverDialog({ group, rows, onDone }: Selection): ReactNode {
  const notOf = (name: string): PendingEntry[] => rows.filter(({ consumer }) => consumer !== name)
  const consumers = group.consumerList.filter(({ name }) => notOf(name).length > 0).sort((a, b) => a.idleMs - b.idleMs)
  const labels = consumers.map(({ name, idleMs }, index) => [index, `${name} (seen ${duration(idleMs)} ago)`])
  const recipientOf = ({ typed, to }: FormValues): string | undefined => typed || consumers[Number(to)]?.name
  const preview = (values: FormValues): Promise<Affected> | undefined => {
    const to = recipientOf(values)
    if (to === undefined) return undefined
    const own = rows.length - notOf(to).length
    const note = own === 0 ? undefined : `That consumer already owns ${entryCount(own)} of the selection.`
    return Promise.resolve({ ...spanOf(idsOf(notOf(to))), note })
  }
  const run = async (values: FormValues): Promise<string> => {
    const to = recipientOf(values)!
    const { count: changed } = await post('/api/hand-over', { ...groupRef(group), to, entries: notOf(to).map(seen) })
    onDone()
    return outcomeOf('Handed over', changed, notOf(to).length)
  }
  const hint = `The list has ${count(consumers.length)} of the group’s ${plural(group.consumers, 'consumer')}.`
  return (
    <PreviewDialog title="Hand over entries" target={group} verb="Hand over" preview={preview} run={run}>
      <p>
        The new consumer gets the entries when it reads its own pending ones, with the ID <code>0</code>. If the present
        consumer is still working, they may be processed twice.
      </p>
      {consumers.length > 0 && <Field label="New consumer" name="to" choices={Object.fromEntries(labels)} />}
      <Field label={consumers.length > 0 ? 'Or type its name' : 'Name of the new consumer'} name="typed" hint={hint} />
    </PreviewDialog>
  )
}

export function RewindDialog({ group }: { group: GroupDetail }): ReactNode {
  const { lastDeliveredId: position, hasTimeIds, nowMs } = group
  const requestOf = ({ from }: FormValues): RewindRequest => ({
    ...groupRef(group),
    from: parsePosition(from, hasTimeIds),
  })
  const run = async (values: FormValues): Promise<string> => {
    const request = requestOf(values)
    await post('/api/rewind', request)
    return `The group now reads from ${timeOfId(request.from) || request.from}.`
  }
  const preview = (values: FormValues): Promise<Affected> | undefined =>
    values.from ? get('/api/rewind-preview', requestOf(values)) : undefined
  const timeField = {
    hint: `Time zone: ${Intl.DateTimeFormat().resolvedOptions().timeZone}`,
    type: 'datetime-local',
    step: 1,
    defaultValue:
      timeOfId(position) && localTime(Math.min(Number.parseInt(position), nowMs) - REWIND_DEFAULT_MS).replace(' ', 'T'),
  }
  return (
    <PreviewDialog title="Rewind the group" target={group} verb="Rewind" preview={preview} run={run} destructive>
      <p>
        Entries from this point on are delivered again, even acknowledged ones.{' '}
        {position === '0-0'
          ? 'The group is still at the start.'
          : `The group has read up to ${positionText(position)}.`}
      </p>
      <Field label="Read again from" name="from" {...(hasTimeIds ? timeField : { placeholder: 'ID' })} />
    </PreviewDialog>
  )
}

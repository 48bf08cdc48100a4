// The dead jobs that match the filter, grouped by their errors.

import { useState } from 'react'
import type { ReactNode } from 'react'
import type { QueueDetail } from '../../src/http/api.js'
import type { Cause, JobFilter } from '../../src/http/queue-api.js'
import { ActionButton } from '../components/dialog.js'
import { Card } from '../components/layout.js'
import { count, plural } from '../lib/format.js'
import { queueHref } from '../lib/route.js'
import type { Tally } from '../lib/scan.js'
import { ChangeMatchingDialog } from './job-actions.js'
import { causeText } from './job-filter.js'

const ROWS_AT_FIRST = 5

export function Causes({ queue, filter, tally }: { queue: QueueDetail; filter: JobFilter; tally: Tally }): ReactNode {
  const [rowsMax, setRowsMax] = useState(ROWS_AT_FIRST)
  const { state, ...terms } = filter
  const linkTo = (cause?: string): string => queueHref(queue, { tab: state, ...terms, cause })
  const rows = tally.causes.slice(0, rowsMax)
  const others = rows.reduce((left, row) => left - row.count, tally.count)
  const itemOf = ({ cause, example, count: jobs }: Cause): ReactNode => (
    <li key={cause}>
      <strong className="number">{count(jobs)}</strong>
      <a className="clamped" href={linkTo(cause)} title={example && `For example: ${example}`}>
        <bdi>{causeText(cause)}</bdi>
      </a>
      <ActionButton
        action="retry"
        on={queue}
        label="Retry"
        name={`Retry the cause ${causeText(cause)}`}
        dialog={<ChangeMatchingDialog queue={queue} change="retry" filter={{ ...filter, cause }} start={tally.start} />}
      />
    </li>
  )
  if (tally.count === 0 && filter.cause === undefined) return null
  return (
    <Card title="Causes" tools={filter.cause !== undefined && <a href={linkTo()}>Show all causes</a>}>
      <ul className="causes">{rows.map(itemOf)}</ul>
      {others > 0 && (
        <footer className="row spread muted">
          {plural(others, 'job')} with other causes
          {rowsMax < tally.causes.length && <button onClick={() => setRowsMax(4 * rowsMax)}>Show more</button>}
        </footer>
      )}
    </Card>
  )
}

// The filter of a group's pending entries. It lives in the URL.

import type { ReactNode } from 'react'
import type { PendingFilter } from '../../src/http/api.js'
import { Field, useSubmit } from '../components/form.js'
import { Name } from '../components/layout.js'
import { ErrorNotice, Notice } from '../components/status.js'
import { exactDuration, parseDuration } from '../lib/format.js'
import { setParams, useRoute } from '../lib/route.js'

export function usePendingFilter(): PendingFilter {
  const { consumer, idle, from } = useRoute().params
  return { consumer, minIdleMs: idle === undefined ? undefined : Number(idle), from }
}

export function isFiltered({ consumer, minIdleMs, from }: PendingFilter): boolean {
  return (consumer ?? minIdleMs ?? from) !== undefined
}

/** Shows nothing without a filter. */
export function FilterText({ filter }: { filter: PendingFilter }): ReactNode {
  const { consumer, minIdleMs, from } = filter
  return (
    isFiltered(filter) && (
      <span>
        Only entries
        {consumer !== undefined && (
          <>
            {' '}
            of <Name value={consumer} />
          </>
        )}
        {minIdleMs !== undefined && ` that have been idle for ${exactDuration(minIdleMs)}`}
        {from !== undefined && ` from ${from} on`}.
      </span>
    )
  )
}

export function PendingFilterForm({ filter }: { filter: PendingFilter }): ReactNode {
  const { error, onSubmit } = useSubmit(async ({ consumer, idle }) => {
    const idleMs = idle.trim() === '' ? undefined : parseDuration(idle)
    setParams({ consumer: consumer || undefined, idle: idleMs, from: undefined })
  })
  const clear = (): void => setParams({ consumer: undefined, idle: undefined, from: undefined })
  const idle = filter.minIdleMs === undefined ? undefined : exactDuration(filter.minIdleMs)
  return (
    <>
      <form key={JSON.stringify(filter)} className="job-filter padded" onSubmit={onSubmit}>
        <Field
          label="Only of the consumer"
          name="consumer"
          placeholder="Its exact name"
          defaultValue={filter.consumer}
        />
        <Field label="Idle for at least" name="idle" placeholder="Such as 5 min" defaultValue={idle} />
        <button>Filter</button>
      </form>
      <ErrorNotice error={error} />
      {isFiltered(filter) && (
        <Notice tone="neutral">
          <FilterText filter={filter} />{' '}
          <button className="quiet" onClick={clear}>
            Show all
          </button>
        </Notice>
      )}
    </>
  )
}

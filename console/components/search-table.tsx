// The matches of a search, under a line that says how far it has come, and whether it has seen everything.

import type { ReactNode } from 'react'
import { count, entryCount, plural } from '../lib/format.js'
import { useRoute } from '../lib/route.js'
import { useSearch } from '../lib/search.js'
import type { Search, SearchStep } from '../lib/search.js'
import { Empty } from './status.js'
import { PagedTable } from './table.js'
import type { Column } from './table.js'

const NO_MATCH = (
  <Empty title="No match">The search is case-sensitive. A substring must match the stored spacing.</Empty>
)

const STATES: Record<Exclude<Search<unknown>['state'], 'failed'>, string> = {
  running: 'Searching…',
  stopped: 'Stopped before the end.',
  full: 'The page is full. Next searches further.',
  done: 'Searched to the end.',
}

function Progress({ search: { page, state, toggle } }: { search: Search<unknown> }): ReactNode {
  if (state === 'failed') return null
  const { items = [], searched, remaining = 0 } = page ?? {}
  const total = searched === undefined ? undefined : searched + remaining
  const part = remaining === 0 ? '' : `${count(searched ?? 0)} of `
  const isUnfinished = state === 'running' || state === 'stopped'
  return (
    <div className="row search-progress">
      <span role="status" aria-busy={state === 'running'}>
        <strong>{STATES[state]}</strong> {plural(items.length, 'match', 'matches')}
        {total !== undefined && ` in ${part}${entryCount(total)}`}
      </span>
      {isUnfinished && (
        <>
          <progress aria-label="Searched" value={searched ?? (state === 'running' ? undefined : 0)} max={total} />
          <button onClick={toggle}>{state === 'running' ? 'Stop' : 'Continue'}</button>
        </>
      )}
    </div>
  )
}

interface SearchTableProps<T> {
  /** Identifies the search. */
  readonly inputs: unknown
  readonly load: SearchStep<T>
  readonly columns: readonly Column<T>[]
  readonly rowKey: (row: T) => string
}

export function SearchTable<T>({ inputs, load, ...table }: SearchTableProps<T>): ReactNode {
  const search = useSearch(inputs, useRoute().params.cursor, load)
  const { page, error, state } = search
  const hasResult = state === 'failed' || state === 'done' || (page?.items.length ?? 0) > 0
  return (
    <>
      <Progress search={search} />
      <PagedTable {...table} query={{ data: page, error }} empty={NO_MATCH} isBlank={!hasResult} />
    </>
  )
}

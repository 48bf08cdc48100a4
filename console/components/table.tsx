// Tables, and paging with the cursor in the URL.

import type { ReactNode } from 'react'
import type { Page } from '../../src/http/api.js'
import { notePrevious, previousOf } from '../lib/page-trail.js'
import type { Query } from '../lib/query.js'
import { route, setParams, useRoute } from '../lib/route.js'
import { Loaded } from './status.js'

export interface Column<T> {
  readonly label: string
  /** On narrow screens, only 'text' and 'number' cells show their label. */
  readonly kind: 'text' | 'number' | 'name' | 'compact' | 'wide' | 'payload'
  readonly cell: (row: T) => ReactNode
}

interface TableProps<T> {
  readonly columns: readonly Column<T>[]
  readonly rowKey: (row: T) => string
  readonly empty: ReactNode
}

export function Table<T>({ rows, columns, rowKey, empty }: TableProps<T> & { rows: readonly T[] }): ReactNode {
  if (rows.length === 0) return empty
  return (
    <div className="scroll">
      <table>
        <thead>
          <tr>
            {columns.map(({ label, kind }) => (
              <th key={label} scope="col" className={kind}>
                {label}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <tr key={rowKey(row)}>
              {columns.map(({ label, kind, cell }) => (
                <td key={label} className={kind} data-label={label}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

interface PagedTableProps<T> extends TableProps<T> {
  readonly query: Query<Page<T>>
  /** Shows only the buttons. */
  readonly isBlank?: boolean
}

export function PagedTable<T>({ query, empty, isBlank, ...table }: PagedTableProps<T>): ReactNode {
  const current = useRoute()
  const { cursor } = current.params
  const previous = previousOf(current)
  const next = query.data?.next ?? undefined
  const isFirst = cursor === undefined
  const note = next === undefined ? 'End of the list.' : 'No match so far. The next page searches further.'
  const forward = (): void => {
    setParams({ cursor: next, live: undefined })
    notePrevious(route.get(), cursor)
  }
  return (
    <>
      {!isBlank && (
        <Loaded query={query}>
          {({ items }) => (
            <Table
              {...table}
              rows={items}
              empty={isFirst && next === undefined ? empty : <p className="empty muted">{note}</p>}
            />
          )}
        </Loaded>
      )}
      {(!isFirst || next !== undefined) && (
        <footer className="row end">
          <button disabled={isFirst} onClick={() => setParams({})}>
            First page
          </button>
          <button disabled={previous === undefined} onClick={() => setParams({ cursor: previous ?? undefined })}>
            Previous
          </button>
          <button disabled={next === undefined} onClick={forward}>
            Next
          </button>
        </footer>
      )}
    </>
  )
}

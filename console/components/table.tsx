// Tables, and paging with the cursor in the URL.

import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Page } from '../../src/http/api.js'
import type { Query } from '../lib/query.js'
import { setParams, useRoute } from '../lib/route.js'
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
  /** Shows only the buttons, which keep their memory of the earlier pages. */
  readonly isBlank?: boolean
}

export function PagedTable<T>({ query, empty, isBlank, ...table }: PagedTableProps<T>): ReactNode {
  const { cursor } = useRoute().params
  // Cursors only lead forward, so each one remembers the page that it came from.
  const [previous, setPrevious] = useState(new Map<string | undefined, string | undefined>())
  const next = query.data?.next ?? undefined
  const isFirst = cursor === undefined
  const note = next === undefined ? 'End of the list.' : 'No match so far. The next page searches further.'
  const forward = (): void => {
    setPrevious(new Map(previous).set(next, cursor))
    setParams({ cursor: next, live: undefined })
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
          <button disabled={!previous.has(cursor)} onClick={() => setParams({ cursor: previous.get(cursor) })}>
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

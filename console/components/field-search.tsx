// A search of a list by the text in a field. The terms live in the URL.

import type { ReactNode } from 'react'
import type { FieldSearch } from '../../src/http/api.js'
import { refreshAll } from '../lib/query.js'
import { setParams, useRoute } from '../lib/route.js'
import { useSubmit } from './form.js'
import { Empty } from './status.js'

/** A search stops after this long, and the next page continues it. */
const SEARCH_MS = 3000

/** Undefined while there is no search. */
export function useFieldSearch(): FieldSearch | undefined {
  const { field, contains, exact } = useRoute().params
  return contains === undefined ? undefined : { field, contains, exact: exact === 'true' || undefined }
}

export function searchMsOf(search: FieldSearch | undefined): number {
  return search === undefined ? Infinity : SEARCH_MS
}

export const NO_MATCH = <Empty title="No match">The search is case-sensitive.</Empty>

export function FieldSearchForm(): ReactNode {
  const search = useFieldSearch()
  const { onSubmit } = useSubmit(async ({ field, text }) => {
    setParams({
      field: field || undefined,
      contains: field || text ? text : undefined,
      exact: undefined,
      live: undefined,
    })
    refreshAll()
  })
  return (
    <form key={JSON.stringify(search)} className="row field-search" role="search" onSubmit={onSubmit}>
      <input
        name="field"
        aria-label="Search in"
        placeholder="Any field"
        autoComplete="off"
        defaultValue={search?.field}
      />
      <input
        name="text"
        aria-label="Search for"
        placeholder="contains"
        autoComplete="off"
        defaultValue={search?.contains}
      />
      <button>Find</button>
    </form>
  )
}

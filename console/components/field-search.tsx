// The form that searches a list by an exact value, a JSON member or a substring. The terms live in the URL.

import { useState } from 'react'
import type { ReactNode } from 'react'
import type { FieldSearch } from '../../src/http/api.js'
import { refreshAll } from '../lib/query.js'
import { setParams, useRoute } from '../lib/route.js'
import { useSubmit } from './form.js'
import type { FormValues } from './form.js'
import { ErrorNotice } from './status.js'

const KINDS = { exact: 'Exact value', json: 'JSON member', substring: 'Substring' }
type Kind = keyof typeof KINDS

const NO_TERMS: FieldSearch = { field: undefined, pointer: undefined, value: undefined, contains: undefined }

/** Undefined while there is no search. */
export function useFieldSearch(): FieldSearch | undefined {
  const { field, pointer, value, contains } = useRoute().params
  if (field !== undefined && value !== undefined) return { field, pointer, value }
  return contains ? { contains } : undefined
}

export function describeSearch({ field, pointer = '', value, contains }: FieldSearch): string {
  return contains === undefined ? `${field}${pointer} is "${value}"` : `Any value contains "${contains}"`
}

function kindOf(search: FieldSearch | undefined): Kind {
  if (search?.contains !== undefined) return 'substring'
  return search?.pointer === undefined ? 'exact' : 'json'
}

function termsOf(kind: Kind, { field, pointer, text }: FormValues): FieldSearch {
  if (!field && !text) return {}
  if (kind === 'substring') return { contains: text }
  if (!field) throw new Error('Enter the name of a field, or choose Substring to look in all of them.')
  if (kind === 'exact') return { field, value: text }
  return { field, pointer: pointer === '' || pointer.startsWith('/') ? pointer : `/${pointer}`, value: text }
}

interface FormProps {
  /** Further inputs. */
  readonly children?: ReactNode
  /** The URL's parameters for those inputs. */
  readonly paramsOf?: (values: FormValues) => object
}

function Terms({ search, children, paramsOf }: FormProps & { search: FieldSearch | undefined }): ReactNode {
  const [kind, setKind] = useState(kindOf(search))
  const { error, onSubmit } = useSubmit(async values => {
    setParams({ ...NO_TERMS, ...termsOf(kind, values), ...paramsOf?.(values), live: undefined })
    refreshAll()
  })
  const input = (name: string, label: string, placeholder: string, defaultValue?: string): ReactNode => (
    <input {...{ name, placeholder, defaultValue }} aria-label={label} autoComplete="off" spellCheck={false} />
  )
  return (
    <>
      <form className="row field-search" role="search" onSubmit={onSubmit}>
        {children && <div className="row ends">{children}</div>}
        <select aria-label="Search by" value={kind} onChange={event => setKind(event.target.value as Kind)}>
          {Object.entries(KINDS).map(([value, label]) => (
            <option key={value} value={value}>
              {label}
            </option>
          ))}
        </select>
        {kind !== 'substring' && input('field', 'Search in', 'Field', search?.field)}
        {kind === 'json' && input('pointer', 'JSON pointer', 'Member, as /customer/id', search?.pointer)}
        {input(
          'text',
          'Search for',
          kind === 'substring' ? 'Text in any value' : 'Value',
          search?.value ?? search?.contains,
        )}
        <button>Find</button>
        {search && (
          <button type="button" onClick={() => setParams(NO_TERMS)}>
            Clear
          </button>
        )}
      </form>
      <ErrorNotice error={error} />
    </>
  )
}

export function FieldSearchForm(props: FormProps): ReactNode {
  const search = useFieldSearch()
  return <Terms key={JSON.stringify(search)} search={search} {...props} />
}

// An entry's ID and fields: one line that expands to text, indented JSON or a hex dump.

import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Fields, Payload, StreamRef } from '../../src/http/api.js'
import { streamRef } from '../lib/client.js'
import { bytes, hexDump, indentJson, plural, timeOfId } from '../lib/format.js'
import { printRichValue } from '../lib/rich-value.js'
import { href } from '../lib/route.js'
import { Name } from './layout.js'

const PREVIEW_FIELDS = 12
const PREVIEW_CHARACTERS = 200

/** A link to the entry if `stream` is given. */
export function EntryId({ id, stream }: { id: string; stream?: StreamRef }): ReactNode {
  const text = <code>{id}</code>
  return (
    <>
      {stream ? <a href={href('entry', { ...streamRef(stream), id })}>{text}</a> : text}
      <small>{timeOfId(id)}</small>
    </>
  )
}

function FieldValue({ name, value }: { name: string; value: Payload }): ReactNode {
  const isBinary = value.encoding === 'base64'
  const json = isBinary ? undefined : indentJson(value.data)
  const decoded = printRichValue(value.data)
  const textKind = decoded !== undefined ? 'decoded' : json === undefined ? 'text' : 'JSON'
  return (
    <div className="field">
      <dt>
        <strong>
          <Name value={name} />
        </strong>{' '}
        <small>
          {isBinary ? 'binary' : textKind} · {bytes(value.bytes)}
          {value.truncated && ' · only the beginning is shown'}
        </small>
      </dt>
      <dd>
        {isBinary ? <pre className="binary">{hexDump(value.data)}</pre> : <pre>{decoded ?? json ?? value.data}</pre>}
      </dd>
    </div>
  )
}

export function FieldList({ entry }: { entry: Fields }): ReactNode {
  return (
    <>
      <dl className="fields">
        {entry.fields.map((field, index) => (
          <FieldValue key={index} {...field} />
        ))}
      </dl>
      {entry.fieldsOmitted > 0 && <small>{plural(entry.fieldsOmitted, 'more field')} not shown</small>}
    </>
  )
}

function previewOf({ data }: Payload): string {
  return (printRichValue(data)?.replace(/\n */g, ' ') ?? data).slice(0, PREVIEW_CHARACTERS)
}

export function FieldPreview({ entry }: { entry: Fields }): ReactNode {
  const [open, setOpen] = useState(false)
  return (
    <details onToggle={event => setOpen(event.currentTarget.open)}>
      <summary>
        {entry.fields.slice(0, PREVIEW_FIELDS).map(({ name, value }, index) => (
          <code key={index}>
            <bdi className="muted">{name}</bdi>{' '}
            {value.encoding === 'base64' ? <em>binary, {bytes(value.bytes)}</em> : <bdi>{previewOf(value)}</bdi>}{' '}
          </code>
        ))}
      </summary>
      {open && <FieldList entry={entry} />}
    </details>
  )
}

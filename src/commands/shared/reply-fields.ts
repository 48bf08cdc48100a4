// Replies that consist of plain values, with or without names.

import type { StreamId } from '../../base/stream-id.js'
import type { Reply } from '../../resp/reply.js'

/** Texts are latin1 strings. Undefined and null are both the bulk null. */
type ReplyValue = string | number | bigint | StreamId | null | undefined | readonly ReplyValue[]

/** In the order of the reply. */
export type ReplyFields = Readonly<Record<string, ReplyValue>>

export function writeValue(reply: Reply, value: ReplyValue): void {
  if (value === undefined || value === null) reply.nullBulk()
  else if (typeof value === 'string') reply.latin1(value)
  else if (typeof value !== 'object') reply.integer(value)
  else if ('msHi' in value) reply.streamId(value)
  else {
    reply.array(value.length)
    for (const item of value) writeValue(reply, item)
  }
}

/** One pair of a map that has been begun. */
export function writeField(reply: Reply, name: string, value: ReplyValue): void {
  reply.latin1(name)
  writeValue(reply, value)
}

/** Begins a map with these fields. @param further how many more pairs the caller writes after them */
export function writeFields(reply: Reply, fields: readonly (readonly [string, ReplyValue])[], further = 0): void {
  reply.map(fields.length + further)
  for (const [name, value] of fields) writeField(reply, name, value)
}

/** As writeFields(). */
export function writeMap(reply: Reply, fields: ReplyFields, further = 0): void {
  writeFields(reply, Object.entries(fields), further)
}

// Replies that consist of named texts and integers.

import type { Reply } from '../../resp/reply.js'

/** In the order of the reply. Texts are latin1 strings. */
export type ReplyFields = Readonly<Record<string, string | number>>

/** Begins a map with these fields. @param further how many more pairs the caller writes after them */
export function writeMap(reply: Reply, fields: ReplyFields, further = 0): void {
  reply.map(Object.keys(fields).length + further)
  for (const [name, value] of Object.entries(fields)) {
    reply.latin1(name)
    if (typeof value === 'number') reply.integer(value)
    else reply.latin1(value)
  }
}

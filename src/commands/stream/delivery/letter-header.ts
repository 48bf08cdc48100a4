// The fields that precede an entry's own in a dead letter. millrace/worker uses the same.

import { wordsOf } from '../../../types/stream/delivery/entry-fields.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'

export const HEADER = ['stream', 'id', 'group', 'consumer', 'deliveries', 'reason', 'job'].map(name => `dead.${name}`)

export interface LetterHeader {
  readonly stream: Buffer
  readonly id: Buffer
  readonly group: Buffer
}

/** Takes it from the front of an entry's words. Undefined unless the entry is a letter. */
export function takeHeader(words: Iterator<Buffer, undefined>): LetterHeader | undefined {
  const values: Buffer[] = []
  for (const name of HEADER) {
    const field = words.next().value
    if (field?.length !== name.length || field.toString('latin1') !== name) return undefined
    values.push(words.next().value!)
  }
  const [stream, id, group] = values
  return { stream, id, group }
}

/** A letter that has failed in turn has several, the latest first. Other entries have none. */
export function headersOf(entry: WireSlice): LetterHeader[] {
  const words = wordsOf(entry)
  const headers: LetterHeader[] = []
  for (let header; (header = takeHeader(words)) !== undefined;) headers.push(header)
  return headers
}

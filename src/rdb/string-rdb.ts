// Strings in Redis' dumps: type 0, then one string.

import { CHUNK_BYTES } from '../base/allocation.js'
import { ChunkedString } from '../types/string/chunked-string.js'
import { createString } from '../types/string/string-value.js'
import type { StringValue } from '../types/string/string-value.js'
import { ownContent } from './own-content.js'
import { PayloadError } from './payload-error.js'
import { filled } from './value-codec.js'
import type { ValueCodec } from './value-codec.js'

const STRING = 0
const STRING_BYTES_MAX = 2 ** 32 - 1

export const stringCodec: ValueCodec = {
  type: 'string',
  codes: [STRING],

  write(writer, value) {
    const string = value as StringValue | ChunkedString
    writer.type(STRING)
    if (!(string instanceof ChunkedString)) return writer.string(string.bytes())
    writer.length(string.length)
    string.visit(0, string.length, part => {
      writer.raw(part)
      return false
    })
  },

  *read(reader, _code, rows, { stringRowBytesMax = Infinity }) {
    const length = reader.peekStringLength()
    if (length <= stringRowBytesMax) {
      reader.spend(length)
      return createString(rows, ownContent(reader.string()))
    }
    if (length > STRING_BYTES_MAX) throw new PayloadError('string too long')
    const string = ChunkedString.create(rows, [], CHUNK_BYTES)
    return yield* filled(string, function* () {
      for (const chunk of reader.stringChunks()) {
        reader.spend(chunk.length)
        string.append(chunk)
        if (reader.shouldPause) yield
      }
    })
  },
}

// Applies the conditions of XSCAN, with the server's own code, to entries that are in no stream.

import { ReplyError, UsageError } from '../../base/errors.js'
import { ID_MAX } from '../../base/stream-id.js'
import { parseScan } from '../../commands/stream/read/scan-options.js'
import { Args } from '../../commands/table/args.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import { encodeWords } from '../../types/queue/delivery/entry-fields.js'

/** Takes names and values in turn. */
export type Matcher = (fields: readonly Buffer[]) => boolean

/** @throws UsageError if the server would refuse the conditions */
export function matcherOf(conditions: readonly string[]): Matcher {
  const request = new Request()
  const words = ['XSCAN', 'key', '-', '+', ...conditions].map(word => Buffer.from(word))
  parseOne(Buffer.concat([Buffer.from(`*${words.length}\r\n`), encodeWords(words)]), 0, request)
  try {
    const { filter } = parseScan(new Args(request, 1))
    return fields => {
      const entry = encodeWords(fields, ID_MAX)
      return filter.mark(entry, 0, entry.length, 1)[0] === 1
    }
  } catch (error) {
    throw error instanceof ReplyError
      ? new UsageError(error.message.replace(/^ERR /, 'The filter is refused: '))
      : error
  }
}

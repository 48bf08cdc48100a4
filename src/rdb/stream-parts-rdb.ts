// What follows the nodes of a stream in Millrace's own dumps: the other parts, as a slot move sends them.
// Layout: docs/format/resharding.md.

import { CorruptionError, ReplyError } from '../base/errors.js'
import { crc32c } from '../native/crc32c.js'
import { parseOne } from '../resp/request-parser.js'
import { Request, requestOf } from '../resp/request.js'
import { policyOf } from '../types/queue/accessors.js'
import { createPolicy } from '../types/queue/policy/creation.js'
import type { StoredPart } from '../types/stream/stream-parts.js'
import type { Stream } from '../types/stream/stream.js'
import { PayloadError } from './payload-error.js'
import type { RdbReader } from './rdb-reader.js'
import type { RdbWriter } from './rdb-writer.js'
import { encodePart } from './stream-export.js'
import { importPart } from './stream-import.js'
import type { Steps } from './value-codec.js'

/** Roughly the memory of what an argument of a part makes, beyond its bytes. */
const ARGUMENT_BYTES = 64

export function writeStoredPart(writer: RdbWriter, part: StoredPart): void {
  for (const words of encodePart(part)) {
    const { buffer } = requestOf(words)
    writer.length(buffer.length)
    writer.length(crc32c(buffer, 0, buffer.length))
    writer.raw(buffer)
  }
}

/** Each has a checksum, because that of a dump is optional, and that of a file is known only at its end. */
export function* readStoredParts(reader: RdbReader, stream: Stream): Steps {
  const target = { stream, ensurePolicy: () => policyOf(stream) ?? createPolicy(stream) }
  const request = new Request()
  for (let length = reader.count(1); length > 0; length = reader.count(1)) {
    const [sum, bytes] = [reader.length(), reader.raw(length)]
    if (crc32c(bytes, 0, length) !== sum || parseOne(bytes, 0, request) <= 0) {
      throw new PayloadError('a part of a stream is corrupt')
    }
    reader.spend(length + request.argc * ARGUMENT_BYTES)
    try {
      importPart(target, request, 0)
    } catch (error) {
      if (!(error instanceof ReplyError || error instanceof CorruptionError || error instanceof RangeError)) throw error
      throw new PayloadError('a part of a stream is malformed')
    }
    if (reader.shouldPause) yield
  }
}

// A command between the keys of an RDB file, in RESP. Valkey 9.2 sends them during a full sync without a fork, for the
// writes to keys that it has sent already, and its replica keeps that file.

import { parseOne } from '../resp/request-parser.js'
import { Request } from '../resp/request.js'
import { ARGUMENTS_MAX, COMMAND_BYTES_MAX, HEADER_BYTES_MAX, malformedCommand } from './aof-reader.js'
import { PayloadError } from './payload-error.js'
import type { RdbReader } from './rdb-reader.js'
import { RdbWriter } from './rdb-writer.js'

const LINE_END_BYTES = 2

/** @throws PayloadError */
export function readInlineCommand(reader: RdbReader): Request {
  const from = reader.offset
  const copy = new RdbWriter(COMMAND_BYTES_MAX + HEADER_BYTES_MAX)
  const count = copyHeader(reader, copy, '*')
  if (count === 0 || count > ARGUMENTS_MAX) throw malformedCommand()
  for (let i = 0; i < count; i++) {
    const length = copyHeader(reader, copy, '$') + LINE_END_BYTES
    if (reader.offset - from + length > COMMAND_BYTES_MAX) throw new PayloadError('command of more than 2 GiB')
    const argument = reader.raw(length)
    if (argument.latin1Slice(length - LINE_END_BYTES) !== '\r\n') throw malformedCommand()
    copy.raw(argument)
  }
  const bytes = copy.done()
  const request = new Request()
  if (parseOne(bytes, 0, request) !== bytes.length) throw malformedCommand()
  reader.spend(bytes.length)
  return request
}

/** Returns the number in it. */
function copyHeader(reader: RdbReader, copy: RdbWriter, type: string): number {
  let line = ''
  while (!line.endsWith('\n') && line.length < HEADER_BYTES_MAX) line += String.fromCharCode(reader.u8())
  const digits = /^.(\d+)\r\n$/.exec(line)?.[1]
  if (digits === undefined || line[0] !== type) throw malformedCommand()
  copy.raw(Buffer.from(line, 'latin1'))
  return Number(digits)
}

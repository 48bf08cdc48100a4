// The arguments of an effect as the journal would hold them.

import { parseOne } from '../../src/resp/request-parser.js'
import { Request } from '../../src/resp/request.js'
import type { EffectArgument } from '../../src/storage/wal/effects.js'
import { RecordBuffer } from '../../src/storage/wal/journal-record.js'

const records = new RecordBuffer()

export function effectWords(args: readonly EffectArgument[]): Buffer[] {
  records.begin(1, 0)
  const bytes = records.copyFrom(records.add(0, args))
  records.abandon()
  const request = new Request()
  if (parseOne(bytes, 0, request) !== bytes.length) throw new Error('the effect is not one RESP array')
  return Array.from({ length: request.argc }, (_, i) => request.bytes(i))
}

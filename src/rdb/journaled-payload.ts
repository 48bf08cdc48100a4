// Every release that opens this data format must be able to run what the journal holds. So a dump of a version after
// Redis 8.8 and Valkey 9.1 is journaled in the format of those.

import { dumpTypeOf, isLaterVersion, sealed, unsealed, versionOf } from './dump-payload.js'
import { writeTemplateHash } from './hash-rdb.js'
import { TEMPLATE_TYPES } from './hash-templates.js'
import { PayloadError } from './payload-error.js'
import { RDB_VERSION } from './rdb-dialect.js'
import { RdbReader } from './rdb-reader.js'
import type { ReadLimits } from './rdb-reader.js'
import { RdbWriter } from './rdb-writer.js'

/**
 * A payload with the same value; `payload` itself if that will do.
 * @param payload intact
 * @throws PayloadError, ReplyError when it unpacks to too much
 */
export function journaledPayload(payload: Buffer, limits: ReadLimits): Buffer {
  const code = dumpTypeOf(payload)
  return TEMPLATE_TYPES.includes(code) ? withoutTemplate(payload, code, limits) : inWrittenVersion(payload)
}

/** As journaledPayload(), for one that has no template, such as that of function libraries. */
export function inWrittenVersion(payload: Buffer): Buffer {
  const version = versionOf(payload)
  if (!isLaterVersion(version)) return payload
  const writer = new RdbWriter(payload.length)
  writer.needsVersion(version > RDB_VERSION.VALKEY ? RDB_VERSION.VALKEY : RDB_VERSION.RELEASED)
  writer.raw(unsealed(payload))
  return sealed(writer)
}

function withoutTemplate(payload: Buffer, code: number, limits: ReadLimits): Buffer {
  const reader = new RdbReader(unsealed(payload), limits)
  const writer = new RdbWriter(limits.unpackedBytesMax)
  reader.u8()
  writeTemplateHash(writer, reader, code)
  if (reader.remaining > 0) throw new PayloadError('bytes behind the value')
  return sealed(writer)
}

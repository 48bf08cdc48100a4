// Writes rows straight into a store, as a checkpoint does or as releases before format 12 did.

import { crc32c } from '../../src/native/crc32c.js'
import type { Environment } from '../../src/storage/lmdb/environment.js'
import { sealValue, VALUE_CRC_BYTES } from '../../src/storage/lmdb/row-checksum.js'
import type { Table } from '../../src/storage/row.js'

/** The value with its checksum. */
export function sealed(table: Table, key: Buffer, content: Buffer | string): Buffer {
  const value = Buffer.concat([Buffer.from(content), Buffer.alloc(VALUE_CRC_BYTES)])
  sealValue(table, key, value)
  return value
}

export function putRow(environment: Environment, table: Table, key: Buffer, content: Buffer | string): void {
  environment.tables[table].putSync(key, sealed(table, key, content))
}

/** With a checksum that covers only the value. */
export function putOldRow(environment: Environment, table: Table, key: Buffer, content: Buffer | string): void {
  const value = sealed(table, key, content)
  const length = value.length - VALUE_CRC_BYTES
  value.writeUInt32LE(crc32c(value, 0, length), length)
  environment.tables[table].putSync(key, value)
}

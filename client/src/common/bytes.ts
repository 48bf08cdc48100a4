// Turns a caller's payload into bytes that the caller can no longer change.

import { types } from 'node:util'
import { UsageError } from 'millrace-shared/usage-error'

/** Text is stored as UTF-8; a Buffer, typed array, DataView or ArrayBuffer as its bytes. */
export type Payload = string | ArrayBufferView | ArrayBufferLike

/** @param what names the payload in the error. @throws UsageError for anything that is not a Payload */
export function copyBytes(payload: Payload, what: string): Buffer {
  if (typeof payload === 'string') return Buffer.from(payload)
  if (ArrayBuffer.isView(payload)) {
    return Buffer.from(new Uint8Array(payload.buffer, payload.byteOffset, payload.byteLength))
  }
  if (types.isAnyArrayBuffer(payload)) return Buffer.from(new Uint8Array(payload))
  throw new UsageError(`${what} must be a string or bytes, not ${payload === null ? 'null' : typeof payload}`)
}

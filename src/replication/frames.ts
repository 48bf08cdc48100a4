// The frames in which a Millrace primary sends to a Millrace replica. See docs/format/replication.md.

import { crc32c } from '../native/crc32c.js'

export const FRAME = { TYPE: 0, LENGTH: 4, CRC: 8, HEADER_CRC: 12, BODY: 16 } as const
export const FrameType = { File: 1, Epoch: 2, Records: 3, Message: 4, Ping: 5, Sync: 6, Round: 7, Hole: 8 } as const
/** Of every body but a message's. */
export const CHUNK_BYTES = 256 * 1024

export interface Frame {
  readonly type: number
  readonly body: Buffer
}

/** Writes the header before a body that is in place. Returns the frame's length. */
export function sealFrame(bytes: Buffer, type: number, length: number): number {
  bytes.writeUInt32LE(type, FRAME.TYPE)
  bytes.writeUInt32LE(length, FRAME.LENGTH)
  bytes.writeUInt32LE(crc32c(bytes, FRAME.BODY, FRAME.BODY + length), FRAME.CRC)
  bytes.writeUInt32LE(crc32c(bytes, 0, FRAME.HEADER_CRC), FRAME.HEADER_CRC)
  return FRAME.BODY + length
}

export function encodeFrame(type: number, body: Buffer = Buffer.alloc(0)): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME.BODY + body.length)
  sealFrame(bytes, type, body.copy(bytes, FRAME.BODY))
  return bytes
}

/** The body is valid until the next read from `input`. Rejects when the frame is corrupt. */
export async function readFrame(input: { bytes(length: number): Promise<Buffer> }): Promise<Frame> {
  const header = await input.bytes(FRAME.BODY)
  const type = header.readUInt32LE(FRAME.TYPE)
  const length = header.readUInt32LE(FRAME.LENGTH)
  const crc = header.readUInt32LE(FRAME.CRC)
  const isIntact = header.readUInt32LE(FRAME.HEADER_CRC) === crc32c(header, 0, FRAME.HEADER_CRC)
  if (!isIntact || (length > CHUNK_BYTES && type !== FrameType.Message)) throw new Error('a frame header is corrupt')
  const body = await input.bytes(length)
  if (crc32c(body, 0, length) !== crc) throw new Error('a frame is corrupt')
  return { type, body }
}

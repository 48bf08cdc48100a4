// Why a pending entry without an owner waits. Layout: docs/format/delivery.md.

import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'

/** Stored, and also the numbers of their trees. A due retry of an indexed group moves to Due, to wait for its turn. */
export const Queue = { Retry: 0, New: 1, Dead: 2, Due: 7 } as const
export type Queue = (typeof Queue)[keyof typeof Queue]

export interface Hold {
  readonly queue: Queue
  /** Unix ms; 0 unless it is a retry. */
  readonly dueMs: number
  /** How long before `dueMs` the retry's wait began; undefined if unknown. */
  readonly waitMs?: number | undefined
  /** The last owner and why it failed, for a dead letter. */
  readonly consumer: string
  readonly reason: string
  /** The REASON of the XNACK that made the dead letter, or its beginning for a retry. */
  readonly error?: string | undefined
}

export const HOLD_NEW: Hold = { queue: Queue.New, dueMs: 0, consumer: '', reason: '' }

export function encodeHold({ queue, dueMs, waitMs, consumer, reason, error }: Hold): Buffer {
  const writer = new ByteWriter(32)
  writer.u8(queue)
  writer.u48(dueMs)
  writer.sizedText(consumer)
  writer.sizedText(reason)
  if (queue !== Queue.Dead && waitMs !== undefined) writer.varint(waitMs)
  if (error !== undefined && (queue === Queue.Dead || waitMs !== undefined)) writer.sizedText(error)
  return writer.done()
}

/** @throws CorruptionError */
export function decodeHold(bytes: Buffer): Hold {
  const reader = new ByteReader(bytes, 'the state of a held entry')
  const [queue, dueMs, consumer, reason] = [reader.u8() as Queue, reader.u48(), reader.sizedText(), reader.sizedText()]
  const waitMs = reader.isAtEnd || queue === Queue.Dead ? undefined : reader.varint()
  return { queue, dueMs, consumer, reason, waitMs, error: reader.isAtEnd ? undefined : reader.sizedText() }
}

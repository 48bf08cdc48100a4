// The large buffers of `read` and `write`. With a new one for each page, V8 would collect the whole heap after every
// few megabytes, in a third of the tool's time.

import { Holder, PooledBuffer, pooledOf } from '../../base/buffer-pool.js'

/** Uninitialized, and of at least that length. */
export function takePooled(length: number): Buffer {
  return PooledBuffer.take(length, Holder.Command).bytes
}

/** As Buffer.concat(). */
export function joinPooled(parts: readonly Buffer[]): Buffer {
  const bytes = takePooled(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) at += part.copy(bytes, at)
  return bytes.subarray(0, at)
}

/** Takes any part of a buffer, and does nothing if that is not pooled. One that is never released is collected. */
export function release(bytes: Buffer): void {
  pooledOf(bytes)?.release(Holder.Command)
}

// Reads and writes whole files without leaving them in the kernel's cache, where they would displace the working set.

import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { assert } from '../../base/assert.js'
import { hasCode } from '../../base/durable-file.js'
import { addon } from '../../native/addon.js'

/** Direct I/O needs addresses, offsets and lengths in whole blocks of the device or file system. None are larger. */
const ALIGNMENT = 64 << 10

/** A writer syncs and drops its file after so much, which also keeps the last sync from delaying the journal's. */
export const UNSYNCED_BYTES_MAX = 32 << 20

/** Drops what is synced of a file. `fd` must stay open until then. */
export function dropFromCache(fd: number): Promise<void> {
  return addon.dropFromCache(fd)
}

/** As dropFromCache(). */
export async function dropFile(path: string): Promise<void> {
  const file = await open(path, 'r')
  await dropFromCache(file.fd).finally(() => file.close())
}

/**
 * Yields the first `bytes` of a file, with zeros for what lies past its end. Each chunk is valid until the next. It
 * reads directly from the device, or through the cache where the file system refuses that.
 */
export async function* readUncached(path: string, bytes: number, chunkBytes: number): AsyncGenerator<Buffer, void> {
  assert(chunkBytes % ALIGNMENT === 0, 'a chunk of direct I/O is aligned')
  const buffer = Buffer.allocUnsafeSlow(chunkBytes, ALIGNMENT)
  let at = 0
  for (const flags of [constants.O_RDONLY | constants.O_DIRECT, constants.O_RDONLY]) {
    try {
      await using file = await open(path, flags)
      for (; at < bytes; at += chunkBytes) {
        const wanted = Math.min(chunkBytes, bytes - at)
        let filled = 0
        for (let count = -1; filled < wanted && count !== 0; filled += count) {
          count = (await file.read(buffer, filled, chunkBytes - filled, at + filled)).bytesRead
        }
        yield buffer.fill(0, filled).subarray(0, wanted)
      }
      return
    } catch (error) {
      if (flags === constants.O_RDONLY || !hasCode(error, 'EINVAL')) throw error
    }
  }
}

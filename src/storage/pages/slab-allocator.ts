// Memory for short pages that stay for long. A piece of Node's pool would keep 8 KiB of others' garbage; and with
// memory of its own for each of 100,000 streams, V8 takes 50 ms and more to go through them after each collection of
// its heap, while the next one waits. So they share small slabs with their like.

const SLAB_BYTES = 4096
const SHARED_BYTES_MAX = SLAB_BYTES / 4

let slab = Buffer.alloc(0)
let usedBytes = 0

/** Not filled. */
export function slabBytes(bytes: number): Buffer {
  if (bytes > SHARED_BYTES_MAX) return Buffer.allocUnsafeSlow(bytes)
  if (usedBytes + bytes > slab.length) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
    usedBytes = 0
  }
  return slab.subarray(usedBytes, (usedBytes += bytes))
}

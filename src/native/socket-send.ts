// Sends bytes to a socket at once. A write through Node's streams makes a request object and
// runs through four layers, which costs more than the system call.

import { addon } from './addon.js'

/**
 * Sends as much of `buffers` (64 at most), in order, as the kernel takes without waiting. Returns the
 * number of bytes, or -errno; -EAGAIN (-11) when it takes none now. Node cannot write to a descriptor without blocking.
 */
export function sendBuffers(fd: number, buffers: readonly Uint8Array[]): number {
  // Most replies are one buffer, and reading an array through N-API costs as much as the send.
  return buffers.length === 1 ? sendRange(fd, buffers[0], 0, buffers[0].length) : addon.sendBuffers(fd, buffers)
}

/** As sendBuffers(), of bytes[from, to). */
export const sendRange: (fd: number, bytes: Uint8Array, from: number, to: number) => number = addon.sendRange

/** Of one send of sendEach(), in 32-bit words. */
export const SEND = { FD: 0, RESULT: 0, FROM: 1, TO: 2, WORDS: 3 } as const

/** As sendRange() for each of the first `count` of `sends`, in one call. Returns 0, or -EINVAL for a bad range. */
export const sendEach: (bytes: Uint8Array, sends: Int32Array, count: number) => number = addon.sendEach

/** Says to the peer that nothing more will be sent. Returns 0, or -errno. */
export const shutDown: (fd: number) => number = addon.shutDown

/** The bytes that were sent and that the peer has not acknowledged, or -errno. */
export const unsentInKernel: (fd: number) => number = addon.unsentInKernel

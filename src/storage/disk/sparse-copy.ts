// Writes a copy of a file so that its blocks of zeros become holes. The caller sets the copy's length at the end.

import type { FileHandle } from 'node:fs/promises'
import { writeAll } from '../../base/durable-file.js'

const BLOCK_BYTES = 4096
const ZEROS = Buffer.alloc(64 * BLOCK_BYTES)

export function isZeros(bytes: Buffer, from = 0, to = bytes.length): boolean {
  for (let at = from; at < to; at += ZEROS.length) {
    const length = Math.min(to - at, ZEROS.length)
    if (ZEROS.compare(bytes, at, at + length, 0, length) !== 0) return false
  }
  return true
}

/** Returns the number of bytes written. @param position the file offset of `chunk`; the range must be unwritten */
export async function writeSparse(file: FileHandle, chunk: Buffer, position: number): Promise<number> {
  let written = 0
  for (const [from, to] of dataRuns(chunk, position)) {
    for (let at = from; at < to;) at += (await file.write(chunk, at, to - at, position + at)).bytesWritten
    written += to - from
  }
  return written
}

/** As writeSparse(). */
export function writeSparseSync(fd: number, chunk: Buffer, position: number): void {
  for (const [from, to] of dataRuns(chunk, position)) writeAll(fd, chunk.subarray(from, to), position + from)
}

/** The ranges of `chunk` to write. A part that would put only zeros into a file block is left out. */
function dataRuns(chunk: Buffer, position: number): [from: number, to: number][] {
  const runs: [number, number][] = []
  for (let from = 0, to = 0; from < chunk.length; from = to) {
    to = Math.min(from + BLOCK_BYTES - ((position + from) % BLOCK_BYTES), chunk.length)
    if (isZeros(chunk, from, to)) continue
    const last = runs.at(-1)
    if (last?.[1] === from) last[1] = to
    else runs.push([from, to])
  }
  return runs
}

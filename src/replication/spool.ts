// A queue of bytes on disk, addressed by offset. Its files have no names, so they go with the process.

import { randomUUID } from 'node:crypto'
import { close, fdatasync, openSync, readSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { assert } from '../base/assert.js'
import { FILE_MODE, writeAll } from '../base/durable-file.js'
import { dropFromCache } from '../storage/disk/uncached-file.js'

const FILE_BYTES_MIN = 1 << 20
/** Files grow with the queue, which keeps their number small. */
const FILE_SHARE = 1 / 8

export class Spool {
  end: number
  readonly #dir: string
  /** No file holds bytes on both sides of this offset. */
  #cutAt = -1
  readonly #files: { readonly fd: number; readonly start: number }[] = []

  constructor(dataDirectory: string, offset = 0) {
    this.#dir = join(dataDirectory, 'journal')
    this.end = offset
  }

  get start(): number {
    return this.#files[0]?.start ?? this.end
  }

  /** @throws the system's error */
  append(bytes: Buffer): void {
    let file = this.#files.at(-1)
    const bytesMax = Math.max(FILE_BYTES_MIN, (this.end - this.start) * FILE_SHARE)
    if (file === undefined || file.start < this.#cutAt || this.end - file.start >= bytesMax) {
      const path = join(this.#dir, `spool-${randomUUID()}`)
      this.#files.push((file = { fd: openSync(path, 'wx+', FILE_MODE), start: this.end }))
      unlinkSync(path)
    }
    writeAll(file.fd, bytes, this.end - file.start)
    this.end += bytes.length
  }

  /** Reads some bytes from `offset`, which is at most `end`, and returns their number. @throws when they are gone */
  read(buffer: Buffer, offset: number): number {
    assert(offset <= this.end, 'only appended bytes are read')
    const file = this.#files.findLast(({ start }) => start <= offset)
    if (file === undefined) throw new Error(`offset ${offset} is not in the backlog`)
    return readSync(file.fd, buffer, 0, Math.min(buffer.length, this.end - offset), offset - file.start)
  }

  /** Moves the bytes from the kernel's cache to the device. Nothing else may be called until it has settled. */
  async evict(): Promise<void> {
    for (const { fd } of this.#files) {
      await promisify(fdatasync)(fd)
      await dropFromCache(fd)
    }
  }

  /** Returns the present end, before which discardBefore() can then discard every byte. */
  cut(): number {
    return (this.#cutAt = this.end)
  }

  discardBefore(offset: number): void {
    const files = this.#files
    const lastEnd = this.end === this.#cutAt ? this.end : Infinity
    while (files.length > 0 && (files[1]?.start ?? lastEnd) <= offset) close(files.shift()!.fd, () => undefined)
  }

  close(): void {
    for (const { fd } of this.#files.splice(0)) close(fd, () => undefined)
  }
}

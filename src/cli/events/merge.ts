// Merges sources of JSON lines by ID, in bounded memory. Sources beyond one group go through temporary files.

import { randomUUID } from 'node:crypto'
import { open, unlink } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { copyBytes, latin1Of } from '../../base/copy-bytes.js'
import { UsageError } from '../../base/errors.js'

/**
 * Whole lines of jsonLines(), by ID and then by their bytes. A string is an ID that no later line is below: it lets a
 * merge go on with other sources while this one finds nothing. A page is valid until the next item is asked for.
 */
export type Source = AsyncGenerator<Buffer | string, void>
export type Lines = AsyncGenerator<Buffer, void>

/** So many files become one, which bounds the open files and their buffers. */
const FILES_MERGED = 64
const PAGE_BYTES = 256 << 10
const FILE_PAGE_BYTES = 64 << 10
const [LF, QUOTE] = Buffer.from('\n"')
/** A stream's name cannot have it, because its quotes are escaped. */
const BEFORE_ID = Buffer.from(',"id":"')
const NO_LINES = Buffer.alloc(0)

/** A source at one of its lines, or with an empty line at an ID. */
class Cursor {
  page: Buffer = NO_LINES
  from = 0
  to = 0
  /** The ID, with a length before each part, so that it sorts as text. */
  #order = ''

  constructor(private readonly source: Source) {}

  compare(other: Cursor): number {
    if (this.#order !== other.#order) return this.#order < other.#order ? -1 : 1
    return this.page.compare(other.page, other.from, other.to, this.from, this.to)
  }

  /** False at the page's end. */
  step(): boolean {
    const { page, to: from } = this
    if (from === page.length) return false
    const idAt = page.indexOf(BEFORE_ID, from) + BEFORE_ID.length
    this.#setOrder(latin1Of(page, idAt, page.indexOf(QUOTE, idAt)))
    this.from = from
    this.to = page.indexOf(LF, idAt) + 1
    return true
  }

  /** False at the source's end. */
  async refill(): Promise<boolean> {
    for (;;) {
      const { done, value } = await this.source.next()
      if (done === true) return false
      this.page = typeof value === 'string' ? NO_LINES : value
      this.from = this.to = 0
      if (typeof value === 'string') this.#setOrder(value)
      if (typeof value === 'string' || this.step()) return true
    }
  }

  #setOrder(id: string): void {
    const dash = id.indexOf('-')
    this.#order = String.fromCharCode(dash) + id.slice(0, dash) + String.fromCharCode(id.length) + id.slice(dash)
  }
}

/** Lines that are equal come once. */
export async function* merge(sources: readonly Source[]): Lines {
  if (sources.length === 1) {
    for await (const page of sources[0]) if (typeof page !== 'string') yield page
    return
  }
  const cursors = sources.map(source => new Cursor(source))
  const hasLines = await Promise.all(cursors.map(cursor => cursor.refill()))
  // A sorted array is a heap.
  const heap = cursors.filter((_, i) => hasLines[i]).sort((a, b) => a.compare(b))
  let [page, from, at] = [NO_LINES, 0, 0]
  while (heap.length > 0) {
    const top = heap[0]
    const bytes = top.to - top.from
    // A source that finds nothing must not hold back the lines that are certain.
    if (at > from && (bytes === 0 || at + bytes > page.length)) yield page.subarray(from, (from = at))
    if (at + bytes > page.length) from = at = 0
    if (bytes > page.length) page = Buffer.allocUnsafe(Math.max(bytes, PAGE_BYTES))
    if (!equals(top, heap[1]) && !equals(top, heap[2])) at = copyBytes(top.page, top.from, top.to, page, at)
    if (!top.step() && !(await top.refill())) {
      heap[0] = heap.at(-1)!
      heap.pop()
    }
    sink(heap)
  }
  if (at > from) yield page.subarray(from, at)
}

function equals(cursor: Cursor, other: Cursor | undefined): boolean {
  return other !== undefined && cursor.compare(other) === 0
}

/** Moves the heap's first cursor down to its place. */
function sink(heap: Cursor[]): void {
  for (let at = 0, child = 1; child < heap.length; at = child, child = 2 * at + 1) {
    if (child + 1 < heap.length && heap[child + 1].compare(heap[child]) < 0) child++
    if (heap[child].compare(heap[at]) >= 0) return
    ;[heap[at], heap[child]] = [heap[child], heap[at]]
  }
}

/** As merge(), but only one group is read at a time. The last one needs no file. */
export async function* mergeGroups(groups: AsyncIterable<() => Lines>): Lines {
  /** Each file of a level has been merged from FILES_MERGED files of the level before. */
  const levels: FileHandle[][] = []
  let waiting: (() => Lines) | undefined
  try {
    for await (const group of groups) {
      for (let source = waiting?.(), level = 0; source !== undefined; level++) {
        const files = (levels[level] ??= [])
        await store(source, files)
        if (level > 0) await Promise.all(levels[level - 1].splice(0).map(file => file.close()))
        source = files.length === FILES_MERGED ? merge(files.map(stored)) : undefined
      }
      waiting = group
    }
    if (waiting !== undefined) yield* merge([waiting(), ...levels.flat().map(stored)])
  } finally {
    await Promise.all(levels.flat().map(file => file.close()))
  }
}

/** Adds a file with the source's lines. It has no name, so it is gone however the process ends. */
async function store(source: Lines, files: FileHandle[]): Promise<void> {
  const explain = (error: Error): never => {
    const remedy = 'Set TMPDIR to a directory with room for the output'
    throw new UsageError(`So many streams are merged in temporary files: ${error.message}. ${remedy}.`)
  }
  const path = join(tmpdir(), `millrace-read-${randomUUID()}`)
  const file = await open(path, 'wx+', 0o600).catch(explain)
  files.push(file)
  await unlink(path)
  for await (const page of source) await file.appendFile(page).catch(explain)
}

async function* stored(file: FileHandle): Lines {
  for (let position = 0, size = FILE_PAGE_BYTES; ;) {
    const { bytesRead, buffer } = await file.read(Buffer.allocUnsafe(size), 0, size, position)
    if (bytesRead === 0) return
    const end = buffer.lastIndexOf(LF, bytesRead - 1) + 1
    position += end
    size = end === 0 ? 4 * size : FILE_PAGE_BYTES
    yield buffer.subarray(0, end)
  }
}

/** Up to `max` lines from the start of a page, and their number. */
export function firstLines(page: Buffer, max: number): [lines: Buffer, count: number] {
  let [end, count] = [0, 0]
  for (; end < page.length && count < max; count++) end = page.indexOf(LF, end) + 1
  return [page.subarray(0, end), count]
}

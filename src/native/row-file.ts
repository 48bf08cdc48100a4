// Reads rows of an LMDB file with pread, on the calling thread or on threads of its own. See
// native/src/storage/row_file.h.

import { getSystemErrorName } from 'node:util'
import { assert } from '../base/assert.js'
import { StoreError } from '../base/errors.js'
import { addon } from './addon.js'

export interface RowFileAddon {
  rowFileOpen(
    path: Buffer,
    pageBytes: number,
    dictionary: Buffer,
    threadsMax: number,
    control: Buffer,
    onDone: (completions: number) => void,
  ): unknown
  rowFileRead(handle: unknown, key: Buffer, target: Buffer, mayWait: 0 | 1): number | undefined
  rowFileReadWindow(handle: unknown, plan: Buffer, target: Buffer, mayWait: 0 | 1, filter: Buffer): number | undefined
  rowFileSubmit(handle: unknown, key: Buffer, target: Buffer, kind: number, id: number, filter: Buffer): number
  rowFileReadsWithoutWaiting(handle: unknown): number
  rowFileDirectReads(handle: unknown): number
  rowFileClose(handle: unknown): void
}

/** What a read gives in place of a length. */
export const RowStatus = {
  Missing: -1,
  NotCached: -2,
  BadTree: -3,
  Unreadable: -4,
  BadChecksum: -5,
  NoMemory: -6,
} as const
export const RowFlag = { Compressed: 1, Checksummed: 2, Part: 4 } as const
/** A query's flags hold the table number from this bit up, because a row's checksum covers the table number. */
export const ROW_TABLE_SHIFT = 8

/** In the order of native/src/storage/row_file.h. */
const DIRECT_READS = ['off', 'cachestat', 'mincore'] as const
/** The system call by which windows find the runs that they read past the kernel's cache, if they can. */
export type DirectReads = (typeof DIRECT_READS)[number]

/** A table as of one transaction, which the caller keeps open until its reads are done. */
export interface Tree {
  /** Two trees with the same number have equal contents wherever they have the same page. */
  readonly transaction: number
  readonly root: number
  readonly depth: number
  readonly hasLargeValues: boolean
}

export interface RowQuery {
  readonly tree: Tree
  readonly key: Buffer
  /** RowFlag bits, plus the table number shifted by ROW_TABLE_SHIFT. */
  readonly flags: number
  /** With RowFlag.Part, the first of as many bytes as the target holds. */
  readonly from: number
}

/** A page of stream entries, whose body is the last bytes of its row or of its chunk. */
export interface StoredPage {
  readonly pageNo: number
  /** 0 for a page with a row of its own. */
  readonly chunkId: number
  readonly count: number
  readonly bodyBytes: number
}

export interface WindowQuery {
  /** The tables of pages, of the lists of chunks, and of shared blocks, as of one transaction. Null if not needed. */
  readonly tables: readonly [Tree | null, Tree | null, Tree | null]
  readonly treeId: number
  readonly pages: readonly StoredPage[]
  /** EntryFilter.encoded, to have the entries marked that match. */
  readonly filter?: Buffer | undefined
}

export const WINDOW_PAGES_MAX = 256
/** A window's target holds the index of its entries, this margin, the bodies, the margin again, and any marks. */
export const WINDOW_MARGIN_BYTES = 16

/** @param result as that of RowFile.read() @param us since the read was submitted */
export type ReadDone = (result: number, us: number) => void

export interface RowFile {
  /** Returns a RowStatus or the value's length. The target holds the value only if that fits. */
  read(query: RowQuery, target: Buffer, mayWait: boolean): number
  /** As read(), on another thread. `done` is called in a later iteration, unless the file is closed first. */
  submit(query: RowQuery, target: Buffer, done: ReadDone): void
  /** Returns RowStatus.NotCached, or the number of pages before the first that is unreadable or corrupt. */
  readWindow(query: WindowQuery, target: Buffer, mayWait: boolean): number
  /** As readWindow(), and otherwise as submit(). */
  submitWindow(query: WindowQuery, target: Buffer, done: ReadDone): void
  /**
   * Asks the kernel to prefetch a row, or for an empty key the whole tree. `done` as for submit().
   * @param bytes with RowFlag.Part, the length of the part
   */
  readAhead(query: RowQuery, bytes: number, done: () => void): void
  close(): void
}

export interface RowFileOptions {
  readonly path: string
  readonly pageBytes: number
  /** Of compressed values. */
  readonly dictionary: Buffer
  readonly threadsMax: number
}

const JobKind = { Read: 0, ReadAhead: 1, ReadTreeAhead: 2, ReadWindow: 3 } as const
/** Layout of ControlBlock in native/src/storage/row_file_binding.cc, in doubles. */
const CONTROL = { TRANSACTION: 0, ROOT: 1, FLAGS: 2, FROM: 3, BYTES: 4, COMPLETIONS: 5 } as const
const COMPLETION = { ID: 0, RESULT: 1, US: 2, WORDS: 3 } as const
const COMPLETIONS_MAX = 256
/** Likewise of WindowPlan. */
const PLAN = {
  TRANSACTION: 0,
  PAGES_ROOT: 1,
  DELTAS_ROOT: 2,
  RECORDS_ROOT: 3,
  TREE_ID: 4,
  PAGE_COUNT: 5,
  PAGES: 6,
} as const
const PAGE = { ID: 0, IS_CHUNK: 1, ENTRIES: 2, BODY_BYTES: 3, WORDS: 4 } as const
const NOTHING = Buffer.alloc(0)
const plan = new Float64Array(PLAN.PAGES + WINDOW_PAGES_MAX * PAGE.WORDS)
const planBytes = Buffer.from(plan.buffer)

export class NativeRowFile implements RowFile {
  readonly #handle: unknown
  readonly #control = new Float64Array(CONTROL.COMPLETIONS + COMPLETIONS_MAX * COMPLETION.WORDS)
  /** By id. A job keeps its buffers alive while a thread uses them. */
  readonly #jobs: ({ readonly target: Buffer; readonly filter: Buffer; readonly done: ReadDone } | undefined)[] = []
  readonly #freeIds: number[] = []

  /** @throws StoreError */
  constructor({ path, pageBytes, dictionary, threadsMax }: RowFileOptions) {
    const control = Buffer.from(this.#control.buffer)
    const onDone = (count: number): void => this.#complete(count)
    this.#handle = addon.rowFileOpen(Buffer.from(path), pageBytes, dictionary, threadsMax, control, onDone)
    if (typeof this.#handle === 'number') {
      throw new StoreError(`The file ${path} cannot be opened (${getSystemErrorName(this.#handle)}).`)
    }
  }

  /** Whether the file system supports RWF_NOWAIT. If not, a non-blocking read() reports every row as uncached. */
  get readsWithoutWaiting(): boolean {
    return addon.rowFileReadsWithoutWaiting(this.#handle) === 1
  }

  get directReads(): DirectReads {
    return DIRECT_READS[addon.rowFileDirectReads(this.#handle)]
  }

  read({ tree, key, flags, from }: RowQuery, target: Buffer, mayWait: boolean): number {
    this.#prepare(tree, flags, from)
    const result = addon.rowFileRead(this.#handle, key, target, mayWait ? 1 : 0)
    assert(result !== undefined, 'a file is read while it is open')
    return result
  }

  submit({ tree, key, flags, from }: RowQuery, target: Buffer, done: ReadDone): void {
    this.#prepare(tree, flags, from)
    this.#submit(JobKind.Read, key, target, done)
  }

  readWindow(query: WindowQuery, target: Buffer, mayWait: boolean): number {
    const result = addon.rowFileReadWindow(
      this.#handle,
      planOf(query),
      target,
      mayWait ? 1 : 0,
      query.filter ?? NOTHING,
    )
    assert(result !== undefined, 'a window fits its target, and is read while the file is open')
    return result
  }

  submitWindow(query: WindowQuery, target: Buffer, done: ReadDone): void {
    this.#submit(JobKind.ReadWindow, planOf(query), target, done, query.filter)
  }

  readAhead({ tree, key, flags, from }: RowQuery, bytes: number, done: () => void): void {
    if (key.length === 0) this.#prepare(tree, Number(tree.hasLargeValues), tree.depth)
    else this.#prepare(tree, flags, from)
    this.#control[CONTROL.BYTES] = bytes
    this.#submit(key.length === 0 ? JobKind.ReadTreeAhead : JobKind.ReadAhead, key, NOTHING, done)
  }

  close(): void {
    addon.rowFileClose(this.#handle)
    this.#jobs.length = 0
  }

  #prepare({ transaction, root }: Tree, flags: number, from: number): void {
    const control = this.#control
    control[CONTROL.TRANSACTION] = transaction
    control[CONTROL.ROOT] = root
    control[CONTROL.FLAGS] = flags
    control[CONTROL.FROM] = from
  }

  /** A root of 0 is that of no tree, so the pages that need such a table fail. */
  #submit(kind: number, key: Buffer, target: Buffer, done: ReadDone, filter: Buffer = NOTHING): void {
    const id = this.#freeIds.pop() ?? this.#jobs.length
    this.#jobs[id] = { target, filter, done }
    assert(addon.rowFileSubmit(this.#handle, key, target, kind, id, filter) === 0, 'a file is read while it is open')
  }

  #complete(count: number): void {
    const control = this.#control
    for (let at: number = CONTROL.COMPLETIONS; count-- > 0; at += COMPLETION.WORDS) {
      const id = control[at + COMPLETION.ID] | 0
      const job = this.#jobs[id]
      if (job === undefined) return
      this.#jobs[id] = undefined
      this.#freeIds.push(id)
      job.done(control[at + COMPLETION.RESULT], control[at + COMPLETION.US])
    }
  }
}

/** Valid until the next call. */
function planOf({ tables: [rows, lists, blocks], treeId, pages }: WindowQuery): Buffer {
  plan[PLAN.TRANSACTION] = (rows ?? lists)?.transaction ?? 0
  plan[PLAN.PAGES_ROOT] = rows?.root ?? 0
  plan[PLAN.DELTAS_ROOT] = lists?.root ?? 0
  plan[PLAN.RECORDS_ROOT] = blocks?.root ?? 0
  plan[PLAN.TREE_ID] = treeId
  plan[PLAN.PAGE_COUNT] = pages.length
  for (let i = 0, at = PLAN.PAGES; i < pages.length; i++, at += PAGE.WORDS) {
    const { pageNo, chunkId, count, bodyBytes } = pages[i]
    plan[at + PAGE.ID] = chunkId || pageNo
    plan[at + PAGE.IS_CHUNK] = chunkId
    plan[at + PAGE.ENTRIES] = count
    plan[at + PAGE.BODY_BYTES] = bodyBytes
  }
  return planBytes
}

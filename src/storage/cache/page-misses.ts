// A miss names the cold records that a command must wait for. cold-access.ts says how a command causes one.

import type { Table } from '../row.js'

export interface RowRef {
  readonly table: Table
  readonly key: Buffer
  /** For a part of a row of Table.Records: its first byte. */
  readonly from?: number | undefined
  /** The length of that part, or the likely length of the row. */
  readonly bytes?: number | undefined
  /** In place of a row: pages that are being read already. */
  readonly window?: { readonly arrival: Promise<void> } | undefined
  /** Reads it into the page cache, unless it is there or nobody wants it any more. @throws CorruptionError */
  readonly load?: (() => void) | undefined
}

/** Aborts a command that will be retried. It is no Error, because a stack trace is costly and of no use. */
export class PageMiss {
  /**
   * @param rows none when the command only yields
   * @param isScan they are part of a long scan, which is throttled
   */
  constructor(
    readonly rows: readonly RowRef[],
    readonly isScan = false,
  ) {}

  /** The queue whose next members the command wants. Commands that wait for the same queue run in order. */
  queue: object | undefined = undefined

  at(queue: object): this {
    this.queue = queue
    return this
  }
}

/** Identifies a row by a 32-bit hash, which avoids building a string. Collisions are rare. */
export function hashOfRow({ table, key, from = -1 }: RowRef): number {
  let hash = Math.imul(table + 1, 0x9e3779b1) ^ Math.imul(from, 0x85ebca6b)
  for (let i = 0; i < key.length; i++) {
    hash = Math.imul(hash ^ key[i], 0x2c1b3c6d)
    hash ^= hash >>> 15
  }
  return hash
}

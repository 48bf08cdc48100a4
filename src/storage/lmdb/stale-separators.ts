// LMDB keeps the name of a deleted key for as long as it separates two pages of the directory table. These functions
// find and replace such separators, on the thread that writes to LMDB.

import { withFile } from '../../base/durable-file.js'
import { CorruptionError } from '../../base/errors.js'
import type { IsOver } from '../../base/task.js'
import { Table } from '../row.js'
import type { Environment } from './environment.js'
import { childrenOf, NO_PAGE, nodesOf, PageFile, pageNumberOf, treeRecordAt } from './page-file.js'
import { lastMeta } from './page-returner.js'
import type { StaleSeparators } from './page-returner.js'
import { TABLE_NAMES } from './table-name.js'

/** So that they fit one write batch. */
const SEPARATORS_MAX = 1000

export interface SeparatorRequest {
  readonly separatorsFrom: Uint8Array
}

/**
 * One step through the branches of the last commit. It keeps no state, so purges may overlap.
 * @throws CorruptionError
 */
export function findStaleSeparators(environment: Environment, from: Uint8Array, isOver: IsOver): StaleSeparators {
  const separators: Buffer[] = []
  let next: Buffer | undefined
  environment.refresh()
  withFile(environment.path, 'r', fd => {
    const { tableList, pageBytes, pageCount } = lastMeta(environment, fd)
    const file = new PageFile(fd, pageBytes, pageCount)
    const read = (reference: number): Buffer => {
      const page = file.page(reference)
      if (page !== undefined && file.isTreePage(page, reference)) return page
      throw new CorruptionError(`Page ${pageNumberOf(reference)} of the store is corrupt.`)
    }
    const visit = (reference: number, depth: number): void => {
      const children = depth > 1 ? childrenOf(read(reference)) : []
      for (let i = 0; i < children.length && next === undefined; i++) {
        const [child, end] = [children[i], children.at(i + 1)?.key]
        if (end !== undefined && end.compare(from) <= 0) continue
        if (isStale(environment, child.key)) separators.push(Buffer.from(child.key))
        visit(child.reference, depth - 1)
        if (end !== undefined && (separators.length >= SEPARATORS_MAX || isOver())) next ??= Buffer.from(end)
      }
    }
    const tables = tableList.root === NO_PAGE ? [] : nodesOf(read(tableList.root))
    const directory = tables.find(({ key }) => key.latin1Slice() === `${TABLE_NAMES[Table.Directory]}\0`)
    const tree = directory && treeRecordAt(directory.contents, 0)
    if (tree !== undefined) visit(tree.root, tree.depth)
  })
  environment.refresh()
  return { separators, next }
}

function isStale(environment: Environment, separator: Buffer): boolean {
  if (separator.length === 0) return false
  const [first] = environment.keys(Table.Directory, undefined, separator)
  return first?.subarray(0, separator.length).equals(separator) !== true
}

/** Makes the separator before the first key from `separator` on a prefix of that key. Call in a write transaction. */
export function renewSeparator({ tables }: Environment, separator: Buffer): void {
  const directory = tables[Table.Directory]
  const [key] = directory.getKeys({ start: separator, limit: 1 })
  if (key !== undefined) directory.putSync(key, directory.getBinary(key)!, { noDupData: true })
}

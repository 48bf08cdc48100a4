// Copies the readable rows of a store into a new store, without free pages and with the current checksums and seals.

import { statSync } from 'node:fs'
import { join } from 'node:path'
import { syncPath, withFile } from '../../base/durable-file.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { allocatedBytes } from '../../storage/disk/holes.js'
import { Environment } from '../../storage/lmdb/environment.js'
import { PageWriter } from '../../storage/lmdb/page-writer.js'
import { Proof, sealValue } from '../../storage/lmdb/row-checksum.js'
import { Salvage } from '../../storage/lmdb/salvage.js'
import type { SalvagedRow } from '../../storage/lmdb/salvage.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { TABLE_NAMES } from '../../storage/lmdb/table-name.js'
import { Table } from '../../storage/row.js'
import { storeFailureText } from '../../storage/system-error.js'
import { Progress } from './progress.js'

/** LMDB keeps a transaction's pages in memory. */
const BYTES_PER_TRANSACTION = 32 << 20
const NODE_BYTES = 32

export interface RewriteReport {
  /** The number of rows in corrupt pages, by table. Undefined if LMDB's row counts are lost too. */
  readonly lostRows: readonly number[] | undefined
  /** The number of leaf pages in use whose table could not be determined. */
  readonly unknownLeaves: number
}

/**
 * A row whose checksum fails is copied as it is, so that a repair can tell which key it belongs to.
 * @param from the store of a stopped server
 * @param to an empty directory
 * @throws CorruptionError if nothing can be read; UsageError if the copy cannot be written
 */
export async function rewriteStore(from: string, to: string, output: ToolOutput): Promise<RewriteReport> {
  const path = join(from, DATA_FILE)
  const progress = new Progress(output, 'copied % bytes', allocatedBytes(statSync(path)))
  const environment = new Environment(to, 'both', undefined, { noSync: true })
  try {
    const { rowCounts, unknownLeaves } = withFile(path, 'r', fd => {
      const salvage = new Salvage(path, fd)
      writeRows(environment, salvage.rows(), progress)
      return salvage
    })
    environment.refresh()
    syncPath(join(to, DATA_FILE))
    syncPath(to)
    const lostRows =
      rowCounts && TABLE_NAMES.map((_, table) => Math.max(rowCounts[table] - environment.countOf(table), 0))
    return { lostRows, unknownLeaves }
  } catch (error) {
    if (error instanceof CorruptionError) throw error
    throw new UsageError(`The file ${path} cannot be copied: ${storeFailureText(error, to)}.`, { cause: error })
  } finally {
    await environment.close()
  }
}

function writeRows(environment: Environment, rows: Iterator<SalvagedRow>, progress: Progress): void {
  const pages = new PageWriter(environment)
  const write = ({ table, key, value, stored, proof, isStray }: SalvagedRow): void => {
    if (isStray && environment.tables[table].doesExist(key)) return
    if (proof === Proof.Value) sealValue(table, key, value)
    // A compressed row keeps its codec.
    const isFinal = table !== Table.Pages || (stored !== value && proof === Proof.ValueAndPlace)
    if (isFinal) environment.tables[table].putSync(key, stored)
    else pages.put(key, value)
  }
  let next = rows.next()
  while (next.done !== true) {
    environment.root.transactionSync(() => {
      for (let bytes = 0; next.done !== true && bytes < BYTES_PER_TRANSACTION; next = rows.next()) {
        write(next.value)
        const rowBytes = NODE_BYTES + next.value.value.length
        bytes += rowBytes
        progress.step(rowBytes)
      }
    })
  }
}

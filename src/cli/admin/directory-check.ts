// A data directory as a whole: store and journal, read beside a running server or alone.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { withFile } from '../../base/durable-file.js'
import { CorruptionError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { placesIn } from '../../storage/data-directory.js'
import type { Environment } from '../../storage/lmdb/environment.js'
import { FreeListCheck } from '../../storage/lmdb/free-list-check.js'
import { readFreeList } from '../../storage/lmdb/free-list.js'
import { intactMetas } from '../../storage/lmdb/meta-pages.js'
import { PageFile } from '../../storage/lmdb/page-file.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { UncachedEnvironment } from '../../storage/lmdb/uncached-environment.js'
import { Table } from '../../storage/row.js'
import { EMPTY_POSITION } from '../../storage/lmdb/store-position.js'
import { checkJournal, latestPosition } from './journal-check.js'
import type { JournalReport } from './journal-check.js'
import { Progress } from './progress.js'
import type { Finding } from '../../integrity/key-check.js'
import { checkStore } from '../../integrity/store-walk.js'
import type { StoreReport } from '../../integrity/store-audit.js'

export interface DirectoryReport {
  readonly folder: string
  readonly inUse: boolean
  readonly store: StoreReport
  readonly journal: JournalReport
}

const NOBODY: ReadonlySet<number> = new Set()
const NO_STORE: StoreReport = {
  findings: [],
  waste: [],
  owned: NOBODY,
  trees: NOBODY,
  position: EMPTY_POSITION,
  keys: 0,
  pages: 0,
}

/** @throws UsageError when it is no data directory */
export async function checkDirectory(folder: string, output: ToolOutput): Promise<DirectoryReport> {
  const places = placesIn(folder)
  const { inUse } = places
  if (!existsSync(join(places.store, DATA_FILE))) {
    return { folder, inUse, store: NO_STORE, journal: checkJournal(places.journal, () => 1, inUse) }
  }
  return using(UncachedEnvironment.open(places.store), environment => {
    const progress = new Progress(output, 'checked % pages', environment.countOf(Table.Pages))
    const walked = checkStore(environment, () => progress.step())
    const freeList = checkFreeList(environment, places.store, walked.findings.length === 0)
    const store = { ...walked, findings: [...walked.findings, ...freeList] }
    const lost = store.findings.some(({ what }) => what.includes('of table meta'))
    const journal = lost
      ? { findings: [], notes: ['The journal was not read: its place is unknown.'], records: 0, segments: 0 }
      : checkJournal(places.journal, () => latestPosition(environment), inUse)
    return { folder, inUse, store, journal }
  })
}

/** Checking that no page on the free list is in use needs intact trees. Otherwise the list is only read. */
function checkFreeList(environment: Environment, store: string, areTreesSound: boolean): Finding[] {
  const path = join(store, DATA_FILE)
  // The transaction keeps a server from reusing the pages of this checkpoint and of all later ones.
  const transaction = environment.beginRead()
  try {
    withFile(path, 'r', fd => {
      const [meta] = intactMetas(path, fd)
      if (areTreesSound) new FreeListCheck(fd, meta).advance(fd, () => false)
      else readFreeList(new PageFile(fd, meta.pageBytes, meta.pageCount), meta.freeList)
    })
    return []
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    return [{ database: undefined, key: undefined, directoryKey: undefined, what: error.message }]
  } finally {
    transaction.done()
  }
}

// A data directory as a whole: store and journal, read beside a running server or alone.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Clock } from '../../base/clock.js'
import type { ToolOutput } from '../../base/tool.js'
import { placesIn } from '../../storage/data-directory.js'
import { UncachedEnvironment } from '../../storage/lmdb/uncached-environment.js'
import { Table } from '../../storage/row.js'
import { EMPTY_POSITION } from '../../storage/lmdb/store-position.js'
import { checkJournal, latestPosition } from './journal-check.js'
import type { JournalReport } from './journal-check.js'
import { Progress } from './progress.js'
import { checkStore } from '../../integrity/store-walk.js'
import type { StoreReport } from '../../integrity/store-audit.js'

export const STORE_FILE = 'data.mdb'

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
export async function checkDirectory(folder: string, output: ToolOutput, clock: Clock): Promise<DirectoryReport> {
  const places = placesIn(folder)
  const { inUse } = places
  if (!existsSync(join(places.store, STORE_FILE))) {
    return { folder, inUse, store: NO_STORE, journal: checkJournal(places.journal, () => 1, inUse) }
  }
  const environment = UncachedEnvironment.open(places.store)
  try {
    const progress = new Progress(output, clock, 'checked % pages', environment.countOf(Table.Pages))
    const store = checkStore(environment, () => progress.step())
    const lost = store.findings.some(({ what }) => what.includes('of table meta'))
    const journal = lost
      ? { findings: [], notes: ['The journal was not read: its place is unknown.'], records: 0, segments: 0 }
      : checkJournal(places.journal, () => latestPosition(environment), inUse)
    return { folder, inUse, store, journal }
  } finally {
    await environment.close()
  }
}

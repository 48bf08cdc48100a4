// Makes the stores of this process behave as if the kernel had cached only what was read since, and notes their reads.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { NativeRowFile, RowFlag, RowStatus } from '../../src/native/row-file.js'
import type { RowQuery, Tree, WindowQuery } from '../../src/native/row-file.js'
import type { WindowPage } from '../../src/storage/cache/window.js'
import { ReadSnapshot } from '../../src/storage/lmdb/read-snapshot.js'
import { numberedKey, Table } from '../../src/storage/row.js'

export interface ColdDevice {
  /** Names of the rows that threads have read, and of those for which the main thread has waited. */
  fetched: string[]
  blocking: string[]
  readAhead: string[]
  /** The most fetches that were in flight at once. */
  inFlightMax: number
  /** Every row counts as cached. */
  holdsAll: boolean
  /** Runs while a fetch is in flight. */
  duringFetch: () => Promise<unknown>
  /** The result that a read gives in place of its own, if any. */
  failure: (name: string) => number | undefined
  /** Resolves when no thread is reading, also none that reads ahead. */
  idle(): Promise<void>
  /** Forgets all reads. */
  clear(): void
}

const nameOf = ({ key, flags, from }: RowQuery): string =>
  `${key.toString('hex')}${(flags & RowFlag.Part) === 0 ? '' : `+${from}`}`

/** Those of its pages, and for a chunk that of its list. */
const namesOf = ({ treeId, pages }: WindowQuery): string[] =>
  pages.map(({ pageNo, chunkId }) =>
    chunkId === 0
      ? `${Table.Pages}:${numberedKey(treeId, pageNo).toString('hex')}`
      : `${Table.Deltas}:${numberedKey(chunkId, 0).toString('hex')}`,
  )

export function emptyKernelCache(t: Test): ColdDevice {
  const cached = new Set<string>()
  let inFlight = 0
  const device: ColdDevice = {
    fetched: [],
    blocking: [],
    readAhead: [],
    inFlightMax: 0,
    holdsAll: false,
    duringFetch: async () => undefined,
    failure: () => undefined,
    async idle() {
      while (inFlight > 0) await sleep(1)
    },
    clear() {
      cached.clear()
      Object.assign(device, { fetched: [], blocking: [], readAhead: [], inFlightMax: 0 })
    },
  }
  // A checkpoint moves a table's root, but the rows that it leaves alone stay in the kernel's cache.
  const tables = new WeakMap<Tree, Table>()
  const { tree: treeOf } = ReadSnapshot.prototype
  t.teardown(() => void (ReadSnapshot.prototype.tree = treeOf))
  ReadSnapshot.prototype.tree = function (table) {
    const tree = treeOf.call(this, table)
    if (tree !== null) tables.set(tree, table)
    return tree
  }
  const { prototype } = NativeRowFile
  const { read, submit, readAhead, readWindow, submitWindow } = prototype
  t.teardown(() => void Object.assign(prototype, { read, submit, readAhead, readWindow, submitWindow }))
  prototype.read = function (query, target, mayWait) {
    const name = `${tables.get(query.tree)}:${nameOf(query)}`
    if (!device.holdsAll && !cached.has(name)) {
      if (!mayWait) return RowStatus.NotCached
      device.blocking.push(name)
      cached.add(name)
    }
    return device.failure(name) ?? read.call(this, query, target, true)
  }
  prototype.submit = function (query, target, done) {
    const name = `${tables.get(query.tree)}:${nameOf(query)}`
    device.inFlightMax = Math.max(device.inFlightMax, ++inFlight)
    submit.call(this, query, target, async (result, us) => {
      await device.duringFetch()
      inFlight--
      device.fetched.push(name)
      cached.add(name)
      done(device.failure(name) ?? result, us)
    })
  }
  const intactOf = (names: string[], intact: number): number => {
    const failed = names.findIndex(name => device.failure(name) !== undefined)
    return failed < 0 ? intact : Math.min(failed, intact)
  }
  prototype.readWindow = function (query, target, mayWait) {
    const names = namesOf(query)
    const missing = device.holdsAll ? [] : names.filter(name => !cached.has(name))
    if (missing.length > 0 && !mayWait) return RowStatus.NotCached
    device.blocking.push(...missing)
    for (const name of missing) cached.add(name)
    return intactOf(names, readWindow.call(this, query, target, true))
  }
  prototype.submitWindow = function (query, target, done) {
    const names = namesOf(query)
    device.inFlightMax = Math.max(device.inFlightMax, (inFlight += names.length))
    submitWindow.call(this, query, target, async (intact, us) => {
      await device.duringFetch()
      inFlight -= names.length
      // Nobody waits for a window that is read ahead, unless its reader has caught up.
      const { window } = query.pages[0] as WindowPage
      device[window!.isAwaited ? 'fetched' : 'readAhead'].push(...names)
      for (const name of names) cached.add(name)
      done(intactOf(names, intact), us)
    })
  }
  prototype.readAhead = function (query, bytes, done) {
    if (query.key.length > 0) {
      device.readAhead.push(nameOf(query))
      cached.add(`${tables.get(query.tree)}:${nameOf(query)}`)
    }
    readAhead.call(this, query, bytes, done)
  }
  return device
}

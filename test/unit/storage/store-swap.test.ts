// The swap after a full sync, interrupted before each of its file operations and before each one of its recovery.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'
import t from 'tap'
import { beginSwap, commitSwap, recoverSwap } from '../../../src/storage/store-swap.js'
import '../../support/own-process.js'
import { tempDir } from '../../support/temp-dir.js'

const OLD = {
  'store/data.mdb': 'old',
  'journal/1.seg': 'a',
  'journal/2.seg': 'b',
  'journal/SYNCED': 'old',
  'journal/backlog/0.seg': 'c',
}
const NEW = { 'store/data.mdb': 'new', 'journal/SYNCED': 'new' }
const CRASH = new Error('crash')
let operationsLeft = Infinity

for (const name of ['renameSync', 'rmSync', 'unlinkSync'] as const) {
  const real = fs[name] as (...args: unknown[]) => void
  fs[name] = (path: unknown, other?: unknown) => {
    if (operationsLeft-- <= 0) throw CRASH
    real(path, other)
  }
}
// A process crash loses nothing that is unsynced, and the syncs would take most of the time.
fs.fsyncSync = () => undefined
syncBuiltinESMExports()

/** False when `work` was interrupted. */
function completes(operations: number, work: () => void): boolean {
  operationsLeft = operations
  try {
    work()
    return true
  } catch (error) {
    if (error !== CRASH) throw error
    return false
  } finally {
    operationsLeft = Infinity
  }
}

function write(dir: string, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(dir, name)), { recursive: true })
    fs.writeFileSync(join(dir, name), text)
  }
}

function read(dir: string): Record<string, string> {
  const names = (fs.readdirSync(dir, { recursive: true }) as string[]).filter(name =>
    fs.statSync(join(dir, name)).isFile(),
  )
  return Object.fromEntries(names.map(name => [name, fs.readFileSync(join(dir, name), 'latin1')]))
}

t.test('the directory holds exactly the old files or exactly the new', async t => {
  const root = tempDir(t)
  const outcomes = new Set<string>()
  for (let first = 0, swapped = false; !swapped; first++) {
    for (let second = 0, recovered = false; !recovered; second++) {
      const dir = join(root, `${first}-${second}`)
      write(dir, { ...OLD, 'store/incoming/data/store/data.mdb': 'new' })
      swapped = completes(first, () => {
        beginSwap(dir)
        write(dir, { 'journal/SYNCED': 'new' })
        commitSwap(dir)
      })
      recovered = completes(second, () => recoverSwap(dir))
      recoverSwap(dir)
      const files = read(dir)
      outcomes.add(files['store/data.mdb'])
      t.same(files, swapped || outcomes.has('new') ? NEW : OLD, `after ${first} and ${second} operations`)
    }
  }
  t.same([...outcomes], ['old', 'new'])
})

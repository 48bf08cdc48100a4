// node lmdb-termination.mjs DIR: terminates threads while they use lmdb. Prints 'done' if the process survives.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { lmdb } from '../../../dist/storage/lmdb/binding.js'

const open = path => lmdb().open({ path, noSubdir: false, overlappingSync: false, noSync: true, compression: true })

/** Each runs in a loop until its thread is terminated. */
const ACTIVITIES = [
  db =>
    db.transactionSync(() => {
      db.putSync('uncommitted', 1)
      parentPort.postMessage('ready')
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
    }),
  db => db.transactionSync(() => [db.putSync('k', 1), ...db.getKeys(), db.getStats()]),
  db => [db.resetReadTxn(), db.get('k'), ...db.getKeys(), db.getStats(), db.readerCheck()],
  db => db.prefetch(['k']),
  () => open(workerData.path).close(),
]

if (isMainThread) {
  const path = process.argv[2]
  const db = open(path)
  for (let round = 0; round < (process.env.LONG ? 100 : 10); round++) {
    const worker = new Worker(new URL(import.meta.url), { workerData: { path, round } })
    await once(worker, 'message')
    await worker.terminate()
    db.putSync('round', round)
    assert.deepEqual([db.get('round'), db.get('uncommitted')], [round, undefined])
  }
  console.log('done')
} else {
  const db = open(workerData.path)
  for (let i = 0; ; i++) {
    await ACTIVITIES[workerData.round % ACTIVITIES.length](db)
    if (i === 10) parentPort.postMessage('ready')
  }
}

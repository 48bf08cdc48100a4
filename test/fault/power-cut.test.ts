// Power cuts: what a server did to its files is recorded, operation by operation, and after every prefix of that record
// the power is cut: a server starts on what the device may hold then. `always` has everything that was acknowledged;
// `everysec` everything that a sync had covered; and the state is always that of a moment, compared with the model of
// the crash test. POWER_CUTS cuts for each policy (10, spread over the record; 'all' for every prefix).

import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { BLOCKING_US_MAX } from '../../src/storage/wal/sync-group.js'
import { startInProcess } from '../support/in-process.js'
import { seeded } from '../support/seeded.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'
import { RecordedJourneys } from './recorded-journeys.js'

t.setTimeout(7_200_000)
const CUTS = process.env.POWER_CUTS ?? '10'
const OPERATIONS = CUTS === 'all' ? 600 : 120
const CLIENTS = 2
/** The syncs of so slow a device are soon left to a thread, and ticks are written while they run. */
const SLOW_MS = (2 * BLOCKING_US_MAX) / 1000
const BLOCKING_SYNCS_SLOW_MAX = 10

for (const [appendfsync, syncMs] of [
  ['always', 0],
  ['always', SLOW_MS],
  ['everysec', 0],
] as const) {
  t.test(`a power cut at any moment, appendfsync ${appendfsync}, syncs of ${syncMs} ms`, SLOW, async t => {
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    const [folder, copies] = [tempDir(t), tempDir(t)]
    const recorded = new RecordedJourneys(rng, CLIENTS)
    const { disk, journeys, marks } = recorded
    disk.syncMs = syncMs
    disk.onRemove = () => disk.committed(folder, copies)
    const { server, connect } = await startInProcess(t, folder, { appendfsync }, undefined, { journalFiles: disk })
    const clients = await Promise.all(journeys.map(connect))
    const travels = journeys.map((journey, i) => journey.travel(clients[i]))
    const admin = await connect()
    while (disk.operations.length < OPERATIONS) {
      // Checkpoints in between, so that segments begin and go.
      const before = disk.operations.length
      await admin.text('SAVE')
      if (appendfsync === 'everysec') await admin.text('WAITAOF', 1, 0, 0)
      while (disk.operations.length < before + 10 + rng.below(20)) await new Promise(resolve => setTimeout(resolve, 1))
    }
    for (const client of clients) client.close()
    await Promise.all(travels)
    await server.close({ save: false })
    marks.push(recorded.now())
    if (syncMs > 0) t.ok(disk.blockingSyncs <= BLOCKING_SYNCS_SLOW_MAX, 'later syncs were made by a thread')
    else t.equal(disk.blockingSyncs > 0, appendfsync === 'always', 'only in always the main thread syncs')

    const total = disk.operations.length
    const cuts = CUTS === 'all' ? total + 1 : Number(CUTS)
    for (let i = 0; i < cuts; i++) {
      const cut = CUTS === 'all' ? i : rng.below(total + 1)
      const place = join(copies, 'cut')
      mkdirSync(place)
      disk.afterCut(cut, rng, place)
      const floor = recorded.floor(appendfsync, cut)
      await recorded.verify(t, place, floor, marks[cut], `cut after operation ${cut} of ${total}`)
      rmSync(place, { recursive: true })
    }
  })
}

import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { silentLog } from '../../../src/base/log.js'
import { SyncWatch } from '../../../src/storage/sync-watch.js'
import { until } from '../../support/until.js'
import { committed, FaultyFiles, openJournal, record, temporaryFolder } from './wal/journal-fixture.js'

function rig() {
  const clock = new FakeClock(0)
  const [warnings, changes]: [string[], boolean[]] = [[], []]
  const log = { ...silentLog(), warning: (text: string) => void warnings.push(text) }
  const watch: SyncWatch = new SyncWatch(clock, log, () => changes.push(watch.isStalled))
  watch.limitTo(10_000)
  /** Lets time pass in a process that keeps running. */
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 100) {
      clock.advance(100)
      void watch.ageMs
    }
  }
  return { clock, watch, warnings, changes, pass }
}

t.test('the disk is stalled from the limit until the last late sync has ended', async t => {
  const { watch, warnings, changes, pass } = rig()
  const ends = [watch.begin(), watch.begin()]
  pass(9900)
  watch.limitTo(10_000)
  t.same([watch.ageMs, watch.isStalled], [9900, false])
  pass(100)
  await until(() => watch.isStalled)
  ends[0]()
  t.ok(watch.isStalled)
  ends[1]()
  t.same([watch.ageMs, changes], [0, [true, false]])
  t.match(warnings, [/stalled: a sync has not ended for 10 s/, /answered a sync after 10 s/])
})

t.test('a pause of the process, or much data, does not make a sync late', async t => {
  const { clock, watch, pass } = rig()
  const end = watch.begin()
  clock.advance(60_000)
  t.equal(watch.ageMs, 500)
  end()
  const endLarge = watch.begin(80e6)
  pass(12_000)
  t.equal(watch.ageMs, 2000)
  endLarge()
})

t.test('a wait of the main thread counts in full, also for the other syncs', async t => {
  const { clock, watch, warnings } = rig()
  const end = watch.begin()
  watch.blocking(() => clock.advance(40_000))
  t.same([watch.ageMs, warnings], [40_000, ['The disk has answered a sync after 40 s.']])
  end()
})

t.test('a long sync is remembered for ten minutes, and marks the disk as slow for twice its duration', async t => {
  const { clock, watch } = rig()
  watch.blocking(() => clock.advance(8000))
  clock.advance(15_900)
  t.same([watch.isSlow(8000), watch.isSlow(8001)], [true, false])
  clock.advance(100)
  t.notOk(watch.isSlow(1))
  watch.blocking(() => clock.advance(3000))
  t.equal(watch.longestMs, 8000)
  clock.advance(590_000)
  t.equal(watch.longestMs, 3000)
  clock.advance(10_000)
  t.equal(watch.longestMs, 0)
})

t.test('after one long sync on the main thread, the journal syncs on another', async t => {
  const [clock, files] = [new FakeClock(0), new FaultyFiles()]
  const journal = openJournal(temporaryFolder(t), { clock, files })
  files.whileBlocked = () => clock.advance(5000)
  for (let i = 0; i < 5; i++) {
    record(journal, 'v')
    await committed(journal)
  }
  t.same([files.syncsStarted, files.syncsBlocking], [5, 1])
  await journal.close()
})

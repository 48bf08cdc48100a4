// A deadline is only in memory until a checkpoint, and must pass all the same whatever happens before or after that.

import { join } from 'node:path'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { exportSlots } from '../../../src/cluster/reshard/snapshot-export.js'
import type { Store } from '../../../src/storage/store.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { halfOf } from '../matrix.js'
import { QUIET, TimerFixture } from './timer-fixture.js'

const QUEUE = 'XGROUP CREATE q# g 0 MKSTREAM; XCFGSET q# GROUP g ACKWAIT 1000; XCFGSET q# MAXLEN 0'
const DELIVER = 'XADD q# 1 n 1; XREADGROUP GROUP g c STREAMS q# >'

/** In memory, and in the paged tree. */
function timersOf({ server }: TimerFixture): [number, number] {
  const { nearCount, timerCount } = queuesOf(server.keyspace).timers
  return [nearCount, timerCount - nearCount]
}

const EVENTS: Record<string, (f: TimerFixture) => Promise<unknown>> = {
  'a crash': f => f.replay(),
  'a checkpoint and a crash': f => f.run('SAVE').then(() => f.replay()),
  'a reload': f => f.run('DEBUG RELOAD'),
  'new keys and databases': f => f.run('RENAME q1 renamed; MOVE q2 1; SWAPDB 0 2; FLUSHDB').then(() => f.replay()),
  'a lost index': async f => queuesOf(f.server.keyspace).timers.reset(),
  'a step back of the clock': async f => {
    f.clock.step(-86_400_000)
    f.pass(0)
  },
  async 'a backup and a restore'(f) {
    const backup = join(tempDir(f.t), 'backup')
    await backupTool([f.dir, backup], QUIET)
    await f.close(false)
    await restoreTool([backup, (f.dir = join(tempDir(f.t), 'restored'))], QUIET)
    await f.open()
    await f.run('RETENTION RESUME')
  },
  async 'a check of the directory'(f) {
    await f.close(true)
    const { store } = await checkDirectory(f.dir, QUIET)
    f.t.same([store.findings, store.waste], [[], []])
    await f.open()
  },
}

for (const packedMaxBytes of [32_768, 0]) {
  const form = packedMaxBytes === 0 ? 'in pages' : 'packed'

  t.test(`a checkpoint stores only the deadlines that are still open, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.repeat(3, QUEUE)
    f.pass(0)
    await f.repeat(3, DELIVER)
    f.pass(100)
    t.same(timersOf(f), [3, 0])
    await f.run('XACK q1 g 1; XACK q2 g 1; SAVE')
    t.same(timersOf(f), [0, 1])
    await f.run('XACK q3 g 1')
    t.same(timersOf(f), [0, 0])
  })

  for (const [event, happen] of halfOf(Object.entries(EVENTS), packedMaxBytes > 0)) {
    t.test(`stored deadlines and those in memory pass after ${event}, ${form}`, SLOW, async t => {
      const f = await TimerFixture.start(t, { packedMaxBytes })
      await f.repeat(2, QUEUE)
      await f.run(`${DELIVER.replaceAll('#', '1')}; SAVE`)
      await f.run(DELIVER.replaceAll('#', '2'))
      t.ok(timersOf(f).every(count => count > 0))
      await happen(f)
      f.pass(999)
      t.equal(await f.info('timed_out'), 0)
      f.pass(1)
      t.equal(await f.info('timed_out'), 2)
    })
  }

  t.test(`the effects of a slot move set the deadlines at the target, ${form}`, async t => {
    const [source, target] = await Promise.all([0, 1].map(() => TimerFixture.start(t, { packedMaxBytes })))
    for (const f of [source, target]) await f.run('XPREFIXSET q2 GROUP g ACKWAIT 1000')
    await source.repeat(1, QUEUE)
    await source.repeat(2, DELIVER)
    t.equal(timersOf(source)[1], 0)
    await source.run('SAVE')
    const { keyspace, config } = source.server
    const { sink } = target.server.keyspace.rows as Store
    sink.begin(target.clock.nowMs())
    for (const effect of exportSlots(keyspace.rows, new Set(['q1', 'q2'].map(hashSlot)), config.values, () => {})) {
      if (effect !== undefined) sink.add(0, effect)
    }
    sink.end()
    // The reply comes after the journal write, and the restart applies the effects.
    await target.run('PING')
    await target.close(false)
    await target.open()
    target.pass(999)
    t.same([await target.info('timed_out'), timersOf(target)], [0, [2, 0]])
    target.pass(1)
    t.equal(await target.info('timed_out'), 2)
  })

  t.test(`a promoted replica has the deadlines from before and after its full sync, ${form}`, SLOW, async t => {
    const values = { packedMaxBytes, shutdownTimeout: 0 }
    const [primary, replica] = await Promise.all([0, 1].map(() => TimerFixture.start(t, values)))
    const isEqual = async () =>
      (await primary.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST').catch(String))
    await primary.repeat(2, QUEUE)
    await primary.run(DELIVER.replaceAll('#', '1'))
    await replica.run(`REPLICAOF 127.0.0.1 ${primary.server.tcpPort}`)
    await until('the replica has the copy', isEqual)
    await primary.run(DELIVER.replaceAll('#', '2'))
    await until('the replica has the journal', isEqual)
    await replica.run('REPLICAOF NO ONE')
    replica.pass(1000)
    t.equal(await replica.info('timed_out'), 2)
  })
}

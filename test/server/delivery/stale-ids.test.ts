// Expiry leaves scattered job IDs to a sweep, and filters spare new IDs the read of an index page.

import { createHash } from 'node:crypto'
import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { JOB_TREE } from '../../../src/types/queue/jobs/job-indexes.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { SLOW } from '../../support/slow.js'
import { jobRig, KEEP_MS } from './job-rig.js'
import { QUIET } from './timer-fixture.js'

const idOf = (n: number): string => createHash('shake128', { outputLength: 125 }).update(String(n)).digest('hex')

t.test('expired IDs are free at once, live ones stay, and the index empties', SLOW, async t => {
  const { f, read, info, get } = await jobRig(t, 'MAXPENDING 10000')
  const index = () => policyOf(f.server.keyspace.database(0).peek('s')!.value as Stream)!.tree(JOB_TREE.IDS)
  /** Returns how many were new. */
  const add = async (from: number, count: number): Promise<number> => {
    const ids = Array.from({ length: count }, (_, i) => idOf(from + i))
    return (await Promise.all(ids.map(id => f.run(`XJOBADD s 0 job ${id}`)))).filter(Boolean).length
  }
  const finish = async () => f.run(`XACK s g ${(await read(10_000)).join(' ')}`)
  await f.run('XCFGSET s GROUP g ACKWAIT NONE; XJOBADD s 0 job running')
  await read()
  for (const [from, to] of [
    [0, 256],
    [256, 3000],
    [3000, 6000],
  ]) {
    await add(from, to - from)
    await finish()
    f.pass(10_000)
  }
  f.pass(KEEP_MS - 25_000)
  t.same([(await info())!.ended, index().count, await get(idOf(0))], [5744, 6001, null])
  await f.replay()
  await f.close(true)
  t.equal(await checkTool([f.dir], QUIET), 0)
  await f.open()
  t.equal(await add(200, 5800), 56)
  await f.run('SAVE')
  const idKeyOf = (n: number) => Buffer.from(idOf(n))
  f.server.keyspace.rows.cache.evictAll()
  t.equal(await add(6000, 300), 300)
  const unread = Array.from({ length: 300 }, (_, i) => idKeyOf(6000 + i)).filter(key => !index().isResident(key))
  t.ok(unread.length > 100, `${unread.length} adds read no page`)
  t.equal(await add(6000, 300), 0)
  f.pass(10_000)
  t.ok(index().count <= (3357 * 17) / 16)
  await f.replay()
  t.same([await add(200, 56), await add(3000, 3300), (await get('running'))!.state], [0, 0, 'running'])
  await finish()
  await f.run('XJOBCANCEL s running')
  f.pass(KEEP_MS + 1000)
  t.has(await info(), { bytes: 0 })
  await f.replay()
  await f.close(true)
  t.equal(await checkTool([f.dir], QUIET), 0)
})

t.test('expiry gains on clients that end many jobs between two runs of its timer', async t => {
  const { f, read, info } = await jobRig(t, 'MAXPENDING 10000')
  let added = 0
  const finish = async count => {
    await Promise.all(Array.from({ length: count }, () => f.run(`XJOBADD s 0 job ${added++}`)))
    await f.run(`XACK s g ${(await read(count)).join(' ')}`)
  }
  const endedAfterOneRun = async () => {
    const { jobs } = policyOf(f.server.keyspace.database(0).peek('s')!.value as Stream)!
    const before = jobs.endedCount
    f.server.timers.runDue(() => jobs.endedCount < before)
    return (await info())!.ended
  }
  await finish(2500)
  f.clock.advance(KEEP_MS + 1000)
  t.equal(await endedAfterOneRun(), 2500 - 256)
  await finish(1000)
  t.equal(await endedAfterOneRun(), 3500 - 5 * 256)
  t.equal(await endedAfterOneRun(), 3500 - 6 * 256, 'without new ends, a run is one step')
  await f.replay()
})

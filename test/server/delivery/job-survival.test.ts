// Job records through copies, a failover, a repair, steps of the clock, a full disk and a small memory.

import { createHash } from 'node:crypto'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { DiskLevel } from '../../../src/base/disk-headroom.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { rowsOf } from '../../../src/types/queue/jobs/job-rows.js'
import { isSmall } from '../../../src/types/stream/packed/conversion.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'
import { jobRig, KEEP_MS, objectOf } from './job-rig.js'
import { QUIET, TimerFixture } from './timer-fixture.js'

const IDS = 'a b c d e f g'
const YEAR_MS = 365 * 86_400_000
const noise = (seed: unknown, bytes: number): string =>
  createHash('shake128', { outputLength: bytes }).update(String(seed)).digest('base64')

async function everyState(t: Test) {
  const rig = await jobRig(t)
  await rig.add('abcdef')
  await rig.read(4)
  rig.f.pass(5000)
  await rig.f.run(`XJOBDONE s g 1 r p; XNACK s g FATAL IDS 1 2 REASON bad; XNACK s g FAIL IDS 1 3 REASON later;
    XEXTEND s g c IDS 1 4 PROGRESS 40; XJOBCANCEL s f; XJOBADD s 9000 job g; XJOBADD s 0 job a`)
  t.equal(await rig.states('abcdefg'), 'done dead waiting running waiting cancelled scheduled')
  return rig
}

t.test('COPY, RENAME, a stream file and a repair keep the records', async t => {
  const { f, all, info, states } = await everyState(t)
  const before = [await all(IDS), await info()]
  await f.run('COPY s t; RENAME t s; SAVE')
  const file = join(tempDir(t), 'stream')
  await dumpStreamTool([f.dir, 's', file], QUIET)
  await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
  await f.replay()
  t.strictSame([await all(IDS), await info()], before)
  const stream = f.server.keyspace.database(0).peek('s')!.value as Stream
  const salvaged = stream.salvaged(() => undefined)
  t.strictSame([...rowsOf(policyOf(salvaged)!.jobs!)], [...rowsOf(policyOf(stream)!.jobs!)])
  salvaged.drop()
  f.pass(KEEP_MS + 1000)
  t.equal(await states('abcdefg'), 'none none waiting waiting waiting none waiting')
  await f.close(true)
  t.equal(await checkTool([f.dir], QUIET), 0)
})

t.test('a replica has the records, wakes its waiters, and goes on after a failover', SLOW, async t => {
  const { f, all } = await everyState(t)
  const replica = await TimerFixture.start(t)
  replica.pass(5000)
  const synced = () => until(async () => (await replica.run('DEBUG DIGEST')) === (await f.run('DEBUG DIGEST')))
  await replica.run(`REPLICAOF 127.0.0.1 ${f.server.tcpPort}`)
  await synced()
  const ended = replica.connect().call('XJOBWAIT', 's', 'd', 0)
  await f.run('XJOBDONE s g 4 r p; XJOBADD s 0 job h')
  t.has(objectOf(await ended), { state: 'done' })
  await synced()
  t.strictSame(((await replica.run(`XJOBGET s ${IDS}`)) as unknown[]).map(objectOf), await all(IDS))
  await replica.run('REPLICAOF NO ONE')
  t.equal(await replica.run('XJOBADD s 0 job h'), 0)
  replica.pass(KEEP_MS + 1000)
  t.has(objectOf(await replica.run('XJOBINFO s')), { open: 4, ended: 0 })
})

t.test('a stream is not packed while it keeps records, even if it has none yet', async t => {
  const { f } = await jobRig(t)
  const fitsPacked = (): boolean => isSmall(f.server.keyspace.database(0).peek('s')!.value as Stream)
  t.equal(fitsPacked(), false)
  await f.run('XJOBSET s NONE')
  t.equal(fitsPacked(), true)
})

for (const stepMs of [YEAR_MS, -YEAR_MS]) {
  t.test(`after a clock step of ${stepMs} ms, records neither expire early nor stay`, async t => {
    const { f, get, states } = await everyState(t)
    f.clock.step(stepMs)
    for (let i = 0; i < 4; i++) f.pass(500)
    t.equal(await states('abcdefg'), 'done dead waiting running waiting cancelled scheduled')
    const ranMs = f.clock.nowMs() - Number((await get('d'))!.started)
    t.ok(ranMs >= 5000 && ranMs <= 7000, 'the attempt keeps its running time')
    f.pass(KEEP_MS + 2000)
    t.equal(await states('abfg'), 'none none none waiting')
    await f.replay()
  })
}

t.test('a full disk refuses new jobs, and the queue drains at the cost of large results', SLOW, async t => {
  const limits = { maxDiskBytes: 1 << 20, diskReserveBytes: 128 << 10, shutdownTimeout: 0 }
  const { f, read, get, info } = await jobRig(t, '', limits)
  const settled = () => f.server.durability.checkpoint().then(() => f.server.durability.disk.headroom.level)
  const added: string[] = []
  for (let i = 0; (await settled()) < DiskLevel.Full; i += 50) {
    const ids = Array.from({ length: 50 }, (_, k) => `j${i + k}`)
    await Promise.allSettled(
      ids.map(id => f.run(`XJOBADD s 0 job ${id} v ${noise(id, 500)}`).then(() => added.push(id))),
    )
  }
  await t.rejects(f.run('XJOBADD s 0 job late'), /MISCONF/)
  t.equal(await f.run('XJOBREVOKE s lost'), 'OK')
  await t.rejects(f.run('XNACK s g FAIL IDS 1 1 TOKEN lost'), /revoked/)
  for (let ids = await read(20); ids.length > 0; ids = await read(20)) {
    await f.run(`XJOBDONE s g ${ids.map(id => `${id} ${noise(id, 3000)} 100`).join(' ')}`)
    await settled()
  }
  t.has(await info(), { open: 0, ended: added.length })
  t.has(await get(added.at(-1)!), { state: 'done', 'result-lost': 1 })
  t.equal(await get('late'), null)
  f.pass(KEEP_MS + 1000)
  t.has(await info(), { ended: 0, bytes: 0 })
})

t.test('many records with random IDs are found on disk, and leave nothing behind', SLOW, async t => {
  const { f, read, get, info } = await jobRig(t)
  const script = "for i = 1, 5000 do redis.call('XJOBADD', 's', 0, 'job', redis.sha1hex(ARGV[1] .. ':' .. i)) end"
  // The trim then removes more jobs than end at once.
  const [rounds, acks] = sized([3, 1500], [8, 2500])
  for (let round = 0; round < rounds; round++) {
    await f.client.eval(script, 0, round)
    await unloadEverything(f.server)
    await f.run(`XACK s g ${(await read(acks)).join(' ')}`)
  }
  await f.run('XTRIM s MAXLEN 0')
  await unloadEverything(f.server)
  const idOf = (text: string): string => createHash('sha1').update(text).digest('hex')
  t.strictSame([(await get(idOf('0:7')))?.state, (await get(idOf(`${rounds - 1}:7`)))?.state], ['done', 'cancelled'])
  await until(async () => (f.pass(KEEP_MS), (await info())!.bytes === 0))
  await f.replay()
})

t.test('open jobs claim disk space until they end or go, also across a restart with many queues', async t => {
  const { f } = await everyState(t)
  const claimedJobs = () => f.server.durability.figures().diskClaimedBytes / 512
  t.equal(claimedJobs(), 4)
  await f.repeat(150, 'COPY s copy#')
  await f.run('SAVE')
  await f.run('XJOBSET copy1 NONE; XJOBSET copy150 NONE; DEL copy149; RENAME copy148 moved; XACK copy147 g 4')
  t.equal(claimedJobs(), 591)
  await f.replay()
  await until('the claims are restored', () => claimedJobs() >= 591)
  t.equal(claimedJobs(), 591)
  await f.run('FLUSHALL')
  await until('the claims are released', () => claimedJobs() === 0)
})

t.test('a result that does not fit is reported as lost, not as empty', async t => {
  const { f, add, read, all } = await jobRig(t, '', { maxDiskBytes: 512 << 10, diskReserveBytes: 128 << 10 })
  await add('abcdefgh')
  const ids = await read(8)
  await f.run(`XJOBDONE s g ${ids.map(id => `${id} ${id === '8-0' ? 'short' : noise(id, 45_000)} p`).join(' ')}`)
  t.has(await all('a g h'), [{ result: noise('1-0', 45_000) }, { 'result-lost': 1 }, { result: 'short' }])
  t.same(await f.run('XJOBENDED s 6 RESULTS 100'), [8, ['g', 'h'], [null, 'short']])
})

t.test('a set-up does not delete the history that a queue has kept without limits', async t => {
  const { f, read } = await jobRig(t)
  await f.run('XJOBADD s 0 job a')
  await f.run(`XACK s g ${await read()}`)
  f.pass(YEAR_MS)
  await f.run('XCFGSET s QUEUE; XCFGSET s QUEUE')
  f.pass(5000)
  t.equal(await f.run('XLEN s'), 1)
})

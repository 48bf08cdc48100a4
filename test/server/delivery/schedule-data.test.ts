// The fields of a long schedule are stored apart from its order, and no command can tell.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { SEPARATE_FROM } from '../../../src/types/queue/policy/schedule-data.js'
import type { StreamPolicy } from '../../../src/types/queue/policy/stream-policy.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { Table } from '../../../src/storage/row.js'
import { policyOf as policyOfStream } from '../../../src/types/queue/accessors.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../replication/harness.js'
import { jobRig } from './job-rig.js'
import { copyByFile } from './stream-file-copy.js'
import { QUIET, START_MS, TimerFixture } from './timer-fixture.js'

const COUNT = 300
const HOUR_MS = 3_600_000

const policyOf = (f: TimerFixture, key = 's') =>
  policyOfStream(f.server.keyspace.database(0).peek(key)!.value as Stream)!
const fieldsOf = (n: number) => ['job', `j${n}`, 'data', `${n}-`.repeat(n % 50 === 7 ? 5000 : 70 + (n % 200))]
const added = async (f: TimerFixture, key = 's') => (await f.client.xrange(key, '-', '+')).map(([, fields]) => fields)
const listed = (f: TimerFixture, key = 's') => f.run(`XSCHEDULED ${key} COUNT ${COUNT}`)
const ALL = Array.from({ length: COUNT }, (_, n) => fieldsOf(n))

/** Entry n is the nth to be due, within the second hour. They arrive in another order. Returns their tokens. */
async function fill(f: TimerFixture, how: 'IN' | 'AT' = 'IN', count = COUNT, fields = fieldsOf): Promise<string[]> {
  const tokens: Promise<unknown>[] = []
  for (let i = 0; i < count; i++) {
    const n = (i * 7919) % count
    const ms = HOUR_MS + (n * HOUR_MS) / count + (how === 'AT' ? START_MS : 0)
    tokens[n] = f.client.call('XSCHEDULE', 's', how, ms, ...fields(n))
  }
  const all = (await Promise.all(tokens)) as string[]
  f.t.equal(policyOf(f).scheduleData.count, count - SEPARATE_FROM.entries)
  return all
}

function stepClock(f: TimerFixture, ms: number): void {
  f.pass(5000)
  f.clock.step(ms)
  f.pass(0)
}

for (const how of ['IN', 'AT'] as const) {
  t.test(`entries with ${how} are listed, copied, cancelled and added with their fields`, async t => {
    const { f } = await jobRig(t)
    const tokens = await fill(f, how)
    await f.replay()
    await copyByFile(f, 's', 'loaded')
    await f.run('COPY s copy')
    await unloadEverything(f.server)
    const rows = tokens.map((token, n) => [token, Number.parseInt(token), ALL[n]])
    for (const key of ['s', 'copy', 'loaded']) t.same(await listed(f, key), rows, key)
    const digests = (await f.run('DEBUG DIGEST-VALUE s copy loaded')) as string[]
    t.equal(new Set(digests).size, 1, 'the digest does not depend on which fields are inline')
    await unloadEverything(f.server)
    t.same(await Promise.all(ALL.map((_, n) => f.run(`XJOBFIELDS s j${n}`))), ALL)
    await unloadEverything(f.server)
    await f.run(
      tokens
        .slice(0, 20)
        .map((token, n) => (n % 2 ? `XUNSCHEDULE s ${token}` : `XJOBCANCEL s j${n}`))
        .join(';'),
    )
    await unloadEverything(f.server)
    f.pass(2 * HOUR_MS)
    await f.replay()
    t.same(await added(f), ALL.slice(20))
    for (const key of ['copy', 'loaded']) t.same(await added(f, key), ALL, key)
    t.equal(policyOf(f).scheduleData.bytes, 0)
  })
}

t.test('the digest covers the fields', async t => {
  const f = await TimerFixture.start(t)
  await fill(f)
  await f.run(`COPY s t; XSCHEDULE s IN 9000 a ${'x'.repeat(500)}; XSCHEDULE t IN 9000 a ${'y'.repeat(500)}`)
  t.equal(new Set((await f.run('DEBUG DIGEST-VALUE s t')) as string[]).size, 2)
})

for (const stepMs of [24 * HOUR_MS, -24 * HOUR_MS]) {
  t.test(`a clock step of ${stepMs} ms keeps the fields and the first tokens`, async t => {
    const f = await TimerFixture.start(t)
    const tokens = await fill(f)
    stepClock(f, stepMs)
    t.equal(policyOf(f).movedTokens.count, COUNT)
    for (const token of tokens.slice(0, 10)) t.equal(await f.run(`XUNSCHEDULE s ${token}`), 1)
    await f.replay()
    f.pass(2 * HOUR_MS)
    t.same(await added(f), ALL.slice(10))
    t.equal(policyOf(f).scheduleData.count, 0)
  })
}

t.test('restored entries with the same first token keep their own fields', async t => {
  const f = await TimerFixture.start(t)
  await fill(f)
  for (const n of [1, 2]) {
    await f.run(`XCFGRESTORE s WAIT 9000 ${START_MS} SCHEDULED ${START_MS + 8500 + n}-999 ${ALL[n].join(' ')}`)
  }
  f.pass(9000)
  t.same(await added(f), ALL.slice(1, 3))
})

t.test('a page of XSCHEDULED is bounded by the size of the fields', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await fill(f)
  await f.repeat(6, `XSCHEDULE s IN 5000 n ${'x'.repeat(1 << 20)}`)
  t.equal(((await listed(f)) as unknown[]).length, 4)
})

t.test('scattered delays fill their pages, and the pages go as their entries become due', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const storedPages = async (): Promise<number> => {
    await f.close(true)
    const store = new Environment(join(f.dir, 'store'), 'read')
    const count = store.countOf(Table.Pages)
    await store.close()
    await f.open()
    return count
  }
  await fill(f, 'IN', 8000, () => ['data', 'x'.repeat(950)])
  const pages = await storedPages()
  t.ok(pages < 1.2 * (8000 / 8), `${pages} pages`)
  f.pass(1.5 * HOUR_MS)
  await f.run('XTRIM s MAXLEN 0')
  t.ok((await storedPages()) < 0.6 * pages)
})

t.test('a promoted replica has the fields, and knows the last run of a schedule', SLOW, async t => {
  const { f } = await jobRig(t, '', { shutdownTimeout: 0 })
  const replica = await TimerFixture.start(t, { shutdownTimeout: 0 })
  const isEqual = async () => (await f.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST').catch(String))
  await f.run('SET a 1')
  await replica.run(`REPLICAOF 127.0.0.1 ${f.server.tcpPort}`)
  await until('the replica has the copy', isEqual)
  await fill(f)
  await f.run('XSCHEDULE s NAME n NOOVERLAP EVERY 1000 job n')
  for (const one of [replica, f]) one.pass(1.5 * HOUR_MS)
  await until('the replica has the journal', isEqual)
  await replica.run('REPLICAOF NO ONE')
  replica.pass(HOUR_MS)
  t.same(await added(replica), [['job', `n@${START_MS + 1000}`], ...ALL])
})

t.test('a corrupt page of fields costs only its own jobs', SLOW, async t => {
  const { f, get, counts } = await jobRig(t)
  await fill(f)
  const lost = 207
  await f.close(true)
  const store = new Environment(join(f.dir, 'store'))
  const keys = Array.from(store.keys(Table.Pages), key => Buffer.from(key))
  const page = keys.find(key => store.read(Table.Pages, key)!.includes(ALL[lost][3]))!
  store.tables[Table.Pages].putSync(page, Buffer.from('overwritten'))
  await store.close()
  await f.open()
  for (const command of ['XJOBFIELDS', 'XJOBCANCEL']) await t.rejects(f.run(`${command} s j${lost}`), /^CORRUPT/)
  t.has(await get(`j${lost}`), { state: 'scheduled' })
  await f.close(true)
  await repair(t, f)
  t.has(await counts(), { scheduled: ALL.length - 1 })
  f.pass(2 * HOUR_MS)
  t.same(await added(f), ALL.toSpliced(lost, 1))
  t.equal(await f.run(`XJOBADD s 0 job j${lost}`), 1)
})

async function repairAfter(t: Test, f: TimerFixture, damage: (policy: StreamPolicy) => void): Promise<void> {
  damage(policyOf(f))
  await f.close(true)
  let found = ''
  t.equal(await checkTool([f.dir], { ...QUIET, out: text => void (found += text) }), 2)
  t.match(found, 'the scheduled entries do not match their fields')
  await repair(t, f)
}

async function repair(t: Test, f: TimerFixture): Promise<void> {
  const repaired = join(tempDir(t), 'repaired')
  await checkTool([f.dir, '--repair', repaired], QUIET)
  t.equal(await checkTool([repaired], QUIET), 0)
  f.dir = repaired
  await f.open()
}

t.test('a repair removes the entries whose fields are lost, and adds none twice', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await fill(f)
  stepClock(f, 24 * HOUR_MS)
  await repairAfter(t, f, policy => {
    policy.scheduleData.dropFirst(10)
    policy.movedTokens.clear()
  })
  f.pass(2 * HOUR_MS)
  t.equal(await f.run('XLEN s'), COUNT - 10)
})

for (const stepMs of [0, 24 * HOUR_MS]) {
  t.test(`a repair schedules again the fields whose entries are lost, after a step of ${stepMs} ms`, SLOW, async t => {
    const f = await TimerFixture.start(t)
    await fill(f)
    stepClock(f, stepMs)
    const before = (await listed(f)) as [token: string][]
    await repairAfter(t, f, policy => policy.schedule.clear())
    t.same(
      await listed(f),
      before.filter(([token]) => Number(token.split('-')[1]) > SEPARATE_FROM.entries),
    )
  })
}

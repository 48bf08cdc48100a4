// Policies and their state through restarts, copies, the administration tools and corruption.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { compactTool } from '../../../src/cli/admin/compact.js'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { Table } from '../../../src/storage/row.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { QUIET, START_MS, TimerFixture } from './timer-fixture.js'

const KEY = 'the-stream'

/** Entry 1 is redriven and trimmed, 2 is delayed, 3 waits behind 2, and 4 is in flight. */
async function populated(t: Test): Promise<TimerFixture> {
  const f = await TimerFixture.start(t)
  const run = (commands: string) => f.run(commands.replaceAll('$s', KEY))
  await run(`XADD $s 1 k a; XADD $s 2 k b; XADD $s 3 k b; XADD $s 4 k c; XGROUP CREATE $s g 0;
    XCFGSET $s MAXLEN 0 MAXBACKLOG 50 MAXAGE 9000000000000; XSCHEDULE $s IDMP p 1 IN 5000 k scheduled;
    XSCHEDULE $s NAME daily EVERY 86400000 k daily;
    XCFGSET $s GROUP g ACKWAIT 1000 MAXDELIVER 5 BACKOFF 10 10 DEADLETTER dead ORDERBY k;
    XREADGROUP GROUP g c STREAMS $s >; XNACK $s g FATAL IDS 1 1; XNACK $s g FAIL IDS 1 2 DELAY 3000`)
  f.pass(100)
  await run('XREDRIVE $s g; SAVE')
  return f
}

/** Delivers and acknowledges everything, and tells what came in which second. */
async function drain(f: TimerFixture, key = KEY): Promise<string> {
  const seen: string[] = []
  for (let second = 0; second < 7; second++) {
    f.pass(second === 0 ? 0 : 1000)
    const reply = (await f.run(`XREADGROUP GROUP g c STREAMS ${key} >`)) as [[string, [string, string[]][]]] | null
    for (const [id, fields] of reply?.[0][1] ?? []) {
      seen.push(`${second}:${fields[1]}`)
      await f.run(`XACK ${key} g ${id}`)
    }
  }
  return `${seen.join(' ')}, ${await f.run(`XLEN ${key}`)} left`
}
const DRAINED = '0:a 1:c 3:b 4:b 5:scheduled, 0 left'

async function dumped(f: TimerFixture): Promise<string> {
  const file = join(tempDir(f.t), 'stream')
  await dumpStreamTool([f.dir, KEY, file], QUIET)
  return file
}

/** Stops the server and overwrites the first record whose key or value has `text`. */
async function corrupt(f: TimerFixture, table: Table, text: string): Promise<void> {
  await f.close(true)
  const environment = new Environment(join(f.dir, 'store'))
  const keys = Array.from(environment.keys(table), key => Buffer.from(key))
  const found = keys.find(key => key.includes(text) || environment.read(table, key)!.includes(text))!
  environment.tables[table].putSync(found, Buffer.from('overwritten'))
  await environment.close()
}

async function repair(f: TimerFixture): Promise<void> {
  const repaired = join(tempDir(f.t), 'repaired')
  await checkTool([f.dir, '--repair', repaired], QUIET)
  f.dir = repaired
  await f.open()
}

const JOURNEYS: Record<string, (f: TimerFixture) => Promise<unknown>> = {
  'COPY, RENAME and replay': f => f.run(`COPY ${KEY} copy; RENAME copy ${KEY}`).then(() => f.replay()),
  async 'backup, restore and compact'(f) {
    const backup = join(tempDir(f.t), 'backup')
    await backupTool([f.dir, backup], QUIET)
    await f.close(false)
    await restoreTool([backup, (f.dir = join(tempDir(f.t), 'restored'))], QUIET)
    await compactTool([f.dir], QUIET)
    await f.open()
    await f.run('RETENTION RESUME')
  },
  async 'dump-stream and load-stream'(f) {
    await loadStreamTool([await dumped(f), '--port', String(f.server.tcpPort), '--replace'], QUIET)
    await f.replay()
  },
  'a corrupt page of the timer index': f => corrupt(f, Table.Pages, KEY).then(() => f.open()),
  'its repair': f => corrupt(f, Table.Pages, KEY).then(() => repair(f)),
}

for (const [name, journey] of Object.entries(JOURNEYS)) {
  t.test(`policies and state survive ${name}`, SLOW, async t => {
    const f = await populated(t)
    const lists = () => ['', ' NAMES'].map(by => f.run(`XSCHEDULED ${KEY}${by}`))
    const state = () => Promise.all([f.config(KEY), f.config(`${KEY} GROUP g`), ...lists()])
    const before = await state()
    await journey(f)
    t.same(await state(), before)
    t.equal(await f.run(`XSCHEDULE ${KEY} IDMP p 1 IN 0 k again`), `${START_MS + 5000}-1`)
    t.equal(await drain(f), DRAINED)
    await f.run(`DEL ${KEY}`)
    t.same([await f.info('streams'), await f.info('timers'), await f.info('index_rebuilding')], [0, 0, 0])
    await f.close(true)
    const { store } = await checkDirectory(f.dir, QUIET)
    t.same([store.findings, store.waste], [[], []])
  })
}

t.test('a corrupt root of the timer index is rebuilt', SLOW, async t => {
  const f = await populated(t)
  await corrupt(f, Table.Server, 'timers')
  await f.open()
  t.equal(await f.info('index_rebuilding'), 1)
  t.equal(await drain(f), DRAINED)
})

t.test('a corrupt schedule stops no other timer, and repair keeps the rest of its stream', SLOW, async t => {
  const f = await populated(t)
  await f.run('XSCHEDULE other IN 6000 n 1')
  await corrupt(f, Table.Pages, 'scheduled')
  t.not(await checkTool([f.dir], QUIET), 0)
  await f.open()
  f.pass(6000)
  t.same([await f.contents('other'), await f.info('timer_errors')], ['1', 1])
  await f.close(true)
  await repair(f)
  t.has(await f.config(KEY), { maxlen: 0, scheduled: 0 })
  t.same(await f.run(`XSCHEDULED ${KEY} NAMES`), [], 'a name that has lost its entry is not listed')
  t.match(await drain(f), /^(\d:[abc],? ){4}0 left$/)
})

t.test('unloading frees the memory of policies', SLOW, async t => {
  const f = await populated(t)
  const heldBytes = () => unloadEverything(f.server).then(() => f.server.keyspace.rows.cache.heldBytes)
  const before = await heldBytes()
  await f.repeat(20, `COPY ${KEY} copy#`)
  t.equal(await heldBytes(), before)
})

t.test(
  'Redis reads the stream without its policies',
  { ...SLOW, skip: !findRedisServer() && 'no redis-server' },
  async t => {
    const [f, redis] = await Promise.all([TimerFixture.start(t), startRedisServer()])
    t.teardown(() => redis.stop())
    const client = await RespClient.connect(redis.port)
    t.teardown(() => client.close())
    await f.run(`XADD ${KEY} 1 n 1; XGROUP CREATE ${KEY} g 0; XCFGSET ${KEY} GROUP g ACKWAIT 5; XCFGSET ${KEY} MAXLEN 5;
    XSCHEDULE ${KEY} IN 5 n 2; XREADGROUP GROUP g c STREAMS ${KEY} >; SAVE`)
    await f.run('CONFIG SET repl-redis-version 7.0 repl-allow-loss yes')
    t.match(await client.text('RESTORE', 'restored', 0, await f.client.dumpBuffer(KEY)), '+OK')
    const load = [await dumped(f), '--port', String(redis.port)]
    await t.rejects(loadStreamTool(load, QUIET), /--no-policies/)
    await loadStreamTool([...load, '--no-policies'], QUIET)
    t.match(await client.lines([`XLEN ${KEY}`, 'DBSIZE']), [':1', ':2'])
  },
)

t.test('kill -9 while entries come due loses none and adds none twice', SLOW, async t => {
  const [dir, count] = [tempDir(t), 2000]
  for (const isLast of [false, true]) {
    const server = await startServer({ dir })
    t.teardown(() => server.kill9())
    const client = await RespClient.connect(server.port)
    if (!isLast) await client.lines(Array.from({ length: count }, (_, i) => `XSCHEDULE s IN ${i} n v${i}`))
    const seen: string[] = []
    for (let last = '0'; seen.length < (isLast ? count : 1);) {
      const reply = await client.text('XREAD', 'BLOCK', 0, 'STREAMS', 's', last)
      for (const value of reply.match(/v\d+/g)!) seen.push(value)
      last = reply.match(/\d+-\d+/g)!.at(-1)!
    }
    t.same(
      seen,
      Array.from({ length: seen.length }, (_, i) => `v${i}`),
    )
    if (isLast) t.match(await client.lines(['XLEN s', 'XSCHEDULED s']), [`:${count}`, '*0'])
    client.close()
    await server.kill9()
  }
})

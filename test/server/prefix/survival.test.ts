// Prefix groups through the administration tools, corruption, replicas, pauses and eviction.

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
import { systemFiles } from '../../../src/storage/wal/journal-segment.js'
import type { JournalFiles } from '../../../src/storage/wal/journal-segment.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { SLOW } from '../../support/slow.js'
import { QUIET } from '../delivery/timer-fixture.js'
import { caughtUp, startNode, until, words } from '../replication/harness.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture } from './prefix-fixture.js'
import type { ReadReply } from './prefix-fixture.js'

t.setTimeout(600_000)

/** Enough for the ready set to have pages. */
const STREAMS = 300

/** h:retry waits for a delay, h:flight and h:paged are in flight, and the others are ready. */
async function populated(t: Test): Promise<PrefixFixture> {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g MAXPENDING 1 ACKWAIT 1000 MAXDELIVER 5 DEADLETTER dead; XPREFIXSET h: MAXLEN 0')
  await f.run('XADD h:retry 1 k retry; XADD h:retry 2 k next; XADD h:flight 1 k flight; XADD h:paged 1 k paged')
  await f.run('XCFGSET h:paged GROUP g ACKWAIT 2000; XREADPREFIX h: g ann; XNACK h:retry g FAIL IDS 1 1 DELAY 3000')
  await f.repeat(STREAMS, 'XADD h:ready# 1 k ready')
  await f.run('SAVE')
  return f
}

/** Delivers and acknowledges everything, and tells what came in which second. */
async function drain(f: PrefixFixture): Promise<Record<string, number>> {
  const seen: Record<string, number> = {}
  for (let second = 0; second < 6; second++) {
    f.pass(second === 0 ? 0 : 1000)
    for (const [key, [[id, fields]]] of ((await f.run('XREADPREFIX h: g ann')) as ReadReply) ?? []) {
      seen[`${second}:${fields[1]}`] = (seen[`${second}:${fields[1]}`] ?? 0) + 1
      void f.run(`XACK ${key} g ${id}`)
    }
    await f.run('PING')
  }
  return seen
}
const DRAINED = { '0:ready': STREAMS, '1:flight': 1, '2:paged': 1, '3:retry': 1, '4:next': 1 }

/** Stops the server and overwrites the first page that has `text`. */
async function corrupt(f: PrefixFixture, text: string): Promise<void> {
  await f.close(true)
  const environment = new Environment(join(f.dir, 'store'))
  const keys = Array.from(environment.keys(Table.Pages), key => Buffer.from(key))
  const found = keys.find(key => environment.read(Table.Pages, key)!.includes(text))!
  environment.tables[Table.Pages].putSync(found, Buffer.from('overwritten'))
  await environment.close()
}

const JOURNEYS: Record<string, (f: PrefixFixture) => Promise<unknown>> = {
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
    const file = join(tempDir(f.t), 'stream')
    await dumpStreamTool([f.dir, 'h:retry', file], QUIET)
    await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
    await f.replay()
  },
  async 'a corrupt page of the ready set'(f) {
    await corrupt(f, 'h:ready1')
    await f.open()
    f.t.equal(await f.read(), '', 'the read that meets it starts a rebuild')
  },
  async 'an adoption that meets that page'(f) {
    await corrupt(f, 'h:ready1')
    await f.open()
    await f.run('XPREFIXSET h:ready MAXLEN 0; XPREFIXSET h:ready GROUP extra; XPREFIXDEL h:ready')
  },
  async 'its repair'(f) {
    await corrupt(f, 'h:ready1')
    const repaired = join(tempDir(f.t), 'repaired')
    await checkTool([f.dir, '--repair', repaired], QUIET)
    f.dir = repaired
    await f.open()
  },
  async 'a rebuild of the timer index'(f) {
    queuesOf(f.server.keyspace).timers.reset()
    await f.run('DEBUG RELOAD')
  },
}

for (const [name, journey] of Object.entries(JOURNEYS)) {
  t.test(`every entry is delivered after ${name}`, SLOW, async t => {
    const f = await populated(t)
    await journey(f)
    t.same(await drain(f), DRAINED)
    t.same([await f.totals(), await f.run('XLEN h:retry')], [[STREAMS + 3, 0, 0, 0], 0])
    t.equal((await f.fields('XPREFIXGET h:')).streams, STREAMS + 3)
    assertPrefixesRight(f.server.keyspace)
    await f.run('XADD h:last * k v; XREADPREFIX h: g ann; FLUSHALL; XPREFIXDEL h:')
    t.same([await f.info('timers'), queuesOf(f.server.keyspace).prefixes.profiles.size], [0, 0])
    await f.close(true)
    const { store } = await checkDirectory(f.dir, QUIET)
    t.same([store.findings, store.waste], [[], []])
  })
}

t.test('a corrupt stream does not hold up the others', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g; XADD h:bad 1 k unreadable')
  await f.run(`XIDMPRECORD h:bad ${'p'.repeat(50_000)} i 1; XADD h:good 1 k 1`)
  await corrupt(f, 'unreadable')
  await f.open()
  t.same([await f.read(), await f.read()], ['h:good=1', ''])
  f.pass(10_000)
  t.match(await f.error('XREADPREFIX h: g ann'), /^CORRUPT/)
  await f.run('DEL h:bad')
  t.same(await f.totals(), [1, 0, 0, 1])
})

t.test('evicted streams leave the ready set', async t => {
  const f = await populated(t)
  await f.run('CONFIG SET maxmemory-evict-grouped-streams yes maxmemory-policy allkeys-random maxmemory 1')
  await until('keys are evicted', async () => ((await f.run('DBSIZE')) as number) < STREAMS / 2)
  await f.run('CONFIG SET maxmemory 0')
  assertPrefixesRight(f.server.keyspace)
  await f.replay()
  t.equal((await f.totals())[0], await f.run('DBSIZE'))
})

t.test('a replica has the definitions and the ready set when it is promoted', SLOW, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startNode(t)])
  await primary.say('XPREFIXSET h: GROUP g MAXPENDING 1 BACKOFF 1 1', 'XADD h:a 1 n a1', 'XADD h:a 2 n a2')
  await replica.follow(primary)
  await primary.say(...Array.from({ length: 1100 }, (_, i) => `XADD late:${i} 1 n 1`), 'XPREFIXSET late: GROUP g')
  await primary.say('XADD h:b 1 n b1', 'XADD h:c 1 n c1', 'XREADPREFIX h: g ann', 'XNACK h:a g FAIL IDS 1 1')
  await primary.say('XACK h:b g 1', 'XADD h:b 2 n b2', 'RENAME h:b h:d')
  await primary.say('XPREFIXSET gone: MAXLEN 1', 'MULTI', 'XPREFIXDEL gone:', 'XADD gone:1 1 n 1', 'EXEC')
  await until('adoption has ended', async () => (await primary.say('XPREFIXGET late:')).endsWith('adopting 0'))
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('DEBUG DIGEST'), await primary.say('DEBUG DIGEST'))
  t.match(await replica.say('XPREFIXGET late: GROUP g'), /streams 1100 ready-streams 1100 .* adopting 0$/)
  t.match(await replica.say('XREADPREFIX h: g ann'), /READONLY/)
  t.ok(replica.server.keyspace.database(0).info('h:a')!.isPacked, 'a retry leaves its stream packed there too')
  await replica.say('REPLICAOF NO ONE')
  t.same((await replica.say('XREADPREFIX h: g bob')).match(/\b[a-d]\d/g)!.sort(), ['a1', 'b2'])
  assertPrefixesRight(replica.server.keyspace)
})

t.test('a Redis replica gets ordinary groups', { ...SLOW, skip: !findRedisServer() && 'no redis-server' }, async t => {
  const [primary, redis] = await Promise.all([startNode(t), startRedisServer()])
  t.teardown(() => redis.stop())
  const client = await RespClient.connect(redis.port)
  t.teardown(() => client.close())
  await primary.say('XPREFIXSET h: GROUP g MAXPENDING 1', 'XADD h:a 1 n 1', 'XREADPREFIX h: g ann', 'XADD x:b 1 n 1')
  await primary.say('CONFIG SET repl-allow-loss yes')
  await client.text('REPLICAOF', '127.0.0.1', primary.port)
  await caughtUp(primary.client, client)
  await primary.say('XPREFIXSET x: GROUP g', 'XADD h:c 1 n 1', 'XREADPREFIX h: g bob', 'XGROUP DESTROY x:b g')
  await primary.say('XREADPREFIX x: g cy', 'XPREFIXDEL x:')
  await caughtUp(primary.client, client)
  const pending = ['h:a', 'x:b', 'h:c'].map(key => `XPENDING ${key} g`)
  t.equal(words((await client.lines(pending)).join('')), '1 1-0 1-0 ann 1 1 1-0 1-0 cy 1 1 1-0 1-0 bob 1')
})

t.test('blocked readers get retries in turn, and none during a pause', async t => {
  const node = await startNode(t)
  await node.say('XPREFIXSET h: GROUP g', 'XADD h:a 1 n 1', 'XADD h:b 1 n 2', 'XREADPREFIX h: g ann')
  const readers = await Promise.all([node.connect(), node.connect(), node.connect()])
  const replies = []
  for (const reader of readers) {
    replies.push(reader.text('XREADPREFIX', 'h:', 'g', 'bob', 'COUNT', 1, 'BLOCK', 0).then(words, () => 'closed'))
    await until('it is blocked', () => node.server.blockedCount === replies.length)
  }
  const nacks = ['h:a', 'h:b'].map(key => `XNACK ${key} g FAIL IDS 1 1 DELAY 20`)
  await node.say('MULTI', ...nacks, 'CLIENT PAUSE 600000 WRITE', 'EXEC')
  readers[0].close()
  await until('both are due', async () => (await node.say('XPREFIXGET h: GROUP g')).includes('ready-streams 2'))
  await until('the first has left', () => node.server.blockedCount === 2)
  await node.say('CLIENT UNPAUSE')
  t.same(await Promise.all(replies), ['closed', 'h:a 1-0 n 1', 'h:b 1-0 n 2'])
})

t.test('FSYNC ALWAYS from a prefix holds back the replies to writes of its streams', async t => {
  let held: (() => void)[] | undefined
  const journalFiles: JournalFiles = {
    ...systemFiles,
    sync: (_fd, done) => void (held === undefined ? setImmediate(done, null) : held.push(() => done(null))),
  }
  const f = new PrefixFixture(t, { appendfsync: 'no' }, { journalFiles })
  await f.open()
  const other = f.connect()
  await f.run('XPREFIXSET h: FSYNC ALWAYS; XPREFIXSET h: GROUP g')
  const writes = ['XADD h:a 1 n 1', 'XADD h:a 2 n 1', 'XREADPREFIX h: g c', 'XACK h:a g 1', 'EXPIRE h:a 99', 'DEL h:a']
  for (const command of writes) {
    const syncs: (() => void)[] = (held = [])
    const reply = { arrived: false }
    const sent = f.run(command).then(() => (reply.arrived = true))
    while (syncs.length === 0 && !reply.arrived) await other.ping()
    await other.xadd('plain', '*', 'n', '1')
    t.notOk(reply.arrived, command)
    held = undefined
    for (const done of syncs) done()
    await sent
  }
})

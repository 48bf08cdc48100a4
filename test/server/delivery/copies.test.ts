// A copy has all of a stream's state, or is refused: DUMP, MIGRATE, RDB files, stream files and Redis replicas.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { exportTool } from '../../../src/cli/admin/export.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { crc32c } from '../../../src/native/crc32c.js'
import { sealed } from '../../../src/rdb/dump-payload.js'
import { RDB_VERSION } from '../../../src/rdb/rdb-dialect.js'
import { RdbWriter } from '../../../src/rdb/rdb-writer.js'
import { requestOf } from '../../../src/resp/request.js'
import { importFiles } from '../../../src/server/import/import-files.js'
import { encodePolicy } from '../../../src/types/queue/policy/policy-codec.js'
import type { Scalars } from '../../../src/types/queue/policy/policy-codec.js'
import { differences, REDIS7, runTool, startRedis } from '../../compatibility/migration/peers.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'
import { copyByFile } from './stream-file-copy.js'
import { TimerFixture } from './timer-fixture.js'

const PLAIN = 'XADD s 1 t a; XADD s 2 t b; XADD s 3 t a; XGROUP CREATE s g 0; XREADGROUP GROUP g c COUNT 1 STREAMS s >'
const FAR_MS = 4_000_000_000_000
/** Commands that follow PLAIN, by what `verify` says of a copy that lacks their result. */
const STATES: Readonly<Record<string, string>> = {
  maxlen: 'XCFGSET s MAXLEN 9',
  'ackwait of group "g"': 'XCFGSET s GROUP g ACKWAIT 999999',
  pause: 'XCFGSET s GROUP g PAUSE 999999',
  'scheduled entries': `XSCHEDULE s AT ${FAR_MS} t later`,
  'cancelled entries': 'XCANCEL s g IDS 1 3',
  'job records': 'XJOBSET s g t',
  fairby: 'XCFGSET s GROUP g FAIRBY t WEIGHT a 3; XTENANT SET s g b MAXPENDING 1; XREADGROUP GROUP g c STREAMS s >',
  'holds back|pending entry': 'XNACK s g FAIL IDS 1 1 DELAY 999999',
  'idempotent IDs|length': 'XADD s IDMP p i * t c',
}
const QUEUE = `XCFGSET q QUEUE; XADD q 1 job a data 7; XJOBADD q 0 job b data 8;
  XSCHEDULE q IDMP p i AT ${FAR_MS} job c; XSCHEDULE q NAME daily EVERY 86400000 data 9;
  XREADGROUP GROUP workers ann COUNT 1 STREAMS q >; XJOBDONE q workers 1 49 100`
const PREFIXED = 'XPREFIXSET h: MAXLEN 50; XPREFIXSET h: GROUP g ACKWAIT 999999 FAIRBY t WEIGHT a 3; XADD h:1 1 t a'

const peer = ({ server }: TimerFixture) => ({ port: server.tcpPort })
const digest = (f: TimerFixture, key: string) => f.run(`DEBUG DIGEST-VALUE ${key}`)
const transfer = async (from: TimerFixture, to: TimerFixture, key: string) =>
  to.client.restore(key, 0, await from.client.dumpBuffer(key), 'REPLACE')

t.test('RESTORE gives what DUMP saw, and verify sees what a copy lacks', async t => {
  const [a, b] = await Promise.all([TimerFixture.start(t), TimerFixture.start(t)])
  for (const [lack, commands] of Object.entries(STATES)) {
    await Promise.all([a.run(`FLUSHALL; ${PLAIN}; ${commands}`), b.run(`FLUSHALL; ${PLAIN}`)])
    t.match(await differences(peer(b), peer(a), '--retries', '0'), [new RegExp(`${lack}|last-delivered`)], commands)
    await unloadEverything(a.server)
    await transfer(a, b, 's')
    t.same([await digest(b, 's'), await differences(peer(a), peer(b))], [await digest(a, 's'), []], commands)
  }
  await a.run(QUEUE)
  await transfer(a, b, 'q')
  await b.replay()
  t.same([await digest(b, 'q'), await differences(peer(a), peer(b))], [await digest(a, 'q'), []])
  t.equal(await b.run('XJOBADD q 0 job a data 7'), 0)
  b.pass(86_400_000)
  t.match(await b.contents('q'), /b 9$/, 'its timer runs')
})

t.test('verify compares the results of jobs, scheduled fields, receipts and prefixes', async t => {
  const [a, b] = await Promise.all([TimerFixture.start(t), TimerFixture.start(t)])
  for (const [from, to, report] of [
    ['1 49', '1 50', /result of a done job/],
    ['job c', 'job d', /a scheduled entry/],
    ['86400000 data', '86400000 info', /a scheduled entry/],
    ['IDMP p i ', '', /idempotent IDs of scheduled entries/],
  ] as const) {
    await Promise.all([a.run(`FLUSHALL; ${QUEUE}`), b.run(`FLUSHALL; ${QUEUE.replace(from, to)}`)])
    t.match(await differences(peer(a), peer(b), '--retries', '0'), [report])
  }
  await a.run('SELECT 7; XPREFIXSET h: MAXLEN 5')
  t.match((await differences(peer(a), peer(b), '--retries', '0'))[1], /database 7: prefix "h:" is missing/)
  t.same(await differences(peer(a), peer(b), '--allow-loss'), [])
})

t.test('verify tells state of the same size apart, also beyond the first step of a digest', SLOW, async t => {
  const [a, b] = await Promise.all([TimerFixture.start(t), TimerFixture.start(t)])
  const producers = Array.from({ length: 80 }, (_, i) => `XADD s IDMP p${i} i * t c`).join(';')
  const tenants = Array.from({ length: 1100 }, (_, i) => `XTENANT SET s g t${i} MAXPENDING 1`).join(';')
  const fair = 'XCFGSET s GROUP g FAIRBY t'
  for (const [commands, report] of [
    [`${fair}; ${tenants}; XTENANT SET s g zzzzzz MAXPENDING #`, /tenant limits of group "g" differ/],
    ['XNACK s g FAIL IDS 1 1 DELAY #000', /holds back of group "g" differ/],
    ['XADD s 20 t a; XADD s 30 t a; XCANCEL s g IDS 1 #0', /cancelled entries of group "g" differ/],
    [`XSCHEDULE s IDMP p # AT ${FAR_MS} t later`, /idempotent IDs of scheduled entries of the stream differ/],
    ['XJOBSET s g t; XJOBADD s ONCE # JOBS 0 1 t new', /receipts of ONCE of the stream differ/],
    ['XADD s IDMP p # * t c', /idempotent IDs of the stream differ/],
    [`CONFIG SET packed-max-bytes 0; ${producers}; XADD s IDMP z # * t c`, /idempotent IDs of the stream differ/],
  ] as const) {
    await Promise.all([a, b].map((f, i) => f.run(`FLUSHALL; ${PLAIN}; ${commands.replace('#', String(i + 2))}`)))
    await unloadEverything(a.server)
    t.match(await differences(peer(a), peer(b), '--retries', '0'), [report])
    await transfer(a, b, 's')
    t.same(await differences(peer(a), peer(b)), [])
  }
})

t.test('a stream without such state keeps the format of Redis', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`${PLAIN}; XCFGSET s MAXLEN 9; XCFGSET s MAXLEN NONE`)
  t.equal((await f.client.dumpBuffer('s'))[0], 19)
  await f.run('XADD s IDMP p i * t c')
  f.pass(100_000)
  t.equal((await f.client.dumpBuffer('s'))[0], 26, 'its idempotent ID has expired')
})

t.test('inherited options stay inherited where the prefix is the same, and else become its own', async t => {
  const [a, b] = await Promise.all([TimerFixture.start(t), TimerFixture.start(t)])
  await a.run(`${PREFIXED}; XPREFIXSET h: GROUP g PAUSE 5000`)
  await transfer(a, b, 'h:1')
  await transfer(a, a, 'h:1')
  await a.run('XPREFIXSET h: MAXLEN 60')
  await b.replay()
  t.same([(await a.config('h:1')).maxlen, (await b.config('h:1')).maxlen], [60, 50])
  t.has(await b.config('h:1 GROUP g'), { ackwait: 999_999, weights: ['a', 3], pause: 5000 })
})

t.test('RESTORE refuses corrupt or invalid state, and a dead-letter stream that the user may not write', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`${PLAIN}; XCFGSET s GROUP g MAXDELIVER 1 DEADLETTER dead`)
  const [dump, before] = [await f.client.dumpBuffer('s'), await f.run('DEBUG DIGEST')]
  const made = (...parts: (string | number | Buffer)[][]): Buffer => {
    const writer = new RdbWriter(Infinity)
    writer.needsVersion(RDB_VERSION.OWN)
    writer.raw(Buffer.of(dump[0], 0))
    for (const { buffer } of [['GROUP', 'g', '0-0', '', '', 1, 1], ...parts].map(requestOf)) {
      writer.length(buffer.length)
      writer.length(crc32c(buffer, 0, buffer.length))
      writer.raw(buffer)
    }
    writer.length(0)
    return sealed(writer)
  }
  const policy = (settings: Scalars): Buffer => encodePolicy({ settings, state: {}, roots: [], dueMs: 0 })
  for (const payload of [
    Buffer.from(dump.latin1Slice().replace('dead', 'deaf'), 'latin1').fill(0, dump.length - 8),
    made(['CREATE']),
    made(['PENDING', 'other', '']),
    made(['POLICY', 'junk']),
    made(['POLICY', policy({ maxlen: -1 })]),
    made(['POLICY', 'GROUP', 'g', policy({ filter: 't', filterValues: '{' })]),
    made(['POLICY', 'GROUP', 'g', policy({ ackWait: 'soon' })]),
    made(['ITEMS', 0, 'key', 'value']),
    made(['ITEMS', 'GROUP', 'g', 3, 'key', 'value']),
  ]) {
    await t.rejects(f.client.restore('s', 0, payload, 'REPLACE'), /Bad data format/)
  }
  t.equal(await f.client.restore('past', 1, dump, 'ABSTTL'), 'OK')
  await f.run('ACL SETUSER app on >pw ~s +@all; AUTH app pw')
  await t.rejects(f.client.restore('s', 0, dump, 'REPLACE'), /NOPERM/)
  const withDefault = made(['POLICY', 'GROUP', 'g', policy({ ackWait: 1000, maxDeliver: 1 })])
  await t.rejects(f.client.restore('s', 0, withDefault, 'REPLACE'), /NOPERM/, 'nor the default one')
  t.equal(await f.run('DEBUG DIGEST'), before)
  t.equal(await f.client.restore('s', 0, made(['POLICY', policy({ maxlen: 1 })]), 'REPLACE'), 'OK')
})

t.test('a stream file has the idempotent IDs, and an expired stream needs --no-expiry', async t => {
  const f = await TimerFixture.start(t)
  const id = await f.run('XADD s IDMPAUTO p * t a')
  await copyByFile(f, 's', 'copy')
  t.equal(await f.run('XADD copy IDMPAUTO p * t a'), id)
  const [file, port] = [join(tempDir(t), 'file'), String(f.server.tcpPort)]
  f.clock.advance(1000 - f.clock.nowMs())
  await f.run('XADD old 1 t a; PEXPIRE old 5000; SAVE')
  await runTool(dumpStreamTool, f.dir, 'old', file)
  await t.rejects(runTool(loadStreamTool, file, '-p', port, '--key', 'new'), /expired at .*--no-expiry/)
  await runTool(loadStreamTool, file, '-p', port, '--key', 'new', '--no-expiry')
  t.same([await f.run('XLEN new'), await f.run('PTTL new')], [1, -1])
})

async function checkImport(source: TimerFixture, file: string): Promise<void> {
  const copy = new TimerFixture(source.t, {}, {})
  await importFiles([file], copy.dir)
  await copy.open()
  source.t.same(await differences(peer(source), peer(copy)), [])
  source.t.same(await digest(copy, 'q s'), await digest(source, 'q s'))
  copy.pass(1)
  source.t.same(await copy.run('XREADPREFIX h: g ann'), [['h:1', [['1-0', ['t', 'a']]]]])
  await copy.run('XPREFIXSET h: MAXLEN 60')
  source.t.has(await copy.config('h:1'), { maxlen: 60 })
}

t.test('an export has everything, or fails unless the loss is allowed', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`${PLAIN}; ${Object.values(STATES).join(';')}; ${QUEUE}; ${PREFIXED}; SAVE`)
  const [own, plain] = [join(tempDir(t), 'own'), join(tempDir(t), 'plain')]
  t.match((await runTool(exportTool, f.dir, own)).out, "Millrace's own format")
  await checkImport(f, own)
  await t.rejects(runTool(exportTool, f.dir, plain, '--target', '8.8'), /prefix definitions; --allow-loss/)
  t.match((await runTool(exportTool, f.dir, plain, '--allow-loss')).out, 'Left out job records.')
  t.match(readFileSync(plain, 'latin1'), /^REDIS/)
})

t.test("IDMPAUTO knows the entries of a stream from Redis 8.8 by that server's hashes", async t => {
  const f = await TimerFixture.start(t)
  for (const [fields, hash] of [
    ['f v', '79007355baffed4a81f027e79e72956e'],
    ['ab c', '725a197d2bcd57dbb44c74346f0ea416'],
    ['g w f v', 'cd2bde5095237b9cc4e8dc5a93095d84'],
    ['f v f v g w', 'b4e91ae22023aef65e2d03827d74b15a'],
  ]) {
    const id = (await f.run(`XADD s * ${fields}`)) as string
    await f.client.call('XIDMPRECORD', 's', 'p', Buffer.from(hash, 'hex').reverse(), id)
    t.equal(await f.run(`XDEL s ${id}; XADD s IDMPAUTO p * ${fields}`), id, fields)
  }
  await f.run('XADD counted 7 f v; XIDMPRECORD counted p i 7')
  await f.replay()
  t.same([await f.run('XLEN s'), await f.run('XADD counted IDMP p i * f v')], [0, '7-0'])
})

const WITH_REDIS = { ...SLOW, skip: REDIS7.skip }

t.test('redis-cli --rdb gets everything, or fails for a named version of Redis', WITH_REDIS, async t => {
  const f = await TimerFixture.start(t)
  await f.run(`${PLAIN}; ${STATES.fairby}; ${QUEUE}; ${PREFIXED}`)
  const file = join(tempDir(t), 'dump.rdb')
  const fetch = async (): Promise<[status: number, message: string]> => {
    const cli = spawn(join(dirname(REDIS7.binary!), 'redis-cli'), ['-p', String(f.server.tcpPort), '--rdb', file])
    const [[status], chunks] = await Promise.all([once(cli, 'close'), cli.stderr.toArray()])
    return [status as number, chunks.join('')]
  }
  t.match(await fetch(), [0])
  await checkImport(f, file)
  await f.run('CONFIG SET repl-redis-version 7.0')
  t.match(await fetch(), [1, /cannot hold prefix definitions.*repl-allow-loss/])
  await f.run('CONFIG SET repl-allow-loss yes')
  t.match([await fetch(), readFileSync(file, 'latin1')], [[0], /^REDIS/])
})

t.test('MIGRATE takes everything to Millrace, and needs ALLOWLOSS for Redis', WITH_REDIS, async t => {
  const [f, redis, far] = await Promise.all([TimerFixture.start(t), startRedis(t, REDIS7), startServer()])
  t.teardown(() => far.stop())
  await f.run(`${QUEUE}; SET k v`)
  const migrate = (port: number, flags: string) =>
    f.client.call('MIGRATE', '127.0.0.1', port, '', 0, 60_000, ...flags.split(' '))
  await t.rejects(migrate(redis.port, 'KEYS k q'), /no Millrace server, and the key 'q' has job records.*ALLOWLOSS/)
  t.same([await f.run('DBSIZE'), await redis.client.text('DBSIZE')], [2, ':0\r\n'])
  await redis.client.text('ACL', 'SETUSER', 'default', '-info')
  await t.rejects(migrate(redis.port, 'KEYS q'), /payload version.*ALLOWLOSS/)
  await redis.client.text('ACL', 'SETUSER', 'default', '+info')
  t.equal(await migrate(redis.port, 'COPY ALLOWLOSS KEYS k q'), 'OK')
  t.match(await differences(redis, peer(f), '--retries', '0'), [/its job records, scheduled entries.* are missing/])
  t.same(await differences(redis, peer(f), '--allow-loss'), [])
  t.equal(await migrate(far.port, 'KEYS q'), 'OK')
  const client = await RespClient.connect(far.port)
  t.teardown(() => client.close())
  t.match(await client.lines(['XJOBGET q a', 'XCFGGET q GROUP workers']), [/result\r\n\$2\r\n49/, /ackwait\r\n:30000/])
})

t.test('a Redis replica is cut off by what it cannot hold, until the loss is allowed', WITH_REDIS, async t => {
  const [f, redis] = await Promise.all([TimerFixture.start(t), startRedis(t, REDIS7, ['--logfile', 'log'])])
  const has = (key: string) => async () => (await redis.client.text('EXISTS', key)) === ':1\r\n'
  await f.run(PLAIN)
  await redis.client.text('REPLICAOF', '127.0.0.1', f.server.tcpPort)
  await until('it has the stream', has('s'))
  await f.run(`${STATES['scheduled entries']}; SET later 1`)
  const logs = (line: RegExp) => () => line.test(readFileSync(join(redis.dir, 'log'), 'latin1'))
  await until('it is told to wait', logs(/unable to PSYNC.*cannot hold scheduled entries/))
  f.clock.advance(11_000)
  await until('a scan refuses it too', logs(/aborted replication.*cannot hold scheduled entries/))
  t.same(await redis.client.lines(['EXISTS later', 'XLEN s']), [':0\r\n', ':3\r\n'])
  await f.run('CONFIG SET repl-allow-loss yes')
  await until('it follows again', has('later'))
})

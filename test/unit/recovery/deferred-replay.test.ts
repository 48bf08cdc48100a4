import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { recoverJournal } from '../../../src/storage/wal/recovery.js'
import type { Test } from 'tap'
import { listSegments } from '../../../src/storage/wal/journal-segment.js'
import type { Stream } from '../../../src/types/stream/stream-api.js'
import { SLOW } from '../../support/slow.js'
import { committed, openJournal, until } from '../storage/wal/journal-fixture.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { seeded, sized } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'

t.setTimeout(300_000)

const adds = (key: string, count: number, first = 1) =>
  Array.from({ length: count }, (_, i) => `XADD ${key} ${first + i}-1 f v${i}`)
/** A slice runs in each turn: these keep the keys behind them waiting for 200 turns. */
const BALLAST = adds('ballast', 50_000)

/** A server that has run the commands and goes on, and a copy of its folder as a kill would leave it. */
async function crashed(t: Test, commands: readonly string[]) {
  const [dir, copy] = [tempDir(t), tempDir(t)]
  const { connect } = await startInProcess(t, dir, { checkpointReplayRecords: 0 })
  await (await connect()).lines(commands)
  // Closing LMDB's lock file would drop this process's lock on it, and the scrub would then reset the twin's readers.
  cpSync(dir, copy, { recursive: true, filter: path => !path.endsWith('lock.mdb') })
  rmSync(join(copy, 'LOCK'), { force: true })
  return { twin: await connect(), dir: copy }
}

t.test('a start is over before the appends have run, and a stream has them all when it is asked for', SLOW, async t => {
  const { dir } = await crashed(t, [...adds('a', 20_000), ...adds('b', 20_000)])
  const { server } = await startInProcess(t, dir)
  const { cache } = server.keyspace.rows
  t.ok(cache.bytesUsed < 100_000, `${cache.bytesUsed} bytes of pages`)
  t.equal((server.keyspace.database(0).findEvenExpired('b')!.value as Stream).length, 20_000)
  t.ok(cache.bytesUsed > 800_000)
})

t.test('the command that asks for them keeps its own time', SLOW, async t => {
  const { dir } = await crashed(t, adds('s', 20_000))
  const { keyspace } = (await startInProcess(t, dir)).server
  const nowMs = (keyspace.nowMs = 2 ** 42)
  t.equal((keyspace.database(0).findEvenExpired('s')!.value as Stream).length, 20_000)
  t.equal(keyspace.nowMs, nowMs)
})

t.test('a checkpoint that is asked for at once has them all', SLOW, async t => {
  const { dir } = await crashed(t, BALLAST)
  const first = await startInProcess(t, dir)
  await first.server.close({ save: true })
  const { server, connect } = await startInProcess(t, dir)
  t.equal(server.dataset.replayedRecords, 0)
  t.equal(await (await connect()).text('XLEN', 'ballast'), ':50000\r\n')
})

t.test('they break no WATCH, and who comes back for them is counted once', SLOW, async t => {
  const { dir } = await crashed(t, [...BALLAST, ...adds('s', 2000)])
  const client = await (await startInProcess(t, dir)).connect()
  const replies = await client.lines(['WATCH s', 'XLEN s', 'MULTI', 'XLEN ballast', 'EXEC', 'INFO stats'])
  t.same(replies.slice(0, 5), ['+OK\r\n', ':2000\r\n', '+OK\r\n', '+QUEUED\r\n', '*1\r\n:50000\r\n'])
  t.match(replies[5], /keyspace_hits:2\r/)
})

t.test('whatever happens to keys, databases and limits around them, all is as without the crashes', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const KEYS = Array.from({ length: 12 }, (_, i) => `s${i}`)
  const key = () => KEYS[random.below(KEYS.length)]
  let ms = 0
  const usual = () => `XADD ${key()} ${random.below(8) === 0 ? 'MAXLEN ~ 60' : ''} ${++ms}-1 f ${ms}`
  const others = [
    () => `XTRIM ${key()} MAXLEN ${random.below(100)}`,
    () => `XDEL ${key()} ${ms - random.below(20)}-1`,
    () => `RENAME ${key()} ${key()}`,
    () => `COPY ${key()} ${key()} REPLACE`,
    () => `MOVE ${key()} ${random.below(2)}`,
    () => `DEL ${key()}`,
    () => `SELECT ${random.below(2)}`,
    () => (random.below(10) === 0 ? 'FLUSHDB' : 'SWAPDB 0 1'),
    () => `CONFIG SET stream-node-max-entries ${random.between(2, 30)}`,
    () => `EVAL "return redis.call('XLEN', KEYS[1])" 1 ${key()}`,
  ]
  const mixed = (count: number, oneIn: number) =>
    Array.from({ length: count }, () => (random.below(oneIn) === 0 ? others[random.below(others.length)]() : usual()))
  const look = [0, 1].flatMap(db => [`SELECT ${db}`, ...KEYS.map(one => `XINFO STREAM ${one} FULL COUNT 0`)])
  for (let round = 0; round < (process.env.LONG ? 8 : sized(1, 2)); round++) {
    const { twin, dir } = await crashed(t, [
      ...mixed(500, 30),
      'SAVE',
      'SELECT 2',
      ...BALLAST,
      'SELECT 0',
      ...mixed(3000, 30),
    ])
    for (const commands of [mixed(30, 2), [...mixed(30, 2), ...look]]) {
      const { server } = await startInProcess(t, dir)
      const client = await RespClient.connect(server.tcpPort)
      commands.unshift('SELECT 0', 'CONFIG SET stream-node-max-entries 7')
      const replies = await client.lines(commands)
      await server.close({ save: false, now: true })
      client.close()
      t.same(replies, await twin.lines(commands))
    }
  }
})

t.test('small values of every type are deferred too, and are exact whatever meets them first', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  let ms = 0
  const key = (type: string) => `${type}${random.below(60)}`
  const anyKey = () => key(random.pick([...'shzel']))
  const usual = [
    () => `XADD ${key('s')} ${++ms}-1 f ${'v'.repeat(random.below(400))}`,
    () => `XGROUP CREATE ${key('s')} g 0 MKSTREAM`,
    () => `XREADGROUP GROUP g c${random.below(3)} COUNT 2 STREAMS ${key('s')} >`,
    () => `XACK ${key('s')} g ${Array.from({ length: 40 }, () => `${random.between(0, ms)}-1`).join(' ')}`,
    () => `HSET ${key('h')} f${random.below(30)} ${'v'.repeat(random.below(200))}`,
    () => `HINCRBY ${key('h')} n 3`,
    () => `ZADD ${key('z')} ${random.below(99)} m${random.below(200)}`,
    () => `SADD ${key('e')} m${random.below(200)}`,
    () => `RPUSH ${key('l')} ${random.below(99)}`,
  ]
  const others = [
    () => `DEL ${anyKey()}`,
    () => `SET ${anyKey()} v`,
    () => `RENAME ${key('h')} ${key('h')}`,
    () => `PEXPIREAT ${anyKey()} 4102444800000`,
    () => `LMOVE ${key('l')} ${key('l')} LEFT RIGHT`,
    () => `ZUNIONSTORE ${key('z')} 2 ${key('z')} ${key('z')}`,
    () => `HPEXPIREAT ${key('h')} 4102444800000 FIELDS 1 f${random.below(30)}`,
    () => `CONFIG SET packed-max-bytes ${random.pick([500, 2000, 32_768])}`,
  ]
  const mixed = (count: number, oneIn: number) =>
    Array.from({ length: count }, () => random.pick(random.below(oneIn) === 0 ? others : usual)())
  const streams = Array.from({ length: 60 }, (_, i) => [`XPENDING s${i} g`, `XRANGE s${i} - +`]).flat()
  const values = [...'hzel'].flatMap(type => Array.from({ length: 60 }, (_, i) => `DEBUG DIGEST-VALUE ${type}${i}`))
  const { twin, dir } = await crashed(t, [...mixed(1500, 30), 'SAVE', ...BALLAST, ...mixed(6000, 30)])
  const { server, connect } = await startInProcess(t, dir)
  t.ok(server.keyspace.database(0).generation.deferred!.chains.size > 150)
  const commands = ['DBSIZE', ...mixed(300, 4), ...streams, ...values]
  t.same(await (await connect()).lines(commands), await twin.lines(commands))
})

t.test('one that cannot be run stops the server by name, and the journal stays', SLOW, async t => {
  const { dir } = await crashed(t, adds('s', 1))
  const folder = join(dir, 'journal')
  const { history } = recoverJournal(folder, 1, { warning: message => t.fail(message) }, () => undefined)
  const journal = openJournal(folder, { history, nextSequence: 2 })
  for (const command of [...adds('s', 2000, 2), ...adds('s', 1)]) {
    journal.begin(1000)
    journal.records.add(0, command.split(' '))
    journal.end()
  }
  await committed(journal)
  await journal.close()
  const { server, stopped, lines } = await startInProcess(t, dir, { checkpointReplayRecords: 1 })
  await until(() => stopped.length > 0)
  t.same(stopped, [1])
  t.match(lines.join(''), 'Journal record 2002 (xadd) cannot be done again')
  t.notMatch(lines.join(''), 'defect')
  await server.close({ save: false })
  t.same(
    listSegments(folder)
      .slice(0, 2)
      .map(({ first }) => first),
    [1, 2],
  )
})

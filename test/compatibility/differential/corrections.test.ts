// Exact replies where Redis changed after 7.0, and of the commands that it gained. They hold on Millrace with or
// without a reference, and on Redis 8.8 when there is one. Also: what these commands write survives a crash.

import t from 'tap'
import type { Test } from 'tap'
import { commandTable } from '../../../src/commands/all-commands.js'
import { FakeContext } from '../../support/fake-context.js'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsRedis8, startReference } from './reference.js'

const CALL = 'EVAL return(redis.pcall(unpack(ARGV))) 0'

/** `command => reply`. A reply is written without its length headers; an error by its beginning. */
const EXPECTED = `
  ZADD z 0.00012345 a 1.1 b 12345.1234567 c 1e17 d 1e19 e => :5
  ZMSCORE z a b c d e => 1.2345e-4 1.1 1.23451234567e+4 100000000000000000 1e+19
  ZUNIONSTORE counts 2 z z WEIGHTS 1 2 AGGREGATE COUNT => :5
  ZSCORE counts e => 3
  MSET bits text number 12 => +OK
  SETBIT bits 0 0 => :0
  BITFIELD number SET u8 0 49 => :49
  OBJECT ENCODING bits => raw
  OBJECT ENCODING number => raw
  RPUSH l a b => :2
  ${CALL} BLPOP l 0 => l a
  ${CALL} BLMOVE none l LEFT LEFT 0 => $-1
  ${CALL} BZPOPMAX z 0 => z e 1e+19
  EVAL redis.call([[SET]],[[n]],0.1)return(redis.call([[GET]],[[n]])) 0 => 0.1
  XGROUP CREATE x g 0 MKSTREAM => +OK
  XADD x 5-0 f v => 5-0
  ${CALL} XREADGROUP GROUP g c BLOCK 0 STREAMS x > => x 5-0 f v
  ${CALL} XREAD BLOCK 0 STREAMS x $ => $-1
  XDEL x 5-0 => :1
  XSETID x 4-0 => -ERR The ID specified in XSETID is smaller than current max_deleted_entry_id
  XSETID x 4-0 MAXDELETEDID 4-0 => -ERR The ID specified in XSETID is smaller than current max_deleted_entry_id
  XREAD STREAMS x y 0 => -ERR Unbalanced 'xread' list of streams
  BITCOUNT none a b => -ERR value is not an integer
  BITPOS none 1 0 1 x => -ERR syntax error
  BLPOP l 1e100 => -ERR timeout is out of range
  LPOS l a RANK -9223372036854775808 => -ERR value is out of range
  LREM l -9223372036854775808 a => -ERR value is out of range
  SCAN -1 => -ERR invalid cursor
  COMMAND GETKEYS ping => -ERR The command has no key arguments
  SET lock a EXAT 9999999999 => +OK
  DIGEST lock => e6c632b61e964e1f
  SET lock b IFEQ x => $-1
  SET lock b IFDEQ e6c632b61e964e1f KEEPTTL GET => a
  SET lock b IFDEQ e6 => -ERR must be exactly 16
  DELEX lock IFNE b => :0
  COMMAND GETKEYSANDFLAGS DELEX IFNE x => IFNE +RM +delete
  COMMAND GETKEYSANDFLAGS DELEX k IFNE a => k +RW +delete
  COMMAND GETKEYSANDFLAGS DELEX k k IFNE a => k +RW +delete
  MSETEX 2 m1 a m2 b NX EXAT 9999999999 => :1
  MSETEX 2 m1 a m3 b NX => :0
  DELEX m1 IFEQ a => :1
  HSETEX h FNX EXAT 9999999999 FIELDS 4 a 1 b 2 c 3 d 4 => :1
  HSETEX h FXX FIELDS 2 a 0 z 0 => :0
  HSETEX h FIELDS 1 a 5 KEEPTTL => :1
  HGETEX h PERSIST FIELDS 2 b z => 2 $-1
  HGETDEL h FIELDS 2 c c => 3 $-1
  HGETEX h PX 0 FIELDS 1 d => 4
  BITFIELD bits OVERFLOW SAT INCRBY u16 #1 70000 OVERFLOW FAIL INCRBY i4 99 8 => :65535 $-1
  CONFIG SET hll-sparse-max-bytes 20 => +OK
  PFADD p a b c => :1
  PFCOUNT p => :3
  GEOADD g 13.361389 38.115556 a 15.087269 37.502669 b => :2
  GEOPOS g a => 13.361389338970184 38.1155563954963
  GEOSEARCHSTORE l g FROMMEMBER a BYRADIUS 200 km STOREDIST => :2
  CLIENT KILL MAXAGE 0 => -ERR maxage should be greater than 0
  CLIENT KILL MAXAGE 100000 SKIPME no => :0
  ACL SETUSER u on nopass +@all -echo ~g %R~bits => +OK
  AUTH u x => +OK
  ECHO x => -NOPERM User u has no permissions to run the 'echo' command
  ${CALL} GET k => -ERR ACL failure in script: No permissions to access a key
  BITFIELD bits GET u1 0 => :0
  BITFIELD bits GET u1 0 SET u1 0 1 => -NOPERM No permissions to access a key
  PFMERGE p => -NOPERM`

const MILLRACE_ONLY = `
  GEORADIUS g 13 38 900 km STORE g STORE other => -NOPERM
  AUTH default x => +OK
  PFSELFTEST => +OK
  SET token a => +OK
  DELIFEQ token b => :0
  DELIFEQ token a => :1
  DELIFEQ h a => -WRONGTYPE`

const FINAL_STATE = `
  AUTH default x => +OK
  MGET lock m1 m2 m3 token => b $-1 b $-1 $-1
  EXPIRETIME lock => :9999999999
  EXPIRETIME m2 => :9999999999
  HMGET h a b => 5 2
  HEXPIRETIME h FIELDS 4 a b c d => :9999999999 :-1 :-2 :-2
  STRLEN bits => :13
  PFDEBUG ENCODING p => +dense
  BITFIELD_RO p GET u8 #8 GET u8 #15 => :3 :0
  ZRANGEBYSCORE l 166.274 166.275 => b`

async function check(t: Test, port: number, table: string): Promise<void> {
  const client = await RespClient.connect(port)
  const rows = table
    .trim()
    .split(/\n */)
    .map(line => line.split(' => '))
  const replies = await client.lines(rows.map(([command]) => command))
  client.close()
  for (const [i, [command, expected]] of rows.entries()) {
    const reply = replies[i]
      .replaceAll(/^[$*]\d+\r\n/gm, '')
      .trim()
      .replaceAll('\r\n', ' ')
    t.equal(expected[0] === '-' ? reply.slice(0, expected.length) : reply, expected, command)
  }
}

t.test('Redis 8.8 gives the expected replies', needsRedis8, async t => {
  const redis = await startReference()
  t.teardown(() => redis.stop())
  await check(t, redis.port, EXPECTED + FINAL_STATE)
})

t.test('Millrace gives them too, and replays them to the same data', async t => {
  const dir = tempDir(t)
  const first = await startServer({ dir })
  await check(t, first.port, EXPECTED + MILLRACE_ONLY + FINAL_STATE).finally(() => first.kill9())
  const second = await startServer({ dir })
  t.teardown(() => second.stop())
  await check(t, second.port, FINAL_STATE)

  const client = await RespClient.connect(second.port)
  t.teardown(() => client.close())
  await client.text('BLPOP', 'none', 1.1)
  t.equal(await client.text('CLIENT', 'KILL', 'MAXAGE', 1, 'SKIPME', 'no'), ':1\r\n', 'an old connection is closed')
})

t.test('a refused LSET or PFADD changes nothing', async t => {
  const ctx = new FakeContext(commandTable().commands)
  ctx.ask('RPUSH', 'l', 'a', 'b')
  t.equal(ctx.ask('LSET', 'l', String(2 ** 32), 'x'), '-ERR index out of range\r\n')
  // Its one run lacks the last quarter of the registers, where only `a` belongs.
  ctx.ask('SET', 'h', `HYLL\x01${'\0'.repeat(11)}\x6f\xff`)
  t.match(ctx.ask('PFADD', 'h', 'c', 'd', 'a'), /^-INVALIDOBJ/)
  t.same([ctx.ask('LINDEX', 'l', '0'), ctx.ask('STRLEN', 'h')], ['$1\r\na\r\n', ':18\r\n'])
})

t.test('writes that are refused today still replay from an older journal', async t => {
  const ctx = new FakeContext(commandTable().commands)
  ctx.replaying = true
  ctx.ask('RPUSH', 'l', 'a', 'b', 'a')
  t.equal(ctx.ask('LREM', 'l', '-9223372036854775808', 'a'), ':2\r\n')
  ctx.ask('XADD', 's', '5', 'f', 'v')
  ctx.ask('XDEL', 's', '5')
  t.equal(ctx.ask('XSETID', 's', '4', 'MAXDELETEDID', '4'), '+OK\r\n')
})

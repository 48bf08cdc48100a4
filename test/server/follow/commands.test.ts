// XFOLLOW, XUNFOLLOW and XREADFOLLOWED on one server: positions, turns, limits, other connections and access.

import t from 'tap'
import type { Test } from 'tap'
import type { ConfigValues } from '../../../src/config/config.js'
import { DISCARD_STEP, FOLLOWED_MAX } from '../../../src/commands/stream/follow/followers.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { Follower, textOf } from './follower.js'
import type { Report } from './follower.js'

async function start(t: Test, values: Partial<ConfigValues> = {}) {
  const node = await startInProcess(t, tempDir(t), values)
  const [reader, other] = [new Follower(t, node), new Follower(t, node)]
  return { node, server: node.server, reader, other, id: await reader.call<number>('CLIENT', 'ID') }
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

t.test('an ID means what it does in XREAD, and a read advances it', async t => {
  const { reader, other } = await start(t)
  for (const key of 'abcd') await other.add(key, 1, 2, 3)
  t.equal(await reader.run('XFOLLOW STREAMS a b c d new 0 1 $ + $'), 5)
  t.equal(await reader.read(), 'a=1,2,3 b=2,3 d=3')
  t.equal(await reader.run('XREADFOLLOWED'), null)
  await other.run('XADD new 1 f v; XADD c 4 f v; XADD unfollowed 1 f v')
  t.equal(await reader.read(), 'new=1 c=4')
  t.equal(await reader.run('XFOLLOW STREAMS a b b 1 0 3'), 5, 'following again moves a position, and the last wins')
  t.equal(await reader.read(), 'a=2,3')
  await other.add('a', 4)
  t.equal(await reader.run('XUNFOLLOW STREAMS a a absent b'), 2)
  await other.add('b', 4)
  t.equal(await reader.read(), '')
  const max = '18446744073709551615-18446744073709551615'
  await other.run(`XADD c ${max} f v`)
  t.same(await reader.run('XREADFOLLOWED'), [['c', [[max, ['f', 'v']]], 0]])
  await other.run('XTRIM c MAXLEN 0')
  t.equal(await reader.read(), '')
})

t.test('the reply has one shape in both protocols', async t => {
  const { node } = await start(t)
  const client = await node.connect()
  const report = '*1\r\n*3\r\n$1\r\na\r\n*1\r\n*2\r\n$3\r\n1-0\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n:0\r\n'
  const commands = ['XFOLLOW STREAMS a 0', 'XREADFOLLOWED', 'XREADFOLLOWED BLOCK 1']
  t.same((await client.lines(['XADD a 1 f v', ...commands])).slice(2), [report, '*-1\r\n'])
  t.same((await client.lines(['HELLO 3', ...commands])).slice(2), [report, '_\r\n'])
})

t.test('a bad request changes nothing', async t => {
  const { reader, server } = await start(t)
  await reader.run('SET text 1')
  const many = numbers(3000).map(n => `k${n}`)
  for (const [command, error] of [
    ['XFOLLOW STREAMS a b 0', /^ERR Unbalanced/],
    ['XFOLLOW a b 0 0', /^ERR syntax/],
    ['XFOLLOW CLIENT 1 STREAMS', /^ERR syntax/],
    ['XFOLLOW CLIENT x STREAMS a 0', /^ERR value is not an integer/],
    ['XFOLLOW STREAMS a b 0 x', /^ERR Invalid stream ID/],
    ['XFOLLOW STREAMS a b 0 >', /^ERR The > ID/],
    ['XFOLLOW STREAMS a text 0 0', /^WRONGTYPE/],
    [`XFOLLOW STREAMS ${many.join(' ')} text ${'0 '.repeat(many.length)}0`, /^WRONGTYPE/],
    ['XUNFOLLOW a b', /^ERR syntax/],
    ['XREADFOLLOWED COUNT', /^ERR syntax/],
    ['XREADFOLLOWED STREAMS a', /^ERR syntax/],
    ['XREADFOLLOWED BLOCK -1', /^ERR timeout is negative/],
    ['XREADFOLLOWED MAXSIZE 0', /^ERR MAXSIZE/],
    ['XREADFOLLOWED MAXSIZE 67108865', /^ERR MAXSIZE must be at most 67108864$/],
  ] as const)
    t.match(await reader.run(command), error, command.slice(0, 40))
  t.equal(server.followers.size, 0)
})

t.test('a long XFOLLOW lets others run, and stops if its target goes', async t => {
  const { reader, other, id, server } = await start(t, { streamStepEntries: 10 })
  const keys = numbers(300).map(String)
  const { host } = server.followers
  const steps = t.capture(host, 'resized', host.resized)
  t.equal(await reader.follow(keys, '0'), 300)
  t.equal(steps().length, 30)
  steps.restore()
  t.capture(host, 'resized', () => server.session(id)!.close('now'))
  await t.rejects(
    other.send(['XFOLLOW', 'CLIENT', id, 'STREAMS', ...keys, ...keys]),
    /^UNCONFIRMED .*: ERR no other connection/,
  )
  await until('nothing is left of the set', () => server.followers.size === 0)
})

t.test('a long XFOLLOW ends in one run in a transaction, and without replies', async t => {
  const keys = numbers(3000).map(n => `k${n}`)
  const follow = `XFOLLOW STREAMS ${keys.join(' ')}${' 0'.repeat(keys.length)}`
  const { node, other } = await start(t)
  await other.add('k3000', 1)
  for (const lines of [
    ['MULTI', follow, 'EXEC'],
    ['CLIENT REPLY SKIP', follow],
    ['CLIENT REPLY OFF', follow, 'CLIENT REPLY ON'],
  ]) {
    const client = await node.connect()
    client.send(`${lines.join('\r\n')}\r\nXREADFOLLOWED\r\nXUNFOLLOW STREAMS ${keys.join(' ')}\r\nQUIT\r\n`)
    t.match(String(await client.closed()), /\r\nk3000\r\n[^]*\r\n:3000\r\n\+OK\r\n$/, lines[0])
  }
})

t.test('a long XFOLLOW stops if its set has filled up between two steps', async t => {
  const { reader, id, server } = await start(t, { streamStepEntries: 10 })
  const fill = t.capture(server.followers.host, 'resized', () => {
    fill.restore()
    server.session(id)!.followSet!.size += FOLLOWED_MAX
  })
  await t.rejects(reader.follow(numbers(30).map(String), '0'), /at most 1000000 streams/)
  server.session(id)!.followSet!.size -= FOLLOWED_MAX
  t.equal(server.followers.size, 10)
})

t.test('a follower gets nothing from a key that has got another type', async t => {
  const { reader, other } = await start(t)
  await reader.run('XFOLLOW STREAMS a b 0 0')
  await other.run('SET a text; XADD b 1 f v')
  t.equal(await reader.read(), 'b=1')
})

t.test('ready streams take turns within COUNT', async t => {
  const { reader, other } = await start(t)
  await other.add('deep', ...numbers(2500))
  await other.run('XADD a 1 f v; XADD b 1 f v; XADD b 2 f v; XADD b 3 f v; XADD b 4 f v')
  await reader.run('XFOLLOW STREAMS deep a b 0 0 0')
  t.equal(await reader.read('COUNT', 6), 'deep=1,2,3 a=1 b=1,2')
  await other.add('a', 2)
  const singly = []
  for (let i = 0; i < 4; i++) singly.push(await reader.read('COUNT', 1))
  t.same(singly, ['deep=4', 'b=3', 'a=2', 'deep=5'])
  const counts = async (...options: (string | number)[]) =>
    (await reader.call<Report[]>('XREADFOLLOWED', ...options)).map(([, entries]) => entries.length)
  t.same(await counts(), [1, 999], 'the default is 1,000')
  t.same(await counts('COUNT', 0), [1496], 'as in XREAD, 0 is no limit')
})

t.test('the bytes of a reply are limited, and what is left out comes first next time', async t => {
  const { reader, other } = await start(t)
  const value = 'v'.repeat(600_000)
  for (const id of [1, 2, 3]) await other.call('XADD', 'large', id, 'f', value)
  await other.add('small', 1, 2)
  await reader.run('XFOLLOW STREAMS large small 0 0')
  t.equal(await reader.read(), 'large=1,2')
  t.equal(await reader.read('MAXSIZE', 1), 'small=1', 'one entry always fits')
  t.equal(await reader.read(), 'large=3 small=2')
})

t.test('a blocked read is served, times out or is unblocked, and the set stays', async t => {
  const { reader, other, id, server } = await start(t)
  await reader.follow(numbers(2000).map(String), '0')
  let { reply } = await reader.block()
  t.equal(server.blockedKeyCount, 1, 'it waits on the set, not on each key')
  await other.run('MULTI; XADD 7 1 f v; XADD 9 1 f v; XADD 7 2 f v; EXEC')
  t.equal(await reply, '7=1,2 9=1')
  ;({ reply } = await reader.block())
  await other.run(`XTRIM 7 MAXLEN 0; EXPIRE 9 1000; SET 8 text; CLIENT UNBLOCK ${id}`)
  t.equal(await reply, '', 'changes with nothing to report do not end the wait')
  ;({ reply } = await reader.block())
  await other.run(`CLIENT UNBLOCK ${id} ERROR`)
  t.match(await reply, /^UNBLOCKED/)
  t.equal(await reader.read('BLOCK', 1), '')
  ;({ reply } = await reader.block())
  await other.call('EVAL', "redis.call('XADD', '2000', '5', 'f', 'v')", 0)
  t.equal(await reply, '2000=5')
})

t.test('CLIENT changes the set of a waiting connection of the same user', async t => {
  const { reader, other, id, node } = await start(t)
  await other.add('a', 1)
  await reader.run('XFOLLOW STREAMS b 0; XUNFOLLOW STREAMS b')
  let { reply } = await reader.block()
  t.equal(await other.run(`XFOLLOW CLIENT ${id} STREAMS a b 0 0`), 2)
  t.equal(await reply, 'a=1')
  t.match(await other.read(), /^NOFOLLOW/, 'the caller follows nothing')
  ;({ reply } = await reader.block())
  t.equal(await other.run(`XUNFOLLOW CLIENT ${id} STREAMS a`), 1)
  await other.run('XADD a 2 f v; XADD b 1 f v')
  t.equal(await reply, 'b=1')

  const refusal = 'ERR no other connection of this user has that ID'
  t.equal(await other.run('XFOLLOW CLIENT 999 STREAMS a 0'), refusal)
  await other.run('CONFIG SET requirepass secret')
  const stranger = await node.connect()
  await stranger.text('PING')
  t.equal(await other.run(`XFOLLOW CLIENT ${[...node.server.sessions()].at(-1)!.id} STREAMS a 0`), refusal)
  await other.run('ACL SETUSER eve on nopass +@all ~*; AUTH eve x')
  t.equal(await other.run(`XFOLLOW CLIENT ${id} STREAMS a 0`), refusal)
  t.equal(await other.run(`XUNFOLLOW CLIENT ${id} STREAMS b`), refusal)
})

t.test('a connection that has never followed a stream cannot read', async t => {
  const { reader, other, id } = await start(t)
  for (const before of ['PING', 'XUNFOLLOW STREAMS a', 'XFOLLOW STREAMS a bad', 'XFOLLOW STREAMS a 0; RESET']) {
    await reader.run(before)
    t.match([await reader.read(), await reader.read('BLOCK', 0)], [/^NOFOLLOW /, /^NOFOLLOW /], before)
  }
  await other.run(`XFOLLOW CLIENT ${id} STREAMS a 0; XUNFOLLOW CLIENT ${id} STREAMS a`)
  t.equal(await reader.read(), '', 'a set that was emptied is no error')
})

t.test('unread entries that go with their key are a gap, also after XSETID', async t => {
  const { reader } = await start(t)
  await reader.run('XADD a 1 f v; XADD a 2 f v; XFOLLOW STREAMS a 0; XSETID a 2 ENTRIESADDED 10')
  t.match(await reader.read('COUNT', 1), /=1$/)
  await reader.run('DEL a')
  t.equal(await reader.read(), 'a!')
})

t.test('connections that follow one key each keep their position, whoever leaves', async t => {
  const { node, other, server } = await start(t)
  const readers = numbers(4).map(() => new Follower(t, node))
  for (const reader of readers) await reader.run('XFOLLOW STREAMS a 0')
  await other.add('a', 1)
  t.equal(await readers[0].run('XUNFOLLOW STREAMS a'), 1)
  t.equal(await readers[1].read(), 'a=1')
  t.equal(await readers[2].run('RESET'), 'RESET')
  t.equal(await readers[3].run('XFOLLOW STREAMS a 0-1'), 1)
  await other.add('a', 2)
  t.match(await Promise.all(readers.map(reader => reader.read())), [/^$/, /^a=2$/, /^NOFOLLOW/, /^a!=1,2$/])
  await readers[1].block()
  for (const reader of readers) reader.close()
  await until('the sets end with their connections', () => server.followers.size === 0)
  t.same([...server.followers.keysIn(0)], [])
})

t.test('a large set ends at once for its owner, and is emptied in steps', async t => {
  const { reader, other, server } = await start(t)
  const { followers } = server
  const keys = numbers(2 * DISCARD_STEP + 2).map(String)
  const [kept, dropped] = keys.slice(-2)
  await reader.follow(keys, '0')
  const steps = t.capture(followers, 'discard', followers.discard)
  const replies = await Promise.all([
    reader.run(`RESET; XFOLLOW STREAMS ${kept} 0`),
    reader.run(`XADD ${kept} 1 f v; XADD ${dropped} 1 f v; XREADFOLLOWED`),
  ])
  t.same([replies[0], textOf(replies[1] as Report[])], [1, `${kept}=1`])
  await until('only the new set is left', () => followers.size === 1)
  t.equal(steps().length, 3)
  const { reply } = await reader.block()
  await other.add(kept, 2)
  t.equal(await reply, `${kept}=2`)
})

t.test('a set belongs to one database', async t => {
  const { reader, other, id } = await start(t)
  await reader.run('SELECT 1; XFOLLOW STREAMS a 0; SELECT 2')
  t.match(await reader.run('XFOLLOW STREAMS b 0'), /^ERR the connection follows streams of database 1/)
  const { reply } = await reader.block()
  await other.run('SELECT 2; XADD a 1 f v; SELECT 1; XADD a 2 f v')
  t.equal(await reply, 'a=2')
  await other.run('XADD a 3 f v; XADD a 4 f v')
  t.match(await reader.run('MULTI; XREADFOLLOWED; XLEN a; EXEC'), { 1: 1 }, 'a read leaves the selection alone')
  t.equal(await reader.run('XUNFOLLOW STREAMS a'), 1)
  await reader.run('XFOLLOW STREAMS a 0')
  t.equal(await reader.read(), 'a=1', 'an empty set takes any database')
  t.equal(await other.run(`XUNFOLLOW CLIENT ${id} STREAMS a`), 1)
})

t.test('transactions may follow and read, without waiting, and scripts may not', async t => {
  const { reader } = await start(t)
  const commands = 'XFOLLOW STREAMS a $; XREADFOLLOWED BLOCK 0; XADD a 1 f v; XREADFOLLOWED; XUNFOLLOW STREAMS a'
  const replies = (await reader.run(`MULTI; ${commands}; EXEC`)) as [number, null, string, Report[], number]
  t.same([replies[0], replies[1], textOf(replies[3]), replies[4]], [1, null, 'a=1', 1])
  await reader.run('MULTI; XFOLLOW STREAMS a 0; DISCARD')
  t.equal(await reader.read(), '')
  for (const call of ["'XFOLLOW','STREAMS','a',0", "'XUNFOLLOW','STREAMS','a'", "'XREADFOLLOWED'"])
    t.match(await reader.run(`EVAL redis.call(${call}) 0`), /not allowed from script/)
})

t.test('access is checked when a key is followed and when it is read', async t => {
  const { reader, other } = await start(t)
  await other.run('ACL SETUSER ann on nopass +@read +client|id %R~a %R~b %W~c')
  await reader.run('AUTH ann x')
  t.match(await reader.run('XFOLLOW STREAMS a c 0 0'), /^NOPERM/)
  await t.rejects(reader.follow([...Array(2000).fill('a'), 'c'], '0'), /^NOPERM/, 'also far into a long request')
  t.equal(await reader.run('XFOLLOW STREAMS a b 0 0'), 2)
  let { reply } = await reader.block()
  await other.run('ACL SETUSER ann resetkeys %R~b; MULTI; XADD a 1 f v; XADD b 1 f v; EXEC')
  t.equal(await reply, 'a!(NOPERM No permissions to access a key) b=1')
  t.match(JSON.stringify(await other.run('ACL LOG 1')), '"object","a"')
  t.equal(await reader.run('XUNFOLLOW STREAMS a'), 0, 'it was dropped')
  ;({ reply } = await reader.block())
  await other.run('ACL SETUSER ann -xreadfollowed; XADD b 2 f v')
  t.match(await reply, /^NOPERM User ann has no permissions to run the 'xreadfollowed' command/)
  await other.run('ACL SETUSER ann +xreadfollowed')
  t.equal(await reader.read(), 'b=2')
})

t.test('a set counts towards the memory of its owner, and has a limit', async t => {
  const { reader, other, id, server } = await start(t)
  const session = server.session(id)!
  await reader.follow(numbers(10_000).map(String), '0')
  t.ok(Number(/tot-mem=(\d+)/.exec((await other.run(`CLIENT LIST ID ${id}`)) as string)![1]) > 1_800_000)

  const set = session.followSet!
  set.size += FOLLOWED_MAX - 10_001
  t.equal(await reader.run('XFOLLOW STREAMS a b 0 0'), 'ERR a connection can follow at most 1000000 streams')
  t.equal(await reader.run('XFOLLOW STREAMS a 1 0 0'), FOLLOWED_MAX, 'a key that is followed takes no more room')
  set.size -= FOLLOWED_MAX - 10_001

  await other.run('CONFIG SET maxmemory-clients 3mb')
  const { reply } = await reader.block()
  await other.call('XFOLLOW', 'CLIENT', id, 'STREAMS', 'k'.repeat(600_000), 0)
  await other.call('XFOLLOW', 'CLIENT', id, 'STREAMS', 'l'.repeat(600_000), 0).catch(() => undefined)
  await other.call('XFOLLOW', 'CLIENT', id, 'STREAMS', 'm'.repeat(600_000), 0).catch(() => undefined)
  t.match(await reply, /lost the connection/)
  await until('its set is gone', () => server.followers.size === 0)
})

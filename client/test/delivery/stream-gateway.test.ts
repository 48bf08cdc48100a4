// A StreamGateway on one server: each listener gets every later entry once and in order, or a gap.

import { Redis } from 'ioredis'
import { Redis as Redis5 } from 'ioredis5'
import t from 'tap'
import type { Test } from 'tap'
import { StreamGateway, UsageError } from '../../src/delivery/index.js'
import type { StreamEntry } from '../../src/delivery/index.js'
import { caughtUp, Proxy, startNode, until } from '../../../test/server/replication/harness.js'
import type { Node } from '../../../test/server/replication/harness.js'
import { seeded, Seeded, sized } from '../../../test/support/seeded.js'
import { SLOW } from '../../../test/support/slow.js'
import { unloadEverything } from '../../../test/support/unload.js'
import { openGateway, range } from './gateway-listeners.js'
import { network } from './job-queue-network.js'

const host = '127.0.0.1'
const node = await startNode(t)

/** Runs the commands in one transaction. `+4` adds that entry to the stream `s`. */
const run = (commands: string, on: Node = node) =>
  on.say('MULTI', ...commands.replace(/\+(\d+)/g, 'XADD s $1 f v').split('; '), 'EXEC')
const add = (from: number, to: number, on?: Node) => run(`+${range(from, to).join('; +')}`, on)

/** Until the link has this many keys, and waits for them. */
const follows = (count: number, { server }: Node = node) =>
  until(
    `${count} keys are followed`,
    () => server.followers.size === count && server.blockedCount === Math.min(count, 1),
  )

async function setUp(t: Test) {
  await follows(0)
  await node.say('FLUSHALL')
  const proxy = await Proxy.start(t, node.port)
  return { proxy, ...openGateway(t, { host, port: proxy.port }) }
}

function gate() {
  let open!: () => void
  const opened = new Promise<void>(resolve => (open = resolve))
  return { wait: () => opened, open }
}

t.test('listeners share one follow of their key, on one connection, each from its own ID', async t => {
  const { listen, errors } = await setUp(t)
  await add(1, 3)
  const listeners = ['0', '2', '2-0', '3-0', '$'].map(id => listen('s', id))
  const others = range(1, 1100).map(i => listen(`é:${i}`, '0'))
  t.same(await Promise.all(listeners.map(({ ready }) => ready)), ['0-0', '2-0', '2-0', '3-0', '3-0'])
  await follows(1101)
  await add(4, 5)
  await node.client.command('XADD', Buffer.from('é:1100'), 7, 'f', 'v')
  t.same(await Promise.all(listeners.map(one => one.upTo(5))), ['1 2 3 4 5', '3 4 5', '3 4 5', '4 5', '4 5'])
  t.equal(await others.at(-1)!.upTo(7), '7')
  for (const one of [...others, ...listeners.slice(1)]) one.close()
  await follows(1)
  await add(6, 6)
  await listeners[0].upTo(6)
  t.same([listeners[4].heard, errors], [[4, 5], []])
})

for (const [name, Client] of Object.entries({ 'ioredis 6': Redis, 'ioredis 5': Redis5 as unknown as typeof Redis })) {
  t.test(`keyPrefix and the selected database apply with ${name}, and entries are each listener's own`, async t => {
    await follows(0)
    const redis = new Client({ host, port: node.port, keyPrefix: 'app:', stringNumbers: true })
    t.teardown(() => redis.disconnect())
    await redis.select(3)
    await redis.flushall()
    await node.say('XADD app:s 1 wrong database', 'SELECT 3', 'XADD s 1 wrong key', 'SELECT 0')
    await redis.xadd('s', '1-1', 'text', 'é')
    const { gateway } = openGateway(t, redis)
    const got: StreamEntry[] = []
    gateway.follow('s', '0', { onEntries: entries => void (entries.pop()!.fields.text = 'changed') })
    gateway.follow('s', '0', { onEntries: entries => got.push(...entries) })
    await follows(1)
    await redis.xadd('s', '18446744073709551615-18446744073709551615', 'text', 'last')
    await until(() => got.length === 2)
    t.strictSame(got, [
      { id: '1-1', fields: { text: 'é' } },
      { id: '18446744073709551615-18446744073709551615', fields: { text: 'last' } },
    ])
  })
}

/** Commands after the entries 1 to 3 were heard, and what is heard up to a further entry 9. */
const REMOVALS = [
  ['XTRIM s MAXLEN 0', '9'],
  ['+4; XDEL s 2', '4 9'],
  ['+4; +5; +6; XTRIM s MAXLEN 2', 'gap 5 6 9'],
  ['+4; XTRIM s MAXLEN 0', 'gap 9'],
  ['+4; +5; XDEL s 4', 'gap 5 9'],
  ['+4; XDEL s 4', 'gap 9'],
  ['+4; DEL s', 'gap 9'],
  ['+4; DEL s; +5', 'gap 5 9'],
  ['DEL s; +1', 'gap 9'],
  ['+4; FLUSHALL', 'gap 9'],
]

for (const state of ['current', 'disconnected', 'busy']) {
  t.test(`a ${state} listener hears of trims, XDEL and deletions`, state === 'current' ? {} : SLOW, async t => {
    const { listen, proxy } = await setUp(t)
    for (const [commands, expected] of REMOVALS) {
      await run('DEL s; +1; +2; +3')
      const { wait, open } = gate()
      const one = listen('s', '0', state === 'busy' ? wait : undefined)
      await one.upTo(3)
      await follows(1)
      if (state === 'disconnected') proxy.cut()
      await follows(state === 'disconnected' ? 0 : 1)
      await run(commands)
      proxy.target = node.port
      open()
      await until('it has heard of the change', () => expected === '9' || one.heard.length > 3)
      await follows(1)
      await add(9, 9)
      t.equal(await one.upTo(9), `1 2 3 ${expected}`, commands)
      one.close()
      await follows(0)
    }
  })
}

t.test('a stream that is deleted and recreated serves its old and its new listeners', async t => {
  const { listen } = await setUp(t)
  await add(1, 5)
  const old = listen('s', '5')
  await follows(1)
  await run('DEL s')
  const fresh = listen('s', '$')
  t.equal(await fresh.ready, '0-0')
  await add(6, 6)
  t.same([await old.upTo(6), await fresh.upTo(6)], ['6', '6'], 'nothing unread has gone')
  await run('DEL s; +1')
  await old.upTo('gap')
  const second = listen('s', '0')
  await second.upTo(1)
  await follows(1)
  await add(2, 2)
  await until('an entry below the position is a gap too', () => old.heard.length === 3)
  await add(7, 7)
  t.same([await old.upTo(7), await second.upTo(7)], ['6 gap gap 7', '1 2 7'])
})

t.test('a listener is current after the last entry, also if the last ID is a later one', async t => {
  const { listen } = await setUp(t)
  for (const [commands, expected] of [
    ['XSETID s 5', '1 2 3 9'],
    ['XDEL s 3', 'gap 1 2 9'],
  ]) {
    await run(`DEL s; +1; +2; +3; ${commands}`)
    const one = listen('s', '0')
    await follows(1)
    await add(9, 9)
    t.equal(await one.upTo(9), expected, commands)
    one.close()
    await follows(0)
  }
})

t.test("'$' is resolved without waiting for the listeners that catch up", async t => {
  const { listen } = await setUp(t)
  await add(1, 1)
  const late = range(1, 1000).map(() => listen('s', '0'))
  await listen('s', '$').ready
  t.equal(late.at(-1)!.heard.length, 0)
})

t.test('a gap that only the follow can see reaches a busy listener', async t => {
  const { listen } = await setUp(t)
  await add(1, 2)
  const { wait, open } = gate()
  const busy = listen('s', '0', wait)
  await busy.upTo(2)
  await follows(1)
  await run('+3; DEL s; +1; +4')
  await follows(0)
  open()
  t.equal(await busy.upTo(4), '1 2 gap 4')
})

t.test('a late listener neither delays a current one nor gives it its gap, and a slow one holds one page', async t => {
  const { listen } = await setUp(t)
  await add(101, 2100)
  await unloadEverything(node.server)
  const [gapGate, entriesGate] = [gate(), gate()]
  const late = listen('s', '50', () => (late.heard.length === 1 ? gapGate : entriesGate).wait())
  await late.upTo('gap')
  const current = listen('s', '2100')
  await add(2101, 2101)
  t.same([await current.upTo(2101), late.heard], ['2101', ['gap']], 'entries wait for the promise of onGap')
  gapGate.open()
  await until(() => late.heard.length > 1)
  await add(2102, 2102)
  t.same([await current.upTo(2102), late.heard.length], ['2101 2102', 1 + 256])
  entriesGate.open()
  t.equal(await late.upTo(2102), `gap ${range(101, 2102).join(' ')}`)
})

t.test('a listener that throws or rejects, or whose key is unreadable, ends alone', async t => {
  const { gateway, listen, errors } = await setUp(t)
  await node.say('SET text v')
  const failure = new Error('the socket is gone')
  const fail = () => {
    throw failure
  }
  const [throwing, rejecting, healthy] = [fail, async () => fail(), undefined].map(after => listen('s', '0', after))
  gateway.follow('s', '0', { onEntries: fail })
  const wrong = listen('text', '$')
  t.match([await wrong.fails(), await wrong.ready], [{ message: /^WRONGTYPE/ }, undefined])
  await add(1, 1)
  await Promise.all([throwing.fails(), rejecting.fails(), until(() => errors.length > 0)])
  await add(2, 2)
  t.equal(await healthy.upTo(2), '1 2')
  for (const one of [throwing, rejecting]) t.same([one.heard, one.failures], [[1], [failure]])
  gateway.follow('missing', '5', { onEntries() {} })
  await until(() => errors.length === 2)
  t.match(errors, [failure, { message: "entries of 'missing' may be gone" }], 'what no listener takes is emitted')
})

t.test('the documented rights suffice, and the loss of one ends the followings that need it', async t => {
  await setUp(t)
  await node.say('ACL SETUSER gateway on >pw ~s ~t +xfollow +xunfollow +xreadfollowed +xinfo|stream +info')
  const { listen } = openGateway(t, { host, port: node.port, username: 'gateway', password: 'pw' })
  await add(1, 1)
  const [s, other, denied] = ['s', 't', 'u'].map(key => listen(key, '0'))
  t.match(await denied.fails(), { message: /^NOPERM/ })
  await s.upTo(1)
  await follows(2)
  await node.say('ACL SETUSER gateway resetkeys ~s', 'XADD t 1 f v', 'XADD s 2 f v')
  t.match([await other.fails(), other.heard.length, await s.upTo(2)], [{ message: /^NOPERM/ }, 0, '1 2'])
  await node.say('ACL SETUSER gateway -xreadfollowed')
  t.match(await s.fails(), { message: /grant the user \+xreadfollowed/ })
  const stranger = openGateway(t, { host, port: node.port, username: 'gateway', password: 'wrong' })
  t.match(await stranger.listen('s', '0').fails(), { message: /^WRONGPASS/ })
  const astray = openGateway(t, { host, port: node.port, db: 99_999_999 })
  t.match(await astray.listen('s', '0').fails(), { message: /^ERR DB index/ })
})

t.test('bad arguments are refused at once, and close() ends everything', async t => {
  const { gateway, listen, proxy } = await setUp(t)
  const follow = gateway.follow.bind(gateway) as (...args: unknown[]) => unknown
  const listener = { onEntries() {} }
  for (const id of [undefined, 0, '', '>', '+', '1-', '1-2-3', '-1', '1\n', '18446744073709551616']) {
    t.throws(() => follow('s', id, listener), UsageError, `${id}`)
  }
  for (const bad of [undefined, () => {}, {}, { ...listener, onGap: 1 }])
    t.throws(() => follow('s', '0', bad), UsageError)
  t.throws(() => follow(5, '0', listener), UsageError)
  for (const options of [undefined, {}, { redis: 5 }, { redis: {}, odd: 1 }]) {
    t.throws(() => new StreamGateway(options as never), UsageError)
  }
  proxy.cut()
  const waiting = listen('s', '$')
  await gateway.close()
  t.same([await waiting.ready, waiting.failures], [undefined, []])
  t.throws(() => listen('s', '0'), { message: 'the gateway is closed' })
})

t.test("a restart and a failover lose nothing, and '$' is resolved once", SLOW, async t => {
  let [primary, replica] = [await startNode(t), await startNode(t)]
  const proxy = await Proxy.start(t, primary.port)
  const { listen, errors } = openGateway(t, { host, port: proxy.port })
  await add(1, 2, primary)
  const one = listen('s', '$')
  await follows(1, primary)
  proxy.cut()
  await primary.server.close({ save: false })
  primary = await startNode(t, {}, primary.dir)
  await add(3, 4, primary)
  proxy.cut(primary.port)
  t.equal(await one.upTo(4), '3 4')

  await replica.follow(primary)
  await caughtUp(primary.client, replica.client)
  await replica.say('REPLICAOF NO ONE')
  await add(5, 5, primary)
  await one.upTo(5)
  proxy.cut(replica.port)
  t.equal(await one.upTo('gap'), '3 4 5 gap', 'the new primary lacks an entry that was heard')
  await follows(1, replica)
  await add(6, 6, replica)
  t.same([await one.upTo(6), one.failures, errors.length > 0], ['3 4 5 gap 6', [], true])
})

t.test('silent connections are replaced, with the entries of their lost replies', SLOW, async t => {
  const { proxy, proxied, admin } = await network(t)
  const { listen, errors } = openGateway(t, proxied)
  const one = listen('s', '0')
  await admin.xadd('s', '1', 'f', 'v')
  await one.upTo(1)
  await until('it reads', async () => /flags=b .*cmd=xreadfollowed/.test(String(await admin.client('LIST'))))
  await proxy.lose('reply', 'XREADFOLLOWED')
  await admin.xadd('s', '2', 'f', 'v')
  const lost = proxy.lose('reply', 'XINFO')
  const late = listen('s', '0')
  await lost
  t.same([await one.upTo(2), await late.upTo(2)], ['1 2', '1 2'])
  t.match(errors.at(-1), { message: /did not answer/ })
})

t.test("a page has only its own stream's entries, also after a refused XUNFOLLOW", async t => {
  const { proxy, proxied, admin } = await network(t)
  const { listen, errors } = openGateway(t, proxied)
  await Promise.all([...range(1, 600).map(id => admin.xadd('a', `${id}`, 'f', 'v')), admin.xadd('b', '999', 'f', 'v')])
  proxy.editRequest = request => request.replace('XUNFOLLOW', 'XUNKNOWNS')
  const first = listen('a', '0')
  await until(() => errors.length > 0)
  first.close()
  proxy.editRequest = request => request
  t.equal(await listen('b', '0').upTo(999), '999')
})

t.test('random listeners miss no entry without a gap, among removals and lost connections', SLOW, async t => {
  const { seed } = seeded()
  t.comment(`SEED=${seed}`)
  const rng = new Seeded(seed)
  const { listen, proxy } = await setUp(t)
  const listeners: (ReturnType<typeof listen> & { from: number; callEnds: number[] })[] = []
  let last = 0
  for (let step = 0; step < sized(200, 400); step++) {
    await add(last + 1, (last += rng.between(1, 5)))
    const from = rng.between(1, last)
    const after = rng.pick([undefined, async () => {}, () => new Promise(resolve => setTimeout(resolve, 7))])
    if (rng.chance(0.1)) {
      const callEnds = [0]
      const one = listen('s', `${from}`, () => (callEnds.push(one.heard.length), after?.()))
      listeners.push({ ...one, from, callEnds })
    }
    if (rng.chance(0.01)) proxy.cut(node.port)
    if (rng.chance(0.05)) await run(rng.pick(['DEL s', `XTRIM s MAXLEN ${rng.below(9)}`, `XDEL s ${last}`]))
    await new Promise(resolve => setTimeout(resolve, rng.below(5)))
  }
  await add(++last, last)
  for (const { from, heard, upTo, callEnds } of listeners) {
    await upTo(last)
    const followsGap = (i: number) => heard[callEnds.filter(end => end <= i).at(-1)! - 1] === 'gap'
    const entries = heard.flatMap((id, i) => (typeof id === 'number' ? [{ id, followsGap: followsGap(i) }] : []))
    // A gap comes just before the batch that has the entry before or after the hole.
    const wrong = entries.filter(({ id, followsGap }, i) => {
      const previous = entries[i - 1] ?? { id: from, followsGap: false }
      return id <= previous.id || (id > previous.id + 1 && !followsGap && !previous.followsGap)
    })
    t.same(wrong, [], `from ${from}`)
  }
})

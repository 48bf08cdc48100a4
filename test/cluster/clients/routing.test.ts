// Routing, holds, changes of owner and pub/sub between nodes, on one shared cluster.

import t from 'tap'
import type { Test } from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { emptyKernelCache } from '../../support/cold-device.js'
import type { InProcess } from '../../support/in-process.js'
import { encodeCommand, RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, until } from '../harness.js'
import { startShards } from './fixture.js'
import { ON_PRIMARY, ON_REPLICA, startReference } from './reference.js'

type Shards = Awaited<ReturnType<typeof startShards>>

const moved = (key: string, { port }: InProcess) => `-MOVED ${hashSlot(key)} 127.0.0.1:${port}\r\n`
const next = async (client: RespClient) => String(await client.reply())
const blocked = (node: InProcess, count: number) => until(`${count} wait`, () => node.server.blockedCount === count)

async function clientAfter(node: InProcess, ...commands: string[]): Promise<RespClient> {
  const client = await node.connect()
  await client.lines(commands)
  return client
}

/** The last reply, on a new connection. */
async function run(node: InProcess, ...commands: string[]): Promise<string> {
  return (await (await node.connect()).lines(commands)).at(-1)!
}

async function transcript(ports: number[], node: number, protocol: number, commands: string[]): Promise<string[]> {
  const client = await RespClient.connect(ports[node])
  const mode = /mode[^]*modules/.exec(await client.text('HELLO', protocol))![0]
  const [shards, nodes, ...replies] = (await client.lines(['CLUSTER SHARDS', 'CLUSTER NODES', ...commands])).map(
    reply =>
      reply
        .replace(/[0-9a-f]{40}/g, 'ID')
        .replace(new RegExp(`:(${ports.join('|')})\\b`, 'g'), (_, port) => `:port${ports.indexOf(Number(port))}`),
  )
  client.close()
  return [
    mode,
    ...shards
      .replace(/offset\r\n:\d+/g, '')
      .split(/(?=[*%]\d+\r\n\$\d\r\n(?:slots|id)\r)/)
      .sort(),
    ...nodes
      .replace(/@\d+| \d+ \d+ \d+(?= conn)/g, '')
      .match(/ID 127.*/g)!
      .sort(),
    ...replies.map((reply, i) => `${commands[i]} => ${reply}`),
  ]
}

async function compareWithRedis(t: Test, { nodes }: Shards): Promise<void> {
  const [ours, theirs] = [nodes.map(({ port }) => port), await startReference(t, process.env.REDIS8_SERVER!)]
  for (const protocol of [2, 3]) {
    t.same(await transcript(ours, 0, protocol, ON_PRIMARY), await transcript(theirs, 0, protocol, ON_PRIMARY))
    t.same(await transcript(ours, 2, protocol, ON_REPLICA), await transcript(theirs, 2, protocol, ON_REPLICA))
  }
}

const CASES: Record<string, (t: Test, shards: Shards) => Promise<void>> = {
  'a spare redirects, and gossip commands name the tool': async (t, { nodes, addNode }) => {
    const spare = await addNode()
    await until('it knows the slots', async () => (await run(spare, 'GET a')) === moved('a', nodes[1]))
    t.match(await run(spare, 'CLUSTER NODES'), /myself,master - 0 0 0 connected\n/)
    t.match(await run(spare, 'CLUSTER MEET 127.0.0.1 1'), /^-ERR .*'millrace cluster add'/)
    t.match(await run(spare, 'CLUSTER SETSLOT 1 STABLE'), /^-ERR .*'millrace cluster rebalance'/)
    t.match(await run(spare, `CLUSTER REPLICAS ${nodes[0].server.cluster!.myId}`), `:${nodes[2].port}@`)
    await spare.server.close()
  },

  'a script that turns out to write is redirected from a replica': async (t, { nodes }) => {
    const [primary, replica] = await Promise.all([nodes[0], nodes[2]].map(node => clientAfter(node, 'READONLY')))
    for (const call of ['call', 'pcall']) {
      t.equal(await replica.text('EVAL', `return redis.${call}('DEL', KEYS[1])`, 1, 'b'), moved('b', nodes[0]))
    }
    t.equal(await replica.text('EVAL', "redis.pcall('DEL', KEYS[1]) return 1", 1, 'b'), ':1\r\n')
    t.match(await replica.text('EVAL', "return redis.call('FLUSHALL')", 0), /^-READONLY /)
    t.match(await primary.text('EVAL', "return redis.error_reply('READONLY mine')", 1, 'b'), /^-READONLY mine/)
  },

  'options cannot hide a key or reach another database': async (t, { nodes }) => {
    t.equal(await run(nodes[0], 'XREADGROUP COUNT 1 GROUP streams c STREAMS a >'), moved('a', nodes[1]))
    t.match(await run(nodes[0], 'COPY b {b}y DB 1'), /not allowed in cluster mode/)
  },

  'long keys and values are routed': async (t, { nodes }) => {
    const client = await nodes[0].connect()
    const long = 'x'.repeat(5 << 20)
    t.equal(await client.text('SET', 'a', long), moved('a', nodes[1]))
    t.equal(await client.text('SET', `${long}{a}`, long), moved('a', nodes[1]))
    t.equal(await client.text('SET', 'b', long), '+OK\r\n')
  },

  "a dead-letter stream shares its stream's slot": async (t, { nodes: [node] }) => {
    const configure = (target: string) => run(node, `XCFGSET b GROUP g DEADLETTER ${target}`)
    await run(node, 'XGROUP CREATE b g 0 MKSTREAM', 'XADD b 1 f v', 'XADD b 2 f v')
    t.match(await configure('c'), /^-CROSSSLOT/)
    t.equal(await configure('{b}:dead'), '+OK\r\n')
    const fail = (id: number) => run(node, 'XREADGROUP GROUP g c COUNT 1 STREAMS b >', `XNACK b g FATAL IDS 1 ${id}`)
    await fail(1)
    await until('the letter arrives', async () => (await run(node, 'XLEN {b}:dead')) === ':1\r\n')
    // As if the policy had been set on a single node.
    const unrouted = t.capture(node.server.cluster!.router, 'refusal')
    await configure('c')
    unrouted.restore()
    await fail(2)
    await until('the letter is refused', async () => (await run(node, 'XCFGGET b GROUP g')).includes('CROSSSLOT'))
    t.equal(await run(node, 'EXISTS c'), ':0\r\n')
    t.match(await run(node, 'XPENDING b g'), /^\*4\r\n:1\r/)
    t.match(await run(node, 'XREDRIVE b g'), /^-CROSSSLOT/)
  },

  'held commands run after the last release, and other slots are served meanwhile': async (t, { nodes: [node] }) => {
    const transaction = await clientAfter(node, 'MULTI', 'INCR c')
    const releases = [0, 1].map(() => node.server.cluster!.router.hold([hashSlot('c')]))
    const held = ['INCR c', `EVAL "return redis.call('INCR','c')" 0`].map(command => run(node, command))
    held.push(transaction.text('EXEC'), (await node.connect()).text('SET', '{c}long', 'x'.repeat(5 << 20)))
    await blocked(node, 4)
    releases[0]()
    releases[0]()
    t.equal(await run(node, 'INCR b', 'DBSIZE'), ':1\r\n')
    for (const call of ["'INCR','c'", "'FLUSHALL'"])
      t.match(await run(node, `EVAL "redis.call(${call})" 1 b`), /^-TRYAGAIN/)
    releases[1]()
    await Promise.all(held)
    t.equal(await run(node, 'GET c'), '$1\r\n3\r\n')
  },

  'a blocked reader is not served during a hold': async (t, { nodes: [node] }) => {
    const { router } = node.server.cluster!
    const reader = run(node, 'BLPOP c 0')
    await blocked(node, 1)
    const release = router.hold([hashSlot('c')])
    // Stands for a wake-up that was under way when the hold began.
    const unheld = t.capture(router, 'holds')
    t.equal(await run(node, 'RPUSH c x', 'LLEN c'), ':1\r\n')
    unheld.restore()
    release()
    t.equal(await reader, String(encodeCommand(['c', 'x'])))
  },

  'everyone who waits on a slot learns of its new owner': async (t, { nodes, setOwnerOfC }) => {
    const [node, owner, replica] = nodes
    const subscribers = [await clientAfter(node, 'SSUBSCRIBE c'), await clientAfter(replica, 'SSUBSCRIBE c')]
    const transaction = await clientAfter(node, 'XGROUP CREATE c g 0 MKSTREAM', 'MULTI', 'XADD c * f v')
    const watcher = await clientAfter(node, 'WATCH {c}w', 'MULTI')
    const cache = await clientAfter(node, 'HELLO 3', 'CLIENT TRACKING ON', 'GET {c}w')
    const bystander = run(node, 'BLPOP b 0')
    const waiting = ['XREADGROUP GROUP g c BLOCK 0 STREAMS c >', 'BZPOPMIN {c}z 0'].map(command => run(node, command))
    waiting.push(run(replica, 'READONLY', 'XREAD BLOCK 0 STREAMS c $'))
    await Promise.all([blocked(node, 3), blocked(replica, 1)])
    const release = node.server.cluster!.router.hold([hashSlot('c')])
    waiting.push(run(node, 'XADD c * f v'), transaction.text('EXEC'))
    await blocked(node, 5)
    await setOwnerOfC(1)
    t.equal(node.server.blockedCount, 5, 'not before the release')
    release()
    for (const reply of waiting) t.equal(await reply, moved('c', owner))
    for (const client of subscribers) t.equal(await next(client), '*3\r\n$12\r\nsunsubscribe\r\n$1\r\nc\r\n:0\r\n')
    t.equal(await watcher.text('EXEC'), '*-1\r\n')
    t.match(await next(cache), /invalidate/)
    t.equal(await run(node, 'RPUSH b x', 'DBSIZE'), ':0\r\n')
    t.equal(await bystander, String(encodeCommand(['b', 'x'])))
    await setOwnerOfC(0)
  },

  'a command that waited for the disk or a pause is routed again': async (t, { nodes: [node, owner], setOwnerOfC }) => {
    await run(node, ...Array.from({ length: 500 }, () => `XADD c * f ${'v'.repeat(1000)}`), 'SAVE')
    const { keyspace } = node.server
    keyspace.unloadAll()
    emptyKernelCache(t)
    let finishRead = () => {}
    const read = new Promise<void>(resolve => (finishRead = resolve))
    const fetches = t.capture(keyspace.rows, 'fetch', () => read)
    const cold = run(node, 'XRANGE c - + COUNT 100')
    await until('it waits for the disk', () => fetches.calls.length > 0)
    const paused = run(node, 'CLIENT PAUSE 1000000 WRITE', 'XADD c * f v')
    await blocked(node, 1)
    await setOwnerOfC(1)
    finishRead()
    await run(node, 'CLIENT UNPAUSE')
    t.same([await cold, await paused], [moved('c', owner), moved('c', owner)])
    await setOwnerOfC(0)
  },

  'messages reach every node once and in order, and sharded ones their shard': async (t, { nodes }) => {
    const messages = ['first', '\0\xff\r\n', 'x'.repeat(300_000), 'last']
    for (const [s, members] of [
      ['', nodes],
      ['s', [nodes[0], nodes[2]]],
    ] as const) {
      const subscribers = await Promise.all(members.map(node => clientAfter(node, `${s}subscribe b`)))
      for (const node of members) {
        const publisher = await node.connect()
        await Promise.all(messages.map(message => publisher.text(`${s}publish`, 'b', message)))
        const expected = Buffer.concat(messages.map(message => encodeCommand([`${s}message`, 'b', message])))
        for (const client of subscribers)
          t.ok(expected.equals(Buffer.concat(await Promise.all(messages.map(() => client.reply())))))
      }
      for (const client of subscribers) client.close()
    }
    t.match(await run(nodes[0], 'CLUSTER LINKS'), /^\*3\r/)
  },

  'a message leaves only when the writes before it are replicated': async (t, { nodes: [node, other, replica] }) => {
    const subscriber = await clientAfter(other, 'SUBSCRIBE news')
    await run(replica, 'CLIENT PAUSE 1000000 WRITE')
    const written = run(node, 'MULTI', 'SET b 1', 'PUBLISH news written', 'EXEC')
    await until('it has run', () => node.server.keyspace.database(0).info('b'))
    for (const one of [node, other]) await run(one, 'PING')
    await run(other, 'PUBLISH news marker')
    t.match(await next(subscriber), /marker/)
    await run(replica, 'CLIENT UNPAUSE')
    t.match(await next(subscriber), /written/)
    await written
  },

  'a failover redirects blocked readers and keeps sharded subscribers': async (t, { nodes: [node, , replica] }) => {
    const subscriber = await clientAfter(node, 'SSUBSCRIBE b')
    const reader = run(node, 'XGROUP CREATE b g 0 MKSTREAM', 'XREADGROUP GROUP g c BLOCK 0 STREAMS b >')
    await blocked(node, 1)
    t.equal(await run(replica, 'CLUSTER FAILOVER'), '+OK\r\n')
    t.equal(await reader, moved('b', replica))
    await until('the replica serves', async () => (await run(replica, 'XADD b * f v')).startsWith('$'))
    await run(replica, 'SPUBLISH b after')
    t.match(await next(subscriber), /after/)
  },
}

t.setTimeout(600_000)
t.test('a cluster of two shards', { ...SLOW, ...needsEtcd, timeout: 600_000 }, async t => {
  const shards = await startShards(t)
  const skip = !process.env.REDIS8_SERVER && 'REDIS8_SERVER is not set'
  await t.test('replies equal those of a Redis cluster', { skip }, t => compareWithRedis(t, shards))
  for (const [title, check] of Object.entries(CASES)) {
    await run(shards.nodes[0], 'FLUSHALL')
    await t.test(title, t => check(t, shards))
  }
})

// LMOVEM, ZMOVE, their variants and MOVE … REPLACE. No server at hand has them, so a model stands for their definition.

import t from 'tap'
import { differences, REDIS7, startRedis } from '../../compatibility/migration/peers.js'
import { caughtUp, info, startNode, until, words } from '../../server/replication/harness.js'
import type { Node } from '../../server/replication/harness.js'
import { seeded } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'

const SYNTAX = '-ERR syntax error'
const NO_COUNT = '-ERR count should be greater than 0'
const WRONG_TYPE = '-WRONGTYPE Operation against a key holding the wrong kind of value'
const arity = (name: string): string => `-ERR wrong number of arguments for '${name}' command`

type Pair = [member: string, score: number]

/** Each step returns a command and its reply. */
class Model {
  readonly lists: Record<string, string[]> = { a: [], b: [] }
  readonly zsets: Record<string, Map<string, number>> = { y: new Map(), z: new Map() }
  #serial = 0

  constructor(readonly rng: Seeded) {}

  #amount = (): number => this.rng.pick([1, 1, 2, 3, 7, 40, 1500])

  push(): [string, string] {
    const key = this.rng.pick(['a', 'b'])
    const added = Array.from({ length: this.#amount() }, () => `e${this.#serial++}`)
    return [`RPUSH ${key} ${added.join(' ')}`, String(this.lists[key].push(...added))]
  }

  lmovem(): [string, string] {
    const { rng } = this
    const [from, to] = [rng.pick(['a', 'b']), rng.pick(['a', 'b'])]
    const [fromEnd, toEnd] = [rng.pick(['LEFT', 'RIGHT']), rng.pick(['LEFT', 'RIGHT'])]
    const [mode, order] = [rng.pick(['COUNT', 'EXACTLY']), rng.pick(['OBO', 'BULK'])]
    const source = this.lists[from]
    const count = rng.pick([this.#amount(), source.length || 1])
    const command = `LMOVEM ${from} ${to} ${fromEnd} ${toEnd} ${mode} ${count} ${order}`
    if (source.length < (mode === 'EXACTLY' ? count : 1)) return [command, 'nil']
    const popped = fromEnd === 'LEFT' ? source.splice(0, count) : source.splice(-count).reverse()
    if (order === 'OBO' ? toEnd === 'LEFT' : fromEnd === 'RIGHT') popped.reverse()
    this.lists[to].splice(toEnd === 'LEFT' ? 0 : Infinity, 0, ...popped)
    return [command, popped.join(' ')]
  }

  zadd(): [string, string] {
    const key = this.rng.pick(['y', 'z'])
    const zset = this.zsets[key]
    const before = zset.size
    const pairs = Array.from({ length: this.#amount() }, (_, i): Pair => [`m${i}`, this.rng.between(-20, 20) / 4])
    for (const pair of pairs) zset.set(...pair)
    return [`ZADD ${key} ${pairs.map(([member, score]) => `${score} ${member}`).join(' ')}`, String(zset.size - before)]
  }

  sorted(key: string): Pair[] {
    return [...this.zsets[key]].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1))
  }

  zmove(): [string, string] {
    const { rng } = this
    const [from, to] = rng.pick(['yz', 'yz', 'zy', 'zy', 'zz']).split('')
    const [all, count, min] = [this.sorted(from), this.#amount(), rng.between(-6, 3)]
    const names = Array.from({ length: 4 }, () => `m${rng.between(0, 5)}`)
    const named = [...new Set(names)].flatMap(name => all.filter(([member]) => member === name))
    const inRange = all.filter(([, score]) => score > min && score <= 2)
    const isThere = ([member]: Pair): boolean => this.zsets[to].has(member)
    const [command, selected] = rng.pick<[string, Pair[]]>([
      ['ZMOVE # MIN', all.slice(0, 1)],
      [`ZMOVE # MAX COUNT ${count}`, [...all].reverse().slice(0, count)],
      [`ZMOVE # BYSCORE (${min} 2`, inRange],
      [`ZMOVE # BYSCORE (${min} 2 COUNT ${count}`, inRange.slice(0, count)],
      [`ZMOVEMEMBER # MEMBERS 4 ${names.join(' ')}`, named],
      [`ZMOVEMEMBER # NX MEMBERS 4 ${names.join(' ')}`, named.filter(pair => !isThere(pair))],
      [`ZMOVEMEMBER # MEMBERS 4 ${names.join(' ')} XX`, named.filter(isThere)],
    ])
    const moved = from === to ? [] : selected
    for (const [member, score] of moved) {
      this.zsets[from].delete(member)
      this.zsets[to].set(member, score)
    }
    return [command.replace('#', `${from} ${to}`), moved.flat().join(' ') || 'nil']
  }
}

for (const packedMaxBytes of [undefined, 0]) {
  t.test(
    `random moves match the model, on replicas and after a restart; packed-max-bytes ${packedMaxBytes}`,
    SLOW,
    async t => {
      const values = packedMaxBytes === undefined ? {} : { packedMaxBytes }
      const [primary, replica] = [await startNode(t, values), await startNode(t, values)]
      await replica.follow(primary)
      const redis = REDIS7.skip
        ? undefined
        : await startRedis(t, REDIS7, ['--replicaof', '127.0.0.1', `${primary.port}`])
      await until('Redis follows', async () => !redis || (await info(redis.client)).master_link_status === 'up')
      const model = new Model(seeded())
      t.comment(`SEED=${model.rng.seed}`)
      for (let i = 0; i < 300; i++) {
        if (i % 40 === 39 && i < 250) await unloadEverything(primary.server)
        const step = model.rng.pick(['push', 'lmovem', 'lmovem', 'lmovem', 'zadd', 'zmove', 'zmove', 'zmove'] as const)
        const [command, expected] = model[step]()
        const reply = words(await primary.client.text(...command.split(' ')))
        if (reply !== expected) return t.equal(reply, expected, command)
      }
      await primary.say('SET k old', 'MOVE k 1', 'RPUSH k new', 'EXPIRE k 9000', 'MOVE k 1 REPLACE', 'INCREX n EX 9000')
      const contents = (node: Node): Promise<string> =>
        node.say('LRANGE a 0 -1', 'LRANGE b 0 -1', 'ZRANGE y 0 -1 WITHSCORES', 'ZRANGE z 0 -1 WITHSCORES')
      t.equal(
        await contents(primary),
        [model.lists.a, model.lists.b, model.sorted('y'), model.sorted('z')].flat(2).join(' '),
      )
      const digest = await primary.say('DEBUG DIGEST')
      await caughtUp(primary.client, replica.client)
      t.equal(await replica.say('DEBUG DIGEST'), digest)
      if (redis !== undefined) {
        await until('Redis has caught up', async () => words(await redis.client.text('GET', 'n')) === '1')
        t.same(await differences(primary, redis), [], 'Redis 7.0 has run every effect')
      }
      await primary.server.close({ save: false })
      t.equal(await (await startNode(t, values, primary.dir)).say('DEBUG DIGEST'), digest)
    },
  )
}

t.test('wrong arguments and types are refused, and nothing moves', async t => {
  const { say } = await startNode(t)
  await say('RPUSH l a b', 'ZADD z 1 a', 'SET s x')
  const digest = await say('DEBUG DIGEST')
  const cases: [expected: string, ...commands: string[]][] = [
    [SYNTAX, 'LMOVEM l m UP LEFT', 'LMOVEM l m LEFT LEFT COUNT 2', 'LMOVEM l m LEFT LEFT COUNT 2 OBO more'],
    [SYNTAX, 'LMOVEM l m LEFT LEFT ALL 2 OBO', 'LMOVEM l m LEFT LEFT COUNT 2 ANY', 'BLMOVEM l m LEFT LEFT 0 OBO'],
    [SYNTAX, 'ZMOVE z y MID', 'ZMOVE z y MIN LIMIT 1', 'BZMOVE z y BYSCORE 0', 'MOVE s 1 KEEP', 'MOVE s 1 REPLACE 1'],
    [SYNTAX, 'ZMOVEMEMBER z y NX XX a', 'ZMOVEMEMBER z y MEMBERS 1 a b', 'ZMOVEMEMBER z y NX MEMBERS 1 a NX'],
    [SYNTAX, 'INCREX n NX XX'],
    [NO_COUNT, 'LMOVEM l m LEFT LEFT COUNT 0 OBO', 'BLMOVEM l m LEFT LEFT 0 EXACTLY x BULK', 'ZMOVE z y MAX COUNT -1'],
    [NO_COUNT, 'BZMOVE none y MIN 0 COUNT 0', 'ZMOVE z y BYSCORE 0 1 COUNT 1.5'],
    [arity('zmove'), 'ZMOVE z y BYSCORE 1', 'ZMOVE z y MIN COUNT'],
    [arity('bzmove'), 'BZMOVE z y MIN 0 COUNT'],
    ['-ERR min or max is not a float', 'ZMOVE z y BYSCORE a 1'],
    ['-ERR timeout is negative', 'BLMOVEM l m LEFT LEFT -1', 'BZMOVE z y MIN -1'],
    ['-ERR Number of members must be a positive integer', 'ZMOVEMEMBER z y MEMBERS 0 a'],
    ['-ERR The `num-members` parameter must match the number of arguments', 'ZMOVEMEMBER z y MEMBERS 2 a'],
    ['-ERR XX and NX options at the same time are not compatible', 'ZMOVEMEMBER z y XX MEMBERS 1 a NX'],
    ['-ERR source and destination objects are the same', 'MOVE s 0 REPLACE'],
    [WRONG_TYPE, 'LMOVEM s l LEFT LEFT', 'BLMOVEM l s LEFT LEFT 0', 'ZMOVE z s MIN', 'BZMOVE s s MIN 0'],
    [
      'nil',
      'LMOVEM l s LEFT LEFT EXACTLY 3 BULK',
      'ZMOVE none s MIN',
      'BZMOVE none none MIN 0',
      'ZMOVE z y BYSCORE 2 0',
    ],
    ['nil', 'BLMOVEM l m LEFT LEFT 0.01 EXACTLY 9223372036854775807 OBO', 'BZMOVE none y MAX 0.01'],
    ['0', 'MOVE none 1 REPLACE'],
    ['0 0', 'INCREX n XX'],
  ]
  for (const [expected, ...commands] of cases) for (const line of commands) t.equal(await say(line), expected, line)
  t.equal(await say('DEBUG DIGEST'), digest)
})

t.test('replies have the same shape for one element, and nobody waits in a transaction or script', async t => {
  const { client, say } = await startNode(t)
  const lines = ['RPUSH l a', 'ZADD z 1.5 a', 'LMOVEM l m LEFT LEFT', 'BZMOVE z y MIN 0', 'ZMOVE z y MIN', 'FLUSHALL']
  const replies = async (): Promise<string> => (await client.lines(lines)).slice(2, 5).join('').replaceAll('\r\n', ' ')
  t.equal(await replies(), '*1 $1 a *1 *2 $1 a $3 1.5 *-1 ')
  t.equal(await say('MULTI', 'BLMOVEM l m LEFT LEFT 0', 'BZMOVE z y MIN 0', 'EXEC'), 'OK QUEUED QUEUED nil nil')
  t.equal(
    await say(`EVAL "return {redis.call('BLMOVEM','l','m','LEFT','LEFT',0), redis.call('BZMOVE','z','y','MIN',0)}" 0`),
    'nil nil',
  )
  t.equal(
    await say(`EVAL "redis.setresp(3) return tostring(redis.call('INCREX','f','BYFLOAT','0.5')[1].double)" 0`),
    '0.5',
  )
  t.equal(await say('INCREX n NX', 'INCREX n NX', 'INCREX n XX BYINT 2'), '1 1 1 0 3 2')
  await client.text('HELLO', 3)
  t.equal(await replies(), '*1 $1 a *1 *2 $1 a ,1.5 _ ')
})

t.test('a list that is reversed in place keeps its expiry, and a replaced key loses its own', SLOW, async t => {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  await replica.follow(primary)
  await primary.say('RPUSH l a b c', 'EXPIREAT l 4000000000', 'LMOVEM l l LEFT LEFT COUNT 9 OBO')
  await primary.say('SET k old EX 1000', 'MOVE k 1', 'SADD k new')
  t.equal(await primary.say('MOVE k 1', 'MOVE k 1 replace'), '0 1')
  await caughtUp(primary.client, replica.client)
  for (const { say } of [primary, replica]) {
    t.equal(await say('LRANGE l 0 -1', 'EXPIRETIME l', 'EXISTS k'), 'c b a 4000000000 0')
    t.equal(await say('SELECT 1', 'SMEMBERS k', 'TTL k'), 'OK new -1')
  }
})

t.test('blocked clients are served in order, but one that needs more holds up nobody', async t => {
  const node = await startNode(t)
  const blocked = async (): Promise<number> => Number(/blocked_clients:(\d+)/.exec(await node.say('INFO clients'))![1])
  const block = async (line: string): Promise<{ reply: Promise<string> }> => {
    const before = await blocked()
    const reply = (await node.connect()).text(...line.split(' ')).then(words)
    await until('it waits', async () => (await blocked()) > before)
    return { reply }
  }
  const three = await block('BLMOVEM l m LEFT RIGHT 0 EXACTLY 3 BULK')
  const [some, one] = [await block('BLMOVEM l m LEFT RIGHT 0 COUNT 5 BULK'), await block('BLPOP l 0')]
  await node.say('RPUSH l a b', 'RPUSH l c', 'RPUSH l d e')
  t.same([await some.reply, await one.reply, await blocked()], ['a b', 'l c', 1])
  await node.say('LINSERT l AFTER d x')
  t.same([await three.reply, await node.say('LRANGE m 0 -1', 'EXISTS l')], ['d x e', 'a b d x e 0'])

  const [wrong, first, chained] = [
    await block('BZMOVE z m MIN 0'),
    await block('BZMOVE z y MAX 0 COUNT 2'),
    await block('BZMOVE y x MIN 0'),
  ]
  await node.say('SET z other', 'DEL z', 'ZADD z 1 a 2 b 3 c')
  t.same([await wrong.reply, await first.reply, await chained.reply], [WRONG_TYPE, 'c 3 b 2', 'b 2'])

  await node.say('ACL SETUSER default resetkeys ~l ~m ~y')
  const denied = [await block('BLMOVEM l m LEFT LEFT 0'), await block('BZMOVE l y MIN 0')]
  await node.say('ACL SETUSER default resetkeys ~l', 'ZADD l 1 a', 'DEL l', 'RPUSH l a')
  for (const { reply } of denied) t.match(await reply, /^-NOPERM/)
  t.equal(await node.say('LLEN l'), '1')
})

t.test('events, WATCH and tracking follow what changed', async t => {
  const node = await startNode(t)
  const [listener, watcher] = [await node.connect(), await node.connect()]
  await node.say('RPUSH l a b c', 'ZADD z 1 a 2 b 3 c 4 d', 'ZADD y 1 a', 'SET k 1', 'COPY k k DB 1')
  await node.say('CONFIG SET notify-keyspace-events EA')
  await listener.text('PSUBSCRIBE', '*')
  await watcher.lines(['HELLO 3', 'CLIENT TRACKING ON', 'WATCH y', 'LLEN m'])
  await node.say('ZMOVE z y MIN')
  t.equal(words((await watcher.lines(['MULTI', 'PING', 'EXEC']))[2]), 'PONG', 'the destination had that member')
  await node.say('LMOVEM l l LEFT LEFT COUNT 2 OBO', 'LMOVEM l m RIGHT RIGHT COUNT 3 BULK', 'ZMOVE z y MAX')
  await node.say('ZMOVE z y BYSCORE 2 2', 'ZMOVEMEMBER z y MEMBERS 1 c', 'MOVE k 1 REPLACE')
  t.equal(words(await watcher.reply()), 'invalidate m')
  const expected = `0 zpopmin z,0 lpush l,0 lpop l,0 rpush m,0 rpop l,0 del l,0 zpopmax z,0 zadd y,0 zrem z,0 zadd y,\
0 zrem z,0 del z,0 zadd y,0 move_from k,1 move_to k`.split(',')
  const events: string[] = []
  while (events.length < expected.length) events.push(words(await listener.reply()).replace(/.*@(\d)__:/, '$1 '))
  t.same(events, expected)
})

// What a move carries and what it hides, between two servers in this process with a controlled clock.
// Their link uses TLS and a user that may run nothing but SLOTMOVE.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import '../../support/slow-setup.js'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { FAIR_REST, fairCommands, restOf } from '../../compatibility/formats/fair-workload.js'
import { tenantCommands } from '../../compatibility/formats/tenant-workload.js'
import { Workload } from '../../fault/simulation/workload.js'
import { inSteps } from '../../server/copy/between-steps.js'
import { startInProcess } from '../../support/in-process.js'
import { SEED, Seeded } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { NodeClient } from '../client.js'
import { needsEtcd, runCli, startEtcd, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { keepEvidence, slotState } from './evidence.js'
import type { SlotState } from './evidence.js'

const ROUNDS = Number(process.env.RESHARD_ROUNDS ?? 1)
const SLOT = hashSlot('{b}')
const KEY = /^((stream|string|hash|list|set|zset)\d|dead|marks|registry|hll2?|lex|(long)+)$/

let nowMs = Date.now()
let elapsedUs = 0
const clock = { nowMs: () => nowMs, nowUs: () => nowMs * 1000, monotonicUs: () => elapsedUs }

async function startNode(etcd: string, certificates: string) {
  const values = {
    clusterEnabled: true,
    clusterEtcd: etcd,
    clusterNodeTimeout: 60_000,
    replTimeout: 600,
    port: await reservePort(),
    tlsPort: await reservePort(),
    tlsCertFile: `${certificates}/server.crt`,
    tlsKeyFile: `${certificates}/server.key`,
    tlsCaCertFile: `${certificates}/ca.crt`,
    tlsReplication: true,
    masteruser: 'link',
    masterauth: 'secret',
  }
  const dir = tempDir(t)
  const running = await startInProcess(t, dir, values, undefined, { clock })
  const client = new NodeClient(running.port)
  t.teardown(() => client.close())
  running.server.timers.manual = true
  const run = async (...lines: string[]) => (await Promise.all(lines.map(one => client.call(...one.split(' '))))).at(-1)
  await run('ACL SETUSER link on >secret +slotmove')
  const db = () => running.server.keyspace.database(0)
  return { ...running, dir, address: `127.0.0.1:${running.port}`, raw: await running.connect(), client, run, db }
}

type Node = Awaited<ReturnType<typeof startNode>>

const contentsOf = (node: Node) => slotState(node, SLOT).digests

t.test('slot moves', { skip: needsEtcd.skip || NEEDS_OPENSSL.skip }, async t => {
  const { urls } = await startEtcd(t)
  const certificates = tempDir(t)
  makeCertificates(certificates)
  let [source, target] = [await startNode(urls, certificates), await startNode(urls, certificates)]
  const cli = (name: string, ...args: string[]) => runCli([name, '--timeout', '600', '--etcd', urls, ...args])
  t.match(await cli('create', '--replicas', '0', source.address, target.address), { status: 0 })

  let round: { seed: number; commands: unknown[] } | undefined
  function compared(expected: SlotState, found: SlotState) {
    const evidence = keepEvidence([expected, found], { source, target }, { nowMs, round })
    if (evidence !== undefined) t.comment(`The keys that differ, the logs and the data are in ${evidence}`)
    return [expected.digests, found.digests]
  }

  /** Runs `during` after the copy and before the hold. Resolves with both sides' keys at the switch. */
  async function move(during: () => Promise<unknown> = async () => undefined) {
    const moves = target.server.slotMoves!
    const { store } = source.server.clusterNode!
    const [{ sync }, { commit }] = [moves, store]
    const seen = { attempts: 0, sent: {}, received: {} }
    let ran: Promise<unknown> | undefined
    const links = new Set<number>()
    moves.sync = async client => {
      seen.attempts = links.add(client).size
      await (ran ??= sleep(0).then(during)).catch(() => undefined)
      return sync.call(moves, client)
    }
    store.commit = (basis, change) => {
      if ('slots' in change.write)
        [seen.sent, seen.received] = compared(slotState(source, SLOT), slotState(target, SLOT))
      return commit.call(store, basis, change)
    }
    const { status, err } = await cli('rebalance', '--slots', String(SLOT), '--to', target.address)
    ;[moves.sync, store.commit] = [sync, commit]
    if (status !== 0) throw new Error(err)
    await until('the target has the new map', () => moves.refresh().then(() => true))
    ;[source, target] = [target, source]
    await ran
    return seen
  }

  // The random workload changes these limits.
  const reset = ['FLUSHALL', 'CONFIG SET stream-idmp-maxsize 100 stream-idmp-duration 100']
  t.beforeEach(() => Promise.all([source.run(...reset), target.run(...reset)]))

  await t.test('random data and random writes during the copy arrive exactly, and survive a replay', async t => {
    for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
      const workload = new Workload(new Seeded(seed), { nowMs: () => nowMs, port: () => source.port })
      round = { seed, commands: [] }
      const send = async (commands: (readonly string[])[]): Promise<void> => {
        for (const command of commands.filter(([name]) => !/^(FLUSH|MULTI|EXEC|DISCARD|DEBUG|MIGRATE)/.test(name))) {
          const tagged = command.map(word => (KEY.test(word) ? `{b}${word}` : word))
          // Nothing blocks inside a transaction.
          const replies = await Promise.all([['MULTI'], tagged, ['EXEC']].map(args => source.raw.text(...args)))
          round!.commands.push([...tagged, '=>', replies[2]].map(word => word.slice(0, 100)).join(' '))
          workload.observe(command, replies[2].slice('*1\r\n'.length))
        }
      }
      const work = async (): Promise<void> => {
        await send(workload.fill())
        for (let i = 0; i < 80; i++) await send(workload.next())
      }
      const passTime = (): void => {
        nowMs += 700
        for (const { server } of [source, target]) server.timers.runDue()
      }
      await work()
      const { sent, received, attempts } = await move(() => (round!.commands.push('(copied)'), work().then(passTime)))
      t.same({ received, attempts }, { received: sent, attempts: 1 }, `seed ${seed}`)
      t.same(contentsOf(target), {})
      source.server.activeExpire = false
      const before = slotState(source, SLOT)
      await source.run('DEBUG LOADAOF')
      const [expected, replayed] = compared(before, slotState(source, SLOT))
      t.same(replayed, expected, `replay of seed ${seed}`)
      source.server.activeExpire = true
      // An empty poll at a later time would change a consumer's seen time, which is not journaled.
      await source.run('FLUSHALL')
    }
    round = undefined
  })

  await t.test('a stream with chunks arrives whole, with those that it gains during the copy', async t => {
    const add = () => source.run(...Array.from({ length: 60 }, (_, i) => `XADD {b}pile * b ${`${i}-`.repeat(300)}`))
    await add()
    await source.run('XGROUP CREATE {b}pile g 0', 'XREADGROUP GROUP g c COUNT 9 STREAMS {b}pile >')
    t.ok(source.db().findEvenExpired('{b}pile')!.value.hasChunks)
    const { sent, received } = await move(add)
    t.same([received, await source.run('XLEN {b}pile')], [sent, 120])
  })

  await t.test('values of many pages, and every part of a stream', async t => {
    const fill = `for i = 1, 600 do
      local m = string.rep('m', 30) .. i
      redis.call('HSET', '{b}hash', m, i) redis.call('SADD', '{b}set', m) redis.call('RPUSH', '{b}list', m)
      redis.call('ZADD', '{b}zset', i / 7, m) redis.call('XADD', '{b}s', 'IDMP', i % 20, m, '*', 'f', m)
      if i % 3 == 0 then redis.call('HEXPIRE', '{b}hash', 1000 + i, 'FIELDS', 1, m) end
      if i <= 80 then
        redis.call('XGROUP', 'CREATE', '{b}s', i, 0)
        redis.call('XREADGROUP', 'GROUP', i, m, 'COUNT', 3, 'STREAMS', '{b}s', '>')
      end
    end`
    await source.client.call('EVAL', fill, 1, '{b}')
    await source.run(
      'SETRANGE {b}long 1500000 end',
      'ZADD {b}zset -inf low inf high -0 zero',
      'PEXPIREAT {b}list 9223372036854775807',
      'XREADGROUP GROUP 1 all STREAMS {b}s >',
      `XNACK {b}s 1 FAIL IDS 2 ${nowMs}-9 ${nowMs}-5`,
      `XDEL {b}s ${nowMs}-7`,
      `XDELEX {b}s DELREF IDS 1 ${nowMs}-1`,
      'XGROUP CREATE {b}empty g 5 MKSTREAM',
    )
    // RESTORE keeps a long string in one record, and the target stores it in chunks.
    await source.run('SETRANGE {b}restored 300000 end')
    const dump = await source.raw.command('DUMP', '{b}restored')
    await source.client.call('RESTORE', '{b}restored', 0, dump.subarray(dump.indexOf('\n') + 1, -2), 'REPLACE')
    const { sent, received } = await move(() => source.client.call('XADD', '{b}s', '*', 'f', Buffer.alloc(3 << 20)))
    t.equal(Object.keys(sent).length, 8)
    t.same(received, sent)
    t.equal(await source.run(`XADD {b}s IDMP 1 ${'m'.repeat(30)}1 * f v`), `${nowMs}-0`)
  })

  await t.test('policies go on where they were', async t => {
    await source.run(
      ...['1 k a', '2 k b', '3 k b'].map(entry => `XADD {b}s ${entry}`),
      'XGROUP CREATE {b}s g 0',
      'XCFGSET {b}s GROUP g MAXDELIVER 5 DEADLETTER {b}dead ORDERBY k',
      'XSCHEDULE {b}s IDMP p 1 IN 5000 k later',
      ...['s', 'packed'].map(key => `XSCHEDULE {b}${key} NAME a EVERY 9000000 k again`),
      'XREADGROUP GROUP g c STREAMS {b}s >',
      'XNACK {b}s g FATAL IDS 1 1',
      'XNACK {b}s g FAIL IDS 1 2 DELAY 5000',
      'XREDRIVE {b}s g',
      'XGROUP CREATE {b}s h 0',
      'XREADGROUP GROUP h c COUNT 1 STREAMS {b}s >',
      'XCANCEL {b}s h IDS 2 1 3',
    )
    const { sent, received } = await move()
    t.same(received, sent)
    t.equal(String(await source.run('XSTATUS {b}s h IDS 3 1 2 3')), 'cancelled,waiting,cancelled')
    t.equal(await source.run('XSCHEDULE {b}s IDMP p 1 IN 0 k again'), `${nowMs + 5000}-1`)
    for (const key of ['s', 'packed']) t.equal(await source.run(`XUNSCHEDULE {b}${key} NAME a`), 1)
    const read = async () => String(await source.run('XREADGROUP GROUP g c STREAMS {b}s >'))
    t.equal(await read(), '{b}s,1-0,k,a')
    nowMs += 5000
    elapsedUs += 5_000_000
    source.server.timers.runDue()
    t.equal(await read(), `{b}s,2-0,k,b,${nowMs}-0,k,later`)
  })

  await t.test('so does an indexed group', async t => {
    await source.run(...fairCommands('{b}s'), 'XCFGSET {b}s GROUP g PAUSE NONE')
    const { sent, received } = await move()
    t.same(received, sent)
    t.same(restOf(await source.run('XREADGROUP GROUP g c STREAMS {b}s >')), FAIR_REST)
  })

  await t.test('and a tenant with limits of its own', async t => {
    await source.run(...tenantCommands('{b}s'))
    const before = await source.run('XTENANT GET {b}s g a')
    const { sent, received } = await move()
    t.same(received, sent)
    t.same(await source.run('XTENANT GET {b}s g a'), before)
    await t.rejects(source.run('XADD {b}s * k c'), /^BACKLOG/)
    t.same(String(await source.run('XREADGROUP GROUP g c STREAMS {b}s >')).match(/k,\w/g), ['k,c', 'k,c'])
  })

  await t.test('a partial copy is hidden, and left alone by expiry, timers and eviction', async t => {
    const own = target.server.cluster!.router.owns(hashSlot('a')) ? '{a}' : '{c}'
    await source.run(
      ...Array.from({ length: 500 }, (_, i) => `SET {b}${i} v PX 100`),
      'HSETEX {b}h PX 100 FIELDS 1 f v',
      'XADD {b}s 1 f v',
      'XSCHEDULE {b}s IN 100 f v',
    )
    await target.run(`SET ${own} v`, `SET ${own}s v PX 200`, `HSETEX ${own}h PX 200 FIELDS 1 f v`)
    const listener = await target.connect()
    await listener.lines(['CONFIG SET notify-keyspace-events KAn', 'PSUBSCRIBE *{b}*'])
    await move(async () => {
      const copy = contentsOf(target)
      nowMs += 300
      target.server.timers.runDue()
      await until('its own keys have expired', () => target.db().size === 503)
      const views = await Promise.all(
        ['DBSIZE', 'KEYS *', 'SCAN 0 COUNT 9999', 'RANDOMKEY'].map(one => target.run(one)),
      )
      t.same(views, [1, [own], ['0', [own]], own])
      await target.run('CONFIG SET maxmemory 1 maxmemory-policy allkeys-lru', 'PING', 'CONFIG SET maxmemory 0')
      t.same(contentsOf(target), copy)
      t.match(await listener.text('PING'), /pong/, 'no notification came first')
      await t.rejects(target.run('SLOTMOVE DATA x'), /no slot move is in progress on this connection/)
      const revision = target.server.clusterNode!.topology.revisionOf('reshard')
      await t.rejects(target.run(`SLOTMOVE BEGIN 1 ${revision}`), /not the target/)
    })
    nowMs += 300
    source.server.timers.runDue()
    t.equal(await source.run('XLEN {b}s'), 2)
    t.same(await source.run('KEYS {b}*'), ['{b}s'])
  })

  await t.test('a COPY that ends during the move arrives, and one that outlasts it is redirected', async t => {
    const fill = `for i = 1, 9000 do redis.call('XADD', KEYS[1], i .. '-0', 'f', i) end`
    await source.client.call('EVAL', fill, 1, '{b}s')
    await source.run('XGROUP CREATE {b}s g 0', 'XREADGROUP GROUP g ann COUNT 50 STREAMS {b}s >')
    const { sent, received } = await move(() => source.run('COPY {b}s {b}c'))
    t.same(received, sent)
    t.same([await source.run('XLEN {b}c'), await target.run('DBSIZE')], [9000, 0])

    const copier = new NodeClient(source.port)
    t.teardown(() => copier.close())
    const client = { call: (name: string, args: string[]) => copier.call(name, ...args) }
    t.match(await inSteps({ client } as never, 'COPY {b}s {b}d', steps => steps === 1 && move()), /^MOVED/)
    t.same([await source.run('EXISTS {b}d'), await source.run('XLEN {b}s')], [0, 9000])
    t.same([target.server.keyspace.copies.all.size, await target.run('DBSIZE')], [0, 0])
  })

  await t.test('a wrong password shows in the status until it is corrected', async t => {
    await source.run('SET {b}k v', 'CONFIG SET masterauth wrong')
    const moving = move()
    await until('the link is refused', async () => String(await source.run('SLOTMOVE STATUS')).includes('WRONGPASS'))
    await source.run('CONFIG SET masterauth secret')
    await moving
    t.equal(await source.run('GET {b}k'), 'v')
  })

  await t.test('a writer that outpaces the link cannot keep a move from ending', async t => {
    const moves = target.server.slotMoves!
    const { data } = moves
    let writes = 0
    const write = () => source.client.call('SET', '{b}k', Buffer.alloc(400_000, ++writes)).catch(String)
    const isHeld = () => source.server.cluster!.router.isHeld(SLOT)
    moves.data = async (client, chunk) => {
      if (!isHeld()) {
        elapsedUs += 1e6
        // A hold that begins meanwhile keeps the write waiting.
        await Promise.race([write(), sleep(200)])
      }
      return data.call(moves, client, chunk)
    }
    const { sent, received } = await move(() => Promise.all([write(), write(), write()]))
    moves.data = data
    t.same(received, sent)
  })

  await t.test('a flush or a reload of either side starts the move over', async t => {
    for (const command of process.env.LONG ? ['FLUSHALL', 'DEBUG RELOAD'] : ['FLUSHALL']) {
      for (const atSource of [false, true]) {
        await source.run('SET {b}k v')
        const { attempts } = await move(() => (atSource ? source : target).run(command))
        t.ok(attempts > 1)
        t.equal(await source.run('GET {b}k'), atSource && command === 'FLUSHALL' ? null : 'v')
      }
    }
  })
})

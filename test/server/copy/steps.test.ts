// COPY of a stream in steps: how it ends, who waits for it, and what an unfinished copy leaves behind.

import { randomBytes } from 'node:crypto'
import { cpSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import t from 'tap'
import type { Test } from 'tap'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { CopyJob } from '../../../src/commands/keys/copy-job.js'
import { Hold } from '../../../src/keyspace/running-copies.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'
import { QUIET, TimerFixture } from '../delivery/timer-fixture.js'
import { search } from '../erasure/search.js'
import { caughtUp, startNode } from '../replication/harness.js'
import { freeAll, holdOf, inSteps, stateOf } from './between-steps.js'

async function filled(t: Test, count = 60): Promise<{ f: TimerFixture; other: (lines: string) => Promise<unknown> }> {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0, streamStepEntries: 10 })
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  if (count > 0) await f.repeat(count, 'XADD s #-0 f #')
  const client = f.connect()
  const call = ([name, ...args]: string[]): Promise<unknown> => client.call(name, args)
  return { f, other: async lines => (await Promise.all(lines.split('; ').map(one => call(one.split(' '))))).at(-1) }
}

async function leftOver(dir: string): Promise<unknown[]> {
  const { store } = await checkDirectory(dir, QUIET)
  return [...store.findings, ...store.waste]
}

t.test('the result is that of a COPY at the last step', async t => {
  const { f, other } = await filled(t)
  await f.run('COPY s spare')
  for (const [change, reply, length] of [
    ['DEL s', 0, 0],
    ['RENAME s away', 0, 0],
    ['XADD c 1 f v', 0, 1],
    ['DEL s; XADD s 1 f v; XADD s 2 f v', 1, 2],
    ['RENAME s away; XDEL away 1; RENAME away s', 1, 59],
    ['XTRIM s MAXLEN 0; XSETID s 1; XADD s 2 f v', 1, 1],
    ['DEBUG RELOAD', 1, 60],
    ['FLUSHALL', 0, 0],
  ] as const) {
    await f.run('DEL c; COPY spare s REPLACE')
    let isDone = false
    const got = await inSteps(f, 'COPY s c', steps => steps === 2 && !isDone && ((isDone = true), other(change)))
    t.same([got, await f.run('XLEN c')], [reply, length], change)
  }
  freeAll(f)
  await f.close(true)
  t.same(await leftOver(f.dir), [])
})

t.test('a producer does not wait, and a consumer waits only for the copy of its long PEL', async t => {
  const { f, other } = await filled(t, 100)
  let last = 100
  const holds = new Set<Hold>()
  const produce = (): unknown => holds.add(holdOf(f)) && other(`XADD s ${++last} f v; XDEL s ${last - 90}`)
  t.equal(await inSteps(f, 'COPY s c', produce), 1)
  t.same([await stateOf(f, 'c'), [...holds]], [await stateOf(f, 's'), [Hold.None]])

  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const bystander = f.connect()
  let held: Promise<unknown> | undefined
  const consume = async (): Promise<unknown> => {
    if (holdOf(f) === Hold.None) return other(`XACK s g ${last--}`)
    held ??= other(`XACK s g ${last}`).then(() => other('EXISTS d'))
    return Promise.all([bystander.xlen('s'), bystander.set('k', 'v')])
  }
  t.equal(await inSteps(f, 'COPY s d', consume), 1)
  t.equal(await held, 1)
  t.same(await f.run(`XACK d g ${last} ${last + 1}`), 1)
})

t.test('all writes wait in the end if a script keeps changing the source without naming it', async t => {
  const { f, other } = await filled(t)
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  const client = f.connect()
  let held: Promise<unknown> | undefined
  const reply = await inSteps(f, 'COPY s c', () => {
    if (holdOf(f) !== Hold.All) return client.eval("redis.call('XCLAIM', 's', 'g', 'bob', 0, 1)", 0)
    held ??= other('SET k v; EXISTS c')
  })
  t.same([reply, await held, await stateOf(f, 'c')], [1, 1, await stateOf(f, 's')])
})

t.test('a copy that is made in memory is refused if it does not fit', async t => {
  const f = await TimerFixture.start(t)
  const value = 'v'.repeat(50_000)
  await f.repeat(50, `XADD stream * f ${value}; RPUSH list ${value}; APPEND string ${value}`)
  const { freemem } = os
  const setFreemem = (value: () => number): void => void ((os.freemem = value), syncBuiltinESMExports())
  t.teardown(() => setFreemem(freemem))
  setFreemem(() => 65 << 20)
  for (const line of ['COPY list c', 'COPY string c', "EVAL return(redis.call('COPY','stream','c')) 0"])
    await t.rejects(f.run(line), /OOM/, line)
  t.same([await f.run('EXISTS c'), await f.run('COPY stream c')], [0, 1])
})

t.test('two copies into each other end under steady consumers', async t => {
  const { f, other } = await filled(t, 200)
  await f.run('XREADGROUP GROUP g ann STREAMS s >; COPY s r')
  let isRunning = true
  const consumers = ['s', 'r'].map(async key => {
    for (const client = f.connect(); isRunning;) await client.xclaim(key, 'g', 'bob', 0, '1')
  })
  t.same(await Promise.all([f.run('COPY s r REPLACE'), other('COPY r s REPLACE')]), [1, 1])
  isRunning = false
  await Promise.all(consumers)
})

t.test('a small copy takes one step, and each counts one lookup', async t => {
  const { f } = await filled(t)
  await f.run('CONFIG RESETSTAT; COPY s long; CONFIG SET stream-step-entries 0')
  t.equal(await inSteps(f, 'COPY s c', () => t.fail('it pauses')), 1)
  t.match(await f.client.info('stats'), /keyspace_hits:2\r/)
})

t.test('the timers of a copy wait for its key', async t => {
  const { f } = await filled(t)
  await f.run('XCFGSET s GROUP g ACKWAIT 100000 MAXDELIVER 1; XREADGROUP GROUP g ann COUNT 1 STREAMS s >')
  await f.repeat(9, 'XGROUP CREATE s later# 0')
  await inSteps(f, 'COPY s c', () => f.pass(200))
  f.pass(200_000)
  t.equal(await f.run('XLEN c:dead'), 1)
})

t.test('a crash or a lost connection leaves nothing of the copy', SLOW, async t => {
  const { f } = await filled(t)
  await f.run('XREADGROUP GROUP g ann STREAMS s >; XCFGSET s GROUP g FAIRBY f')
  await f.repeat(150, `XSCHEDULE s IN 9999999# f ${'v'.repeat(200)}`)
  const images: string[] = []
  await inSteps(f, 'COPY s c', async steps => {
    if (steps % 6 !== 3) return
    await f.server.durability.checkpoint()
    images.push(tempDir(t))
    cpSync(f.dir, images.at(-1)!, { recursive: true, filter: path => !/lock/i.test(path.slice(f.dir.length)) })
  })
  const client = f.connect()
  await inSteps(f, 'COPY s d', () => client.disconnect(), client)
  await until('the copy is given up', () => f.server.keyspace.copies.all.size === 0)
  freeAll(f)
  await f.close(true)
  t.same(await leftOver(f.dir), [])
  for (const dir of images) t.same((await checkDirectory(dir, QUIET)).store.findings, [])
  f.dir = images.at(-1)!
  await f.open()
  t.same(await f.run('KEYS *'), ['s'])
  freeAll(f)
  await f.close(true)
  t.same(await leftOver(f.dir), [])
})

t.test('a copy that the disk cannot take is refused, at its start or in a later step', SLOW, async t => {
  const f = await TimerFixture.start(t, { maxDiskBytes: 16 << 20, diskReserveBytes: 1 << 20, streamStepEntries: 4 })
  for (let i = 1; i <= 30; i++) await f.client.xadd('s', `${i}-0`, 'f', randomBytes(30_000))
  await f.run('SAVE')
  const other = f.connect()
  const fill = async (): Promise<void> => {
    for (let i = 0, refusals = 0; refusals < 3 && i < 500; i++) {
      await other.set(`filler${i}`, randomBytes(200_000)).catch(() => (refusals++, other.save()))
    }
  }
  const before = await f.run('DEBUG DIGEST-VALUE s')
  t.match(await inSteps(f, 'COPY s c', steps => steps === 2 && fill()), /^MISCONF/)
  t.match(await inSteps(f, 'COPY s c', () => t.fail('it has begun')), /^MISCONF/)
  t.same([await f.run('EXISTS c'), await f.run('DEBUG DIGEST-VALUE s')], [0, before])
  t.equal(await f.run('CONFIG SET max-disk-bytes 100mb; SAVE').then(() => f.run('COPY s c')), 1)
  t.same(await f.run('DEBUG DIGEST-VALUE c'), before)
  freeAll(f)
  await f.close(true)
  t.same(await leftOver(f.dir), [])
})

t.test('VACUUM erases a deleted entry from an unfinished copy', SLOW, async t => {
  const { f, other } = await filled(t, 0)
  const [erased, kept] = ['MK00000000000001', 'MK00000000000002']
  await f.run(`XADD s 1 f ${erased}; XADD s 2 f ${kept}`)
  await f.repeat(40, 'XADD s 3-# f v')
  const reply = await inSteps(f, 'COPY s c', async steps => {
    if (steps !== 2) return
    await other('SAVE; XDEL s 1; VACUUM')
    t.same([...search(f.dir).keys()], [kept])
  })
  t.same([reply, await stateOf(f, 'c')], [1, await stateOf(f, 's')])
})

t.test('the ACL checks of COPY and RENAME take steps, and see a group that changes meanwhile', async t => {
  const { f, other } = await filled(t, 0)
  await f.repeat(40, 'XGROUP CREATE s g# 0')
  await f.run('XCFGSET s MAXLEN 9; ACL SETUSER ann on nopass +@all ~s ~c')
  const client = f.connect()
  await client.auth('ann', 'any')
  for (const [command, group] of Object.entries({ COPY: 'g1', RENAME: 'g2' })) {
    await unloadEverything(f.server)
    const reply = await inSteps(
      f,
      `${command} s c`,
      steps => steps === 3 && other(`XCFGSET s GROUP ${group} MAXDELIVER 2`),
      client,
    )
    t.match(reply, /^NOPERM/)
    await f.run(`XGROUP DESTROY s ${group}`)
  }
  t.same([await client.copy('s', 'c'), await client.rename('s', 'c')], [1, 'OK'])
})

t.test('a replica builds the copy before it opens the record', SLOW, async t => {
  const values = { packedMaxBytes: 0, streamStepEntries: 10 }
  const [primary, replica] = [await startNode(t, values), await startNode(t, values)]
  const redis =
    findRedisServer() === undefined ? undefined : await startRedisServer(['--repl-diskless-sync-delay', '0'])
  t.teardown(() => redis?.stop())
  const { advance } = CopyJob.prototype
  t.teardown(() => void (CopyJob.prototype.advance = advance))
  // Only the steps outside a record may miss a page.
  const steps = { before: 0, inRecord: 0 }
  CopyJob.prototype.advance = function (ctx, source) {
    if (ctx.replaying) steps[ctx.keyspace.rows.misses.armed ? 'before' : 'inRecord']++
    return advance.call(this, ctx, source)
  }
  for (const port of [primary.port, ...(redis === undefined ? [] : [redis.port])]) {
    const client = await RespClient.connect(port)
    t.teardown(() => client.close())
    await replica.say(`REPLICAOF 127.0.0.1 ${port}`)
    await caughtUp(client, replica.client)
    await client.lines(Array.from({ length: 300 }, (_, i) => `XADD s ${i + 1} f ${'v'.repeat(300)}`))
    await client.lines(['COPY s c', 'SET k v', 'MULTI', 'XDEL s 7', 'COPY s d', 'COPY s e', 'XADD s 999 f v', 'EXEC'])
    await caughtUp(client, replica.client)
    t.equal(await replica.say('XLEN c', 'XLEN d', 'XLEN e', 'XLEN s', 'GET k'), '300 299 299 300 v')
    t.equal(replica.server.keyspace.copies.all.size, 0)
    t.ok(steps.before >= 90 && steps.inRecord <= 6, JSON.stringify(steps))
    steps.before = steps.inRecord = 0
  }
})

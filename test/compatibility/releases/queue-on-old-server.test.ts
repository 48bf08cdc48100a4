// The servers of earlier releases serve this checkout's JobQueue, queue library and mailboxes.

import { spawnSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import t from 'tap'
import type { Test } from 'tap'
import { Redis } from 'ioredis'
import { isBacklogError, JobQueue } from '../../../src/sdk/delivery/index.js'
import {
  CursorRebased,
  DAY_S,
  millraceMailbox,
  StreamDispatchLog,
  systemClock,
} from '../../../src/sdk/mailbox/index.js'
import type { MailboxListener } from '../../../src/sdk/mailbox/index.js'
import * as queueLibrary from '../../../src/sdk/queue/index.js'
import { serviceOf } from '../../client/mailbox/contract/service.js'
import { queueContract } from '../../client/queue/contract.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { RELEASES, unpack } from './history.js'

const { RedisBackend } = queueLibrary

const releaseOf = (version: string) => RELEASES.find(release => release.version === version)!

function needs(version: string) {
  const { status } = spawnSync('git', ['cat-file', '-e', releaseOf(version).commit], { cwd: ROOT })
  return { ...SLOW, skip: status !== 0 && `this clone lacks ${version}` }
}

function sourceOf(t: Test, version: string): string {
  const source = tempDir(t)
  unpack(releaseOf(version), source, ['src', 'lua', 'package.json', 'tsconfig.json'])
  symlinkSync(join(ROOT, 'native'), join(source, 'native'))
  return source
}

async function connectTo(t: Test, command?: string[]): Promise<Redis> {
  const server = await startServer({ dir: tempDir(t), args: ['--bind', '127.0.0.1'], ...(command && { command }) })
  t.teardown(() => server.kill9())
  const redis = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  t.teardown(() => redis.disconnect())
  return redis
}

/** Runs the release's source with this checkout's addon. */
function startRelease(t: Test, version: string): Promise<Redis> {
  return connectTo(t, [process.execPath, '--import', 'tsx', join(sourceOf(t, version), 'src/cli/main.ts')])
}

t.test('JobQueue works on a server of 1.3.0', needs('1.3.0'), async t => {
  const redis = await startRelease(t, '1.3.0')
  await redis.xgroup('CREATE', 'made', 'workers', 0, 'MKSTREAM')
  await t.rejects(redis.call('XCFGSET', 'made', 'QUEUE'), /syntax error/)

  const queue = new JobQueue('new', { redis, maxDeliver: 1, maxBacklog: 2, keepMs: 3_600_000 })
  const made = new JobQueue('made', { redis, orderBy: null })
  t.teardown(() => Promise.all([queue.close(), made.close()]))
  await t.rejects(made.add(1, { orderKey: 'k' }), /no effect/)
  await queue.addMany([
    { id: 'low', data: 1 },
    { id: 'high', data: 0, priority: 1 },
  ])
  t.equal(await queue.add(3).catch(isBacklogError), true)
  const dueAt = await queue.setSchedule('once', { inMs: 1 }, 2)
  const runs: unknown[] = []
  await queue.work(({ data }) => (runs.push(data), data || Promise.reject(new Error('zero'))), { concurrency: 1 })
  t.strictSame([await queue.result('low'), runs[0]], [1, 0])
  await t.rejects(queue.result('high'), { name: 'JobFailedError' })
  t.has((await queue.deadJobs().next()).value, { id: 'high', error: 'zero' })
  t.equal(await until(() => queue.result(`once@${dueAt.getTime()}`)), 2)
  t.equal(await queue.retry('high'), true)
  const expiring = new JobQueue('made', { redis, keepDeadMs: 1000 })
  t.teardown(() => expiring.close())
  const later = [made.counts(), made.remove('a'), made.add(1, { maxDeliver: 1 }), expiring.add(1)]
  await Promise.all(later.map(call => t.rejects(call, /needs a Millrace server later than 1.3.0/)))
  t.equal(await made.cancel((await made.add(1)).id), true)
  t.match(await redis.call('XCFGGET', 'new'), { 0: 'maxage', 1: 3_600_000, 4: 'maxbytes', 5: 256 << 20 })
})

async function queuesWithScripts(t: Test, redis: Redis): Promise<void> {
  const backends: queueLibrary.RedisBackend[] = []
  t.teardown(() => Promise.all(backends.map(backend => backend.dispose())))
  const opens = t.capture(RedisBackend.prototype, 'declareStorage', RedisBackend.prototype.declareStorage)
  await queueContract(t, { backend: () => backends[backends.push(new RedisBackend(redis)) - 1] })
  const refused = `errorstat_ERR:count=${2 * opens().length}\r`
  t.match(await redis.info('errorstats'), refused, 'only the opening of a storage asks for the two commands')
}

async function mailboxesWithoutNewCommands(t: Test, redis: Redis): Promise<void> {
  const s = serviceOf(
    millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S }),
    new StreamDispatchLog(redis, '', { batchAppends: true }),
  )
  await redis.config('RESETSTAT')
  const [stop, seen] = [new AbortController(), [] as unknown[]]
  t.teardown(() => stop.abort())
  const fenced = t.rejects((await s.own()).run(stop.signal), { name: 'Fenced' })
  const gateway = s.reader.gateway({ onRetry: error => seen.push(error) })
  t.teardown(() => gateway.close())
  const listener: MailboxListener = {
    onEvents: events => seen.push(...events.map(({ messageId }) => messageId)),
    onError: error =>
      error instanceof CursorRebased ? gateway.follow('u', error.newCursor, listener) : seen.push(error),
  }
  gateway.follow('u', await s.reader.begin('u', 0), listener)
  for (const ids of ['a', 'bc', 'd']) {
    await Promise.all([...ids].map(id => s.send(id)))
    await until(() => seen.includes(ids.at(-1)))
  }
  t.match(await redis.info('errorstats'), /errorstat_ERR:count=2\s/, 'MBDRAIN and MBFOLLOW are sent once')
  const running = (await s.own({ owner: 'next' })).run(stop.signal)
  await fenced
  await s.send('e')
  await until(() => seen.includes('e'))
  stop.abort()
  await running
  t.same(seen, [...'abcde'])
}

for (const version of ['1.3.0', '1.4.0']) {
  t.test(`the libraries work on a server of ${version}`, needs(version), async t => {
    const redis = await startRelease(t, version)
    await t.test('the queue library', t => queuesWithScripts(t, redis))
    await t.test('an owner and a gateway', t => mailboxesWithoutNewCommands(t, redis))
  })
}

t.test('the queue library of 1.4.0 shares a storage with this one', needs('1.4.0'), async t => {
  // A precompiled test has no loader for TypeScript.
  const src = join(sourceOf(t, '1.4.0'), 'src')
  await build({ entryPoints: [join(src, '**/*.ts')], outbase: src, outdir: src, target: 'node20' })
  const old: typeof queueLibrary = await import(join(src, 'sdk/queue/index.js'))
  const redis = await connectTo(t)
  for (const [name, options] of Object.entries({ routed: {}, filtered: { filter: () => true } })) {
    const sides = await Promise.all(
      [old, queueLibrary].map(async library => {
        const backend = new library.RedisBackend(redis)
        const storage = await library.MessageStorage.open(name, backend)
        t.teardown(() => storage.dispose().then(() => backend.dispose()))
        const queue = await storage.declareQueue('q', { leaseMs: 600_000 })
        await storage.distribute(options)
        return { storage, queue }
      }),
    )
    const [stop, ran, published] = [new AbortController(), [] as string[], [] as string[]]
    const handle = (delivery: queueLibrary.Delivery): void => {
      if (delivery.uid % 5 === 0 && delivery.deliveryCount === 1) throw new Error('the first delivery fails')
      ran.push(`${delivery.storageUid} ${delivery.text()}`)
    }
    const loops = sides.map(({ queue }) => queue.work(handle, { signal: stop.signal, concurrency: 4, backoffMs: 1 }))
    await Promise.all(
      sides.map(async ({ storage }, side) => {
        for (let i = 0; i < 200; i++) published.push(`${(await storage.publish(`${side}:${i}`)).uid} ${side}:${i}`)
      }),
    )
    await until(async () => (await sides[0].queue.counts()).confirmed === 400)
    stop.abort()
    await Promise.all(loops)
    t.same(ran.sort(), published.sort(), name)
    t.same(await sides[1].queue.counts(), { total: 400, idle: 0, consuming: 0, confirmed: 400, dropped: 0 })
  }
})

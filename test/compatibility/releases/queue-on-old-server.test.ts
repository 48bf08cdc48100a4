// The server of 1.3.0 serves this checkout's JobQueue, queue library and mailboxes.

import { spawnSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { Redis } from 'ioredis'
import { isBacklogError, JobQueue } from '../../../src/sdk/delivery/index.js'
import { DAY_S, millraceMailbox, StreamDispatchLog, systemClock } from '../../../src/sdk/mailbox/index.js'
import { MessageStorage, RedisBackend } from '../../../src/sdk/queue/index.js'
import { serviceOf } from '../../client/mailbox/contract/service.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { RELEASES, unpack } from './history.js'

const RELEASE = RELEASES.find(({ version }) => version === '1.3.0')!
const skip =
  spawnSync('git', ['cat-file', '-e', RELEASE.commit], { cwd: ROOT }).status !== 0 && 'this clone lacks 1.3.0'

/** Runs the release's source with this checkout's addon. */
async function startRelease(t: Test, dir: string): Promise<Redis> {
  const source = tempDir(t)
  unpack(RELEASE, source, ['src', 'lua', 'package.json', 'tsconfig.json'])
  symlinkSync(join(ROOT, 'native'), join(source, 'native'))
  const command = [process.execPath, '--import', 'tsx', join(source, 'src/cli/main.ts')]
  const server = await startServer({ dir, command, args: ['--bind', '127.0.0.1'] })
  t.teardown(() => server.kill9())
  const redis = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  t.teardown(() => redis.disconnect())
  return redis
}

t.test('JobQueue works on a server of 1.3.0', { ...SLOW, skip }, async t => {
  const redis = await startRelease(t, tempDir(t))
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

t.test('the queue library uses its scripts on a server without its commands', { ...SLOW, skip }, async t => {
  const redis = await startRelease(t, tempDir(t))
  const backend = new RedisBackend(redis)
  const storage = await MessageStorage.open('s', backend)
  t.teardown(() => storage.dispose().then(() => backend.dispose()))
  const queue = await storage.declareQueue('q')
  await storage.distribute()
  await redis.config('RESETSTAT')
  await storage.publishMany(['a', 'b'])
  const stop = new AbortController()
  const ran: string[] = []
  await queue.work(delivery => ran.push(delivery.text()) === 2 && stop.abort(), { signal: stop.signal })
  t.same([ran, (await queue.counts()).confirmed], [['a', 'b'], 2])
  t.notMatch(await redis.info('errorstats'), /errorstat_ERR/, 'no unknown command is sent')
})

t.test('an owner and a gateway ask once for the commands that a server lacks', { ...SLOW, skip }, async t => {
  const redis = await startRelease(t, tempDir(t))
  const s = serviceOf(
    millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S }),
    new StreamDispatchLog(redis),
  )
  await redis.config('RESETSTAT')
  const [owner, stop, seen] = [await s.own(), new AbortController(), [] as unknown[]]
  const running = owner.run(stop.signal)
  const gateway = s.reader.gateway({ onRetry: error => seen.push(error) })
  t.teardown(() => gateway.close())
  gateway.follow('u', await s.reader.begin('u', 0), {
    onEvents: events => seen.push(...events.map(({ messageId }) => messageId)),
    onError: error => seen.push(error),
  })
  for (const id of 'abc') {
    await s.send(id)
    await until(() => seen.includes(id))
  }
  stop.abort()
  await running
  t.same(seen, ['a', 'b', 'c'])
  t.match(await redis.info('errorstats'), /errorstat_ERR:count=2\s/, 'MBDRAIN and MBFOLLOW')
})

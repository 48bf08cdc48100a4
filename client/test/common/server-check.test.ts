// What the libraries say to a server that they cannot use, and to a user who lacks a right.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { Connection } from '../../src/common/connection.js'
import { checkServer } from '../../src/common/server-check.js'
import * as delivery from '../../src/delivery/index.js'
import { MessageStorage, RedisBackend } from '../../src/queue/index.js'
import * as recovery from '../../src/worker/index.js'
import { startDeployment } from '../../../test/support/deployments.js'
import { documentedRights } from '../../../test/support/restricted-client.js'
import { until } from '../../../test/support/until.js'
import { network } from '../delivery/job-queue-network.js'

type Network = Awaited<ReturnType<typeof network>>

const PATIENT = { ackWaitMs: 3_600_000 }
const handler = async (): Promise<void> => undefined

/** Each library's first use of a server. */
const STARTS = {
  async JobQueue(redis) {
    const queue = new delivery.JobQueue('jobs', { redis })
    await queue.add(1).finally(() => queue.close())
  },
  'Worker with a key': redis => delivery.Worker.start({ redis, key: 'q', group: 'g', handler }),
  'Worker with a prefix': redis =>
    delivery.Worker.start({ redis, prefix: 'q', group: 'g', handler, startTimeoutMs: Infinity }),
  async 'queue library'(redis) {
    const backend = new RedisBackend(redis)
    await MessageStorage.open('s', backend).finally(() => backend.dispose())
  },
  'recovery worker': redis =>
    recovery.Worker.start({ redis, stream: 'q', group: 'g', handler, authority: new recovery.MemoryAuthority() }),
}

function reportVersion({ proxy }: Network, version: string): void {
  proxy.editReply = (_, reply) =>
    String(reply).replace(/^\$(\d+)(\r\n.*millrace_version:)(\S+)/s, (_, bytes, before, real) => {
      return `$${Number(bytes) + version.length - real.length}${before}${version}`
    })
}

let users = 0

/** The options of a client whose user has the rights of a manual page, with further rules. */
async function userOf({ admin, port }: Network, page: string, ...rules: string[]) {
  const username = `user-${++users}`
  await admin.acl('SETUSER', username, 'on', 'nopass', ...documentedRights(`docs/${page}.md`), ...rules)
  return { host: '127.0.0.1', port, username, password: 'any', enableReadyCheck: false }
}

function clientOf(t: Test, options: object): Redis {
  const redis = new Redis({ protocol: 2, ...options }).on('error', () => undefined)
  t.teardown(() => redis.disconnect())
  return redis
}

t.test('every library refuses a Millrace that is too old, and writes nothing', async t => {
  const net = await network(t)
  reportVersion(net, '1.4.0')
  const redis = clientOf(t, net.proxied)
  for (const [name, start] of Object.entries(STARTS))
    await t.rejects(start(redis), /Millrace 1\.4\.0, but .* 1\.5\.0 or later; upgrade the servers first/, name)
  t.equal(await net.admin.dbsize(), 0)
})

t.test('every library names the right to INFO', async t => {
  const redis = await userOf(await network(t), 'reference/node-api', '~*', '+@all', '-info')
  for (const [name, start] of Object.entries(STARTS)) await t.rejects(start(redis), /grant the user \+info/, name)
})

t.test('the libraries that need Millrace say so on Redis', async t => {
  const deployment = await startDeployment('redis')
  t.teardown(() => deployment.stop())
  const redis = await deployment.connect()
  for (const call of [
    STARTS.JobQueue,
    STARTS['Worker with a key'],
    STARTS['Worker with a prefix'],
    () => delivery.ensureGroup(redis, 'q', 'g', PATIENT),
    () => delivery.setPrefixGroup(redis, 'q', 'g', PATIENT),
  ]) {
    await t.rejects(call(redis), { name: 'UsageError', message: /not run on Redis or Valkey; connect to a Millrace/ })
  }
  t.equal(await checkServer(Connection.borrow(redis), 'q'), 'redis')
})

t.test('a client asks once, but again after a failure, and compares versions as numbers', async t => {
  const net = await network(t)
  let asked = 0
  net.proxy.editRequest = request => ((asked += Number(request.includes('\nINFO\r'))), request)
  const options = { lazyConnect: true, enableReadyCheck: false, maxRetriesPerRequest: 0, retryStrategy: () => 1 }
  const redis = clientOf(t, { ...net.proxied, ...options })
  const check = () => checkServer(Connection.borrow(redis), 'q')
  net.proxy.isDown = true
  await t.rejects(check())
  net.proxy.isDown = false
  await until(() => redis.ping())
  reportVersion(net, '1.0.0')
  await t.rejects(check(), /upgrade the servers/)
  reportVersion(net, '1.10.0')
  asked = 0
  t.same([...(await Promise.all([check(), check()])), await check(), asked], ['millrace', 'millrace', 'millrace', 1])
})

t.test("a Worker runs with the manual's rights, and names each that is missing", async t => {
  const net = await network(t)
  const { admin } = net
  /** Runs a job that is extended, fails and then succeeds, until it is done or an error comes. */
  const firstError = async (prefix: string, hasKey: boolean, ...rules: string[]): Promise<string | undefined> => {
    await delivery.setPrefixGroup(admin, `${prefix}in:`, 'g')
    await delivery.add(admin, `${prefix}in:q`, { n: 1 })
    let message: string | undefined
    const note = (error: Error): undefined => void (message ??= error.message)
    const redis = await userOf(net, 'reference/node-api', ...rules)
    const worker = await delivery.Worker.start({
      ...(hasKey ? { key: `${prefix}in:q` } : { prefix: `${prefix}in:` }),
      redis,
      group: 'g',
      async handler(entry) {
        await entry.extend().catch(note)
        if (entry.attempt === 1) throw new Error('not yet')
      },
    }).catch(note)
    worker?.on('error', note)
    await until(async () => message ?? (await delivery.getStreamPolicy(admin, `${prefix}in:q`)).backlog === 0)
    await admin.acl('SETUSER', redis.username, '+@all')
    if (worker) await net.hurried(worker.stop())
    return message
  }
  await delivery.setPrefixGroup(admin, 'hook:', 'g', PATIENT)
  t.same([await firstError('hook:key:', true), await firstError('hook:prefix:', false)], [undefined, undefined])
  for (const [hasKey, rights] of [
    [true, ['xcfgget', 'xreadgroup', 'xextend', 'xnack', 'xack']],
    [false, ['xprefixget', 'xprefixlist', 'xreadprefix']],
  ] as const) {
    for (const right of rights)
      t.match(await firstError(`hook:${right}:`, hasKey, `-${right}`), `; grant the user +${right} with ACL SETUSER`)
  }
  t.match(await firstError('hook:other:', true, 'resetkeys'), /grant the user a pattern that covers the key/)
})

t.test('a Worker that may not look for the entries of a lost read says so', async t => {
  const net = await network(t)
  await delivery.ensureGroup(net.admin, 'hook:q', 'g', PATIENT)
  await delivery.add(net.admin, 'hook:q', { n: 1 })
  const redis = { ...(await userOf(net, 'reference/node-api', '-xpending')), ...net.proxied }
  void net.proxy.lose('reply', 'XREADGROUP').then(reset => reset())
  const worker = await delivery.Worker.start({ redis, key: 'hook:q', group: 'g', handler })
  const errors: string[] = []
  worker.on('error', ({ message }) => errors.push(message))
  t.ok(await until(() => errors.some(message => message.includes('grant the user +xpending'))))
  await net.hurried(worker.stop())
})

t.test('a JobQueue names each right that its calls lack', async t => {
  const net = await network(t)
  const calls = {
    xcfgset: queue => queue.add(1),
    xjobadd: queue => queue.add(1),
    xjobcancel: queue => queue.cancel('a'),
    xschedule: queue => queue.setSchedule('s', { inMs: 1e7 }, 1),
    xunschedule: queue => queue.deleteSchedule('s'),
    xjobscan: queue => queue.deadJobs().next(),
  }
  for (const [right, call] of Object.entries(calls)) {
    const redis = await userOf(net, 'reference/node-api', '~mail', '~mail:*', '+@stream', `-${right}`)
    await t.rejects(call(net.open({ redis }, 'mail')), new RegExp(`grant the user \\+${right} `))
  }
})

t.test('a library that goes on without a right warns once', async t => {
  const net = await network(t)
  const warnings = t.capture(process, 'emitWarning')
  const remedies = () => warnings().map(({ args }) => /grant the user (.*) with ACL/.exec(String(args[0]))?.[1])
  const producer = clientOf(t, await userOf(net, 'reference/node-api', '+xadd', '-xcfgget'))
  const jobs = Array.from({ length: 101 }, (_, n) => ({ n }))
  for (const name of 'ab') await delivery.addMany(producer, 'hook:q', jobs, ({ n }) => ({ producer: name, id: `${n}` }))
  t.same([remedies(), await net.admin.xlen('hook:q')], [['+xcfgget'], 202])

  for (const [rules, expected] of [
    [['&{mq:*', '+mqstore', '+mqfetch'], []],
    [['&{mq:*'], ['+mqstore +mqfetch']],
    [['+mqstore', '+mqfetch'], ['a pattern that covers the channel']],
  ]) {
    const backend = new RedisBackend(await userOf(net, 'guides/queue-library', ...rules))
    t.teardown(() => backend.dispose())
    for (const name of 'ab') {
      await backend.declareStorage(name)
      await backend.subscribe(name, undefined, () => undefined)
    }
    await until(() => warnings.calls.length >= expected.length)
    t.same(remedies(), expected)
  }
})

t.test('a denial inside a script names the right', async t => {
  const net = await network(t)
  const job = { stream: '{thumbnails}:stream', jobId: 'a', fields: {} }
  for (const right of ['hset', 'xadd']) {
    const redis = clientOf(t, await userOf(net, 'guides/recovery-worker', `-${right}`))
    const dispatched = new recovery.RedisAuthority(redis, 'thumbnails').dispatch(job)
    await t.rejects(dispatched, new RegExp(`grant the user \\+${right} `))
  }
})

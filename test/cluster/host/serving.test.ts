// A running host: its queue, metrics and console, the restarts of its children, and its backup.

import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import type { GetRoutes } from '../../../src/http/api.js'
import { PartitionedProducer, setPrefixGroup, Worker } from '../../../client/src/delivery/index.js'
import { CHROMIUM, launchBrowser, watchedPage } from '../../server/console/browser.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import { NodeClient } from '../client.js'
import { needsEtcd, runCli, until } from '../harness.js'
import { isRunning, TestHost, toolOutput } from './fixture.js'

const LOGIN = { password: 'sésame ouvre-toi' }
const BASIC = { authorization: `Basic ${Buffer.from(`default:${LOGIN.password}`).toString('base64')}` }
const JOBS = 40

t.test('a host with a password', { ...SLOW, ...needsEtcd }, async t => {
  const files = tempDir(t)
  const config = join(files, 'millrace.conf')
  const text = `requirepass "${LOGIN.password}"\nshards 2\npidfile ${files}/m.pid\narchive-dir ${files}/archive\n`
  writeFileSync(config, text)
  // The path of etcd's socket is too long for a socket address, and has a comma.
  const host = await TestHost.reserve(t, [config], `a,${'x'.repeat(100)}`)
  await host.start(undefined, ['--http-port', String(host.httpPort)])
  const origin = `http://127.0.0.1:${host.httpPort}`
  const pidOf = (shard: number): number => Number(readFileSync(join(files, `m-shard-${shard}.pid`), 'latin1'))
  const metrics = async (): Promise<string> => (await fetch(`${origin}/metrics`, { headers: BASIC })).text()
  const partitions = new Set<string>()
  let cookie = ''
  const post = (route: string, body: object): Promise<Response> =>
    fetch(origin + route, {
      method: 'POST',
      headers: { cookie, 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
  const get = async <R extends keyof GetRoutes>(
    route: R,
    input: GetRoutes[R]['input'],
  ): Promise<GetRoutes[R]['output']> =>
    (await fetch(`${origin}${route}?${new URLSearchParams(input as never)}`, { headers: { cookie } })).json() as never
  await host.write(LOGIN)

  await t.test('shows its password to no other user, and keeps etcd from them', async t => {
    t.equal(host.children.length, 3)
    for (const pid of host.children) {
      for (const file of ['cmdline', 'environ']) t.notMatch(readFileSync(`/proc/${pid}/${file}`, 'utf8'), 'ouvre-toi')
    }
    t.notMatch(readFileSync(`/proc/${host.childWith('--data-dir')}/cmdline`, 'utf8'), 'http:')
    t.equal(statSync(join(host.dir, 'etcd')).mode & 0o777, 0o700)
    t.same(await host.slotCounts('--pass', LOGIN.password), [8192, 8192])
    const shard = new NodeClient(host.port + 1)
    t.teardown(() => shard.close())
    await t.rejects(shard.call('PING'), /NOAUTH/)
    await shard.call('AUTH', Buffer.from(LOGIN.password))
    await t.rejects(shard.call('CONFIG', 'REWRITE'), /without a config file/)
    t.match(await runCli(['host', '--dir', host.dir]), { status: 1, err: /is already running/ })
  })

  await t.test('spreads one queue over its shards, for one Worker', async t => {
    await host.withClient(async redis => {
      await setPrefixGroup(redis, 'jobs:', 'run', { ackWaitMs: 600_000, maxDeliver: 1, deadLetter: 'dead' })
      const producer = new PartitionedProducer({ redis, prefix: 'jobs:', partitions: 8 })
      for (let n = 0; n < JOBS; n++) partitions.add((await producer.add(String(n), { n: String(n) })).stream)
      const seen = new Set<string>()
      const handler = ({ fields }: { fields: Record<string, string> }): void => {
        seen.add(fields.n)
        throw new Error('every job becomes a dead letter')
      }
      const worker = await Worker.start({ redis, prefix: 'jobs:', group: 'run', handler })
      worker.on('error', () => undefined)
      await until('all jobs have run', () => seen.size === JOBS)
      await worker.stop()
    }, LOGIN)
    const streams = Array.from(
      (await metrics()).matchAll(/^millrace_prefix_streams{shard="(\d)".*} [1-9]/gm),
      ([, shard]) => shard,
    )
    t.same(streams, ['0', '1'])
  })

  await t.test('has the metrics of all shards at one address', async t => {
    t.equal((await fetch(`${origin}/readyz`)).status, 200)
    t.equal((await fetch(`${origin}/metrics`)).status, 401)
    const lines = (await metrics()).split('\n').filter(line => line !== '')
    const series = lines.filter(line => !line.startsWith('#'))
    t.same(
      series.filter(line => !/^\w+{shard="[01]"[,}]/.test(line)),
      [],
    )
    t.equal(new Set(lines.map(line => line.replace(/} \S+$/, ''))).size, lines.length, 'nothing is repeated')
    for (const name of textOf('deploy/prometheus-alerts.yml').match(/millrace_host_\w+/g)!) t.match(series.join(), name)
    t.match(series.join('\n'), /^millrace_cluster_shard_slots{shard="1",shard_id="\w{40}"} 8192$/m)
  })

  await t.test('has the console of all shards there too', async t => {
    t.match(await get('/api/groups', {}), { code: 'unauthorized' })
    t.equal((await post('/api/login', { user: '', password: 'wrong' })).status, 401)
    cookie = (await post('/api/login', { user: '', ...LOGIN })).headers.get('set-cookie')!.split(';')[0]
    const found: string[] = []
    for (let cursor: string | null | undefined; cursor !== null;) {
      const page = await get('/api/streams', { db: 0, search: 'stream:', count: 7, ...(cursor && { cursor }) })
      found.push(...page.items.map(({ stream }) => stream))
      cursor = page.next
    }
    t.same([found.length, new Set(found).size], [60, 60])
    for (const stream of ['stream:1', 'stream:2', 'stream:3', 'stream:4']) {
      t.has(await get('/api/stream', { db: 0, stream }), { length: 1 })
      t.equal((await get('/api/streams', { db: 0, search: stream })).items[0].stream, stream)
    }
    const queue = { db: 0, prefix: 'jobs:', group: 'run' }
    await until('all letters are counted', async () => (await get('/api/prefixes', {})).queues[0].deadLetters === JOBS)
    const streams = partitions.size
    t.has(await get('/api/prefix', queue), { streams, queue: { streams, deadLetters: JOBS, severity: 'warning' } })
    t.equal((await get('/api/groups', {})).groups.length, streams)
    t.equal((await get('/api/prefix-letters', queue)).items.length, JOBS)
    t.same(await (await post('/api/prefix-redrive', { ...queue, count: JOBS - 1 })).json(), { count: JOBS - 1 })
    t.has(await get('/api/cluster', {}), {
      ok: true,
      shards: [{ nodes: [{ self: true }] }, { nodes: [{ self: true }] }],
    })
    t.same(await get('/api/mailboxes', {}), { shards: [], truncated: false, scanning: false })
    t.has(await get('/api/overview', { shard: 1 }), { role: 'primary' })
    t.match(await get('/api/overview', { shard: 2 }), { code: 'not-found' })
  })

  await t.test('shows them in a browser', { skip: CHROMIUM === undefined && 'chromium is not installed' }, async t => {
    const browser = await launchBrowser()
    t.teardown(() => browser.close())
    const { page, problems } = await watchedPage(browser, origin)
    await page.goto('/')
    await page.getByLabel('Password').fill(LOGIN.password)
    await page.getByRole('button', { name: 'Log in' }).click()
    await page.getByLabel('Shard').selectOption('1')
    await page.getByText('Shard ready').waitFor()
    process.kill(pidOf(1), 'SIGSTOP')
    await page.getByText('Shard 1 is not ready').waitFor()
    process.kill(pidOf(1), 'SIGCONT')
    t.same(problems, [])
  })

  await t.test('restarts a shard and etcd, and says so meanwhile', async t => {
    process.kill(pidOf(1), 'SIGSTOP')
    await until('the host is not ready', async () => (await fetch(`${origin}/readyz`)).status === 503)
    t.match(await metrics(), /^millrace_host_shard_up{shard="0"} 1\nmillrace_host_shard_up{shard="1"} 0$/m)
    process.kill(host.childWith('--data-dir'), 'SIGKILL')
    process.kill(pidOf(1), 'SIGKILL')
    await until(
      () => /shard-1 is running again/.test(host.process.log) && /etcd is running again/.test(host.process.log),
    )
    await until('the host is ready', async () => (await fetch(`${origin}/readyz`)).ok)
    t.same(await host.lengths(LOGIN), [1])
    t.match(await metrics(), /^millrace_host_shard_restarts_total{shard="1"} 1$/m)
    t.has(await get('/api/overview', { shard: 1 }), { role: 'primary' }, 'the login has outlasted the restart')
    await post('/api/logout', {})
    t.match(await get('/api/overview', {}), { code: 'unauthorized' })
  })

  const backup = join(files, 'backup')
  await t.test('is backed up by one command, and stops in order', async t => {
    const output = toolOutput()
    t.equal(await backupTool([host.dir, backup, '--check'], output), 0)
    t.match(output.text, /shard-0: .*slots 0-8191; verified\n.*shard-1: .*slots 8192-16383; verified\n$/)
    await host.write(LOGIN)
    const { children } = host
    t.equal(await host.stop(), 0)
    t.same(children.filter(isRunning), [])
    t.match(host.process.log, /^shard-1: .*bye bye/m)
    t.notOk(['m.pid', 'm-shard-0.pid'].some(name => existsSync(join(files, name))))
    t.equal(readFileSync(config, 'utf8'), text)
  })

  await t.test('is restored from that backup at other ports', async t => {
    const copy = await TestHost.reserve(t)
    t.equal(await restoreTool([backup, copy.dir], toolOutput()), 0)
    await copy.start(undefined)
    t.same(await copy.lengths(), [1])
    t.same(await copy.withClient(redis => redis.call('XPREFIXLIST')), [['prefix', 'jobs:', 'groups', ['run']]])
  })

  await t.test('is restored from its archive', async t => {
    const copy = await TestHost.reserve(t)
    for (const name of ['shard-0', 'shard-1']) {
      await restoreTool([join(files, 'archive', name), join(copy.dir, name), '--until', 'latest'], toolOutput())
    }
    await copy.start(2)
    t.same(await copy.lengths(), [2])
  })
})

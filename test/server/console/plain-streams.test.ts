// The console on plain streams and mailboxes, while its server fails, and in each kind of deployment. All cases share
// one browser.

import { deepStrictEqual } from 'node:assert'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Cluster, Redis } from 'ioredis'
import type { Page } from 'playwright-core'
import t from 'tap'
import { DAY_S, millraceMailbox, systemClock } from '../../../client/src/mailbox/index.js'
import { needsEtcd, startCluster } from '../../cluster/harness.js'
import { TestHost } from '../../cluster/host/fixture.js'
import '../../support/slow-setup.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { eventually, onFreePort, startHttp } from '../http/fixture.js'
import { endJobs } from '../http/sample-queue.js'
import { CHROMIUM, launchBrowser, visit } from './browser.js'

const originOf = (port: number): string => `http://127.0.0.1:${port}`

/** Presses Download, and returns the IDs in the file. */
async function downloadedIds(page: Page): Promise<string[]> {
  const [file] = await Promise.all([page.waitForEvent('download'), page.getByText('Download', { exact: true }).click()])
  return (await text(await file.createReadStream())).match(/.+/g)!.map(line => JSON.parse(line).id)
}

/** `{a}` and `{b}` are on different shards of two. */
async function seed(redis: Redis | Cluster): Promise<void> {
  for (const [key, length] of [
    ['orders:{a}', 3],
    ['orders:{b}', 40],
  ] as const) {
    for (let n = 1; n <= length; n++) await redis.xadd(key, n, 'item', `thing-${n}`)
    await redis.xgroup('CREATE', key, 'billing', 0)
  }
  await redis.xadd('mblog:{0}', 1, 't', 1_700_000_000_000)
}

/** @param streams how many of those of seed() the server has; `orders:{b}` must be among them */
async function tour({ page, open, sees }: Awaited<ReturnType<typeof visit>>, streams: number): Promise<void> {
  await open('?by=lag')
  await sees(page.getByRole('region', { name: 'Consumer groups' }).locator('tbody tr').first().getByText('orders:{b}'))
  await open('streams?tab=size')
  await sees(page.locator('tbody tr').filter({ hasText: new RegExp(`^orders:${streams}`) }))
  await page.getByRole('link', { name: 'orders:{b}' }).click()
  await page.getByRole('link', { name: '40-0' }).click()
  await sees('thing-40')
  await open('stream?stream=orders:{b}&contains=thing-4')
  await sees('2 matches in 40 entries')
  deepStrictEqual(await downloadedIds(page), ['4-0', '40-0'])
  await open('cluster')
  await sees('Serving')
  await open('group?stream=orders:{b}&group=billing')
  await sees('Unread (lag)')
}

t.test('the console on plain streams', { skip: CHROMIUM === undefined && 'chromium is not on PATH' }, async t => {
  const dir = tempDir(t)
  const { server, http, redis, run } = await startHttp(t, [], dir)
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  await seed(redis)

  await t.test('a trim, a rewind and a hand-over show what they take', async t => {
    const { page, dialog, open, button, row, sees } = await visit(t, browser, originOf(http.port))
    await redis.eval(`for i = 1, 100 do redis.call('XADD', 's', i, 'n', i) end`, 0)
    await run('XGROUP CREATE s g 0', 'XREADGROUP GROUP g ann COUNT 10 STREAMS s >', 'XGROUP SETID s g $')
    await open('stream?stream=s')
    await button('Trim').click()
    await page.getByLabel('Trim by').selectOption({ label: 'By ID' })
    await page.getByLabel('Delete entries before').fill('2024-01-01')
    await sees('The IDs of this stream are not times')
    t.ok(await dialog.locator('.primary').isDisabled())
    await page.getByLabel('Trim by').selectOption('length')
    await page.getByLabel('Newest entries to keep').fill('10')
    await sees(/80 entries.*First: 11-0.*Last: 90-0/)
    await dialog.locator('.primary').click()
    await sees('Deleted 80 entries.')
    await redis.xadd('s', 101, 'n', 'fresh')
    await sees(row(0, 'fresh'))
    await open('stream?stream=s&tab=policy')
    await button('Edit policy').click()
    await page.getByLabel('Max length').fill('8')
    await sees(/3 entries.*First: 91-0.*Last: 93-0/)

    await run('XGROUP CREATECONSUMER s g eve')
    await open('group?stream=s&group=g&tab=pending')
    await sees('2 consumers')
    for (const id of ['1-0', '2-0']) await page.getByLabel(`Select ${id}`, { exact: true }).check()
    await button('Hand over').click()
    await sees(/2 entries.*First: 1-0.*Last: 2-0/)
    await run('XCLAIM s g bob 0 1-0')
    await dialog.locator('.primary').click()
    await sees('Handed over 1 of 2 entries.')
    t.match(String(await run('XREADGROUP GROUP g eve STREAMS s 0')), /^s,2-0,n,2$/)
    await button('Rewind').click()
    await page.getByLabel('Read again from').fill('95')
    await sees(/6 entries.*First: 95-0.*Last: 100-0/)

    await run('XADD timed * a 1', 'XGROUP CREATE timed g 0')
    await open('group?stream=timed&group=g')
    await sees('timed')
    await button('Rewind').click()
    t.equal(await page.getByLabel('Read again from').inputValue(), '', 'a new group has no time to go back to')
    await open('entry?stream=s&id=abc')
    await sees('That is not a valid ID')
  })

  await t.test("a job queue's group cannot be rewound, and a count that failed is repeated", async t => {
    const { page, open, button, sees } = await visit(t, browser, originOf(http.port))
    await endJobs(
      redis,
      'q',
      ['a', 'b'].map(id => ({ id, error: 'down' })),
    )
    await open('group?stream=q&group=workers')
    t.ok(await button('Rewind').isDisabled())
    await page.route('**/api/queue-tally*', route => route.abort(), { times: 1 })
    await open('queue?stream=q&tab=dead')
    await sees(page.getByRole('heading', { name: '2 dead jobs', exact: true }))
    await button('Remove all').click()
    await sees(/2 dead jobs.*First: b.*Last: a/)
  })

  await t.test('a search offers three kinds of terms within a range, and Download saves the matches', async t => {
    const { page, open, button, row, sees } = await visit(t, browser, originOf(http.port))
    const add = `redis.call('XADD', 'found', i, 'order', i, 'data', cjson.encode({ to = { dir = 'C:\\\\' .. i } }))`
    await redis.eval(`for i = 1, 130 do ${add} end`, 0)
    const find = async (kind: string, terms: Record<string, string>): Promise<void> => {
      await page.getByLabel('Search by').selectOption(kind)
      for (const [label, value] of Object.entries(terms)) await page.getByLabel(label).fill(value)
      await button('Find').click()
    }
    await open('stream?stream=found')
    await find('Exact value', { 'Search for': '12' })
    await sees('Enter the name of a field')
    await find('Exact value', { 'Search in': 'order' })
    await sees('Searched to the end. 1 match in 130 entries')
    await sees(row(0, /^12-0/))
    await find('JSON member', { 'Search in': 'data', 'JSON pointer': 'to/dir', 'Search for': String.raw`C:\\13` })
    await sees(row(0, /^13-0/))
    await find('Substring', { 'Search for': String.raw`C:\\12`, 'Start at': '10', 'End at': '121' })
    await sees('3 matches in 112 entries')
    t.strictSame(await downloadedIds(page), ['12-0', '120-0', '121-0'])
    await button('Clear').click()
    await sees(row(49, /^72-0/))
    t.equal((await downloadedIds(page)).length, 112, 'the whole range, not its page')
    await redis.xadd('broken', 1, 'fits', 'x'.repeat(2 << 20))
    await redis.xadd('broken', 2, 'exceeds', 'x'.repeat(19 << 20))
    await open('stream?stream=broken')
    await sees('exceeds')
    const [file] = await Promise.all([page.waitForEvent('download'), button('Download').click()])
    t.ok(await file.failure(), 'the browser keeps no file of a download that breaks off')
    await run('ACL SETUSER default -xscan')
    await button('Download').click()
    await sees('Not permitted')
    await run('ACL SETUSER default +@all', 'DEL broken')
  })

  await t.test('a search goes on until its page is full, shows its progress, and can be stopped', async t => {
    const { page, open, button, row, sees } = await visit(t, browser, originOf(http.port))
    // The steps are made short, and those after the second wait for the test.
    const gate = Promise.withResolvers<void>()
    let steps = 0
    await page.route('**/api/entries*', async route => {
      if (++steps > 2) await gate.promise
      await route.continue({
        url: route
          .request()
          .url()
          .replace(/count=(\d\d)/, 'count=10'),
      })
    })
    await open('stream?stream=found&contains=C')
    await sees('Searching… 20 matches in 20 of 130 entries')
    await button('Stop').click()
    gate.resolve()
    await sees('Stopped before the end. 20 matches')
    await button('Continue').click()
    await sees('The page is full. Next searches further. 50 matches in 50 of 130 entries')
    await button('Next').click()
    await sees(row(49, /^31-0/))
    await button('Previous').click()
    await sees(row(0, /^130-0/))
  })

  await t.test('the overview names a mailbox shard in trouble, and since when', async t => {
    const { page, open, sees } = await visit(t, browser, originOf(http.port))
    await page.setViewportSize({ width: 360, height: 700 })
    await open('')
    await sees(page.getByRole('region', { name: 'Mailbox shards of unknown health' }).getByText('log has 1 record'))
    await millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S }).registry.takeOver(0, 'gone')
    await run('CONFIG SET http-stuck-seconds 1')
    await sees(page.getByRole('region', { name: 'Mailbox shards in trouble' }).getByText('Waiting since'))
    await run('CONFIG SET http-stuck-seconds 60')
    await open('streams?tab=size')
    await sees('By key prefix')
    t.equal(await page.evaluate('document.documentElement.scrollWidth'), 360, 'a narrow page does not scroll sideways')
  })

  await t.test('a replica shows the main pages, and offers no action', async t => {
    const replica = await startHttp(t, ['--replicaof', '127.0.0.1', String(server.port)])
    await replica.http.reaches('ready')
    const view = await visit(t, browser, originOf(replica.http.port))
    await tour(view, 2)
    await view.sees('Read-only')
    await view.open('job?stream=q&id=a')
    await view.sees('Failures, newest first')
    await view.sees('Read-only')
  })

  await t.test('a proxy serves it over HTTPS and under a path', NEEDS_OPENSSL, async t => {
    const files = tempDir(t)
    makeCertificates(files)
    const [cert, key] = ['server.crt', 'server.key'].map(name => readFileSync(join(files, name)))
    let isDown = false
    const proxy = createServer({ cert, key }, (incoming, reply) => {
      if (isDown) return void reply.writeHead(502).end('<h1>Bad Gateway</h1>')
      const { method, headers, url } = incoming
      const options = { host: '127.0.0.1', port: http.port, method, headers, path: url!.replace('/ops', '') }
      const sent = request(options, answer => answer.pipe(reply.writeHead(answer.statusCode!, answer.headers)))
      incoming.pipe(sent.on('error', () => reply.destroy()))
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => proxy.close().closeAllConnections())
    const view = await visit(t, browser, `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`, '/ops/')
    await view.open('')
    await view.button('Log in').click()
    await view.page.getByLabel('Password').press('Enter')
    await view.sees('Log out')
    t.has(await view.page.context().cookies(), [{ secure: true, httpOnly: true }])
    await tour(view, 2)
    await view.button('Pause').click()
    await view.dialog.locator('.primary').click()
    await view.sees('Paused the group')
    isDown = true
    await view.sees('Connection lost')
  })

  await t.test('old data is marked while the server is frozen or gone, and then renewed', async t => {
    await run('ACL SETUSER viewer on >look ~* +@read +@connection')
    const anonymous = await visit(t, browser, originOf(http.port))
    const viewer = await visit(t, browser, originOf(http.port))
    await viewer.page.request.post('/api/login', { data: { user: 'viewer', password: 'look' } })
    await viewer.open('entry?stream=s&id=1-0')
    await viewer.sees('Show in stream')
    await anonymous.open('cluster')
    await anonymous.sees('Serving')
    process.kill(server.pid, 'SIGSTOP')
    try {
      for (const { sees } of [anonymous, viewer]) await sees('What you see is out of date')
      t.equal(await anonymous.page.getByText('Serving').count(), 0)
    } finally {
      process.kill(server.pid, 'SIGCONT')
    }
    await anonymous.sees('Serving')

    await anonymous.open('streams?search=timed')
    await anonymous.sees(anonymous.row(0, /^timed1/))
    await server.kill9()
    await anonymous.sees('Connection lost')
    const again = await startServer({ args: ['--http-port', String(http.port)], dir })
    t.teardown(() => again.stop())
    const client = new Redis(again.port, '127.0.0.1')
    await client.xadd('timed', '*', 'a', 2).finally(() => client.disconnect())
    await anonymous.sees(anonymous.row(0, /^timed2/))
    await anonymous.page.getByRole('alert').waitFor({ state: 'detached' })
    await viewer.sees('the server has restarted')
  })

  await t.test("a host adds up its shards' streams", needsEtcd, async t => {
    const host = await TestHost.reserve(t)
    const files = tempDir(t)
    await host.start(2, ['--http-port', String(host.httpPort), '--pidfile', `${files}/m.pid`])
    await host.withClient(seed)
    const view = await visit(t, browser, originOf(host.httpPort))
    await tour(view, 2)
    await view.open('mailboxes')
    await view.sees(/no owner has opened it here/i)

    // `{b}` is on shard 0.
    await host.withClient(async redis => {
      for (const tag of 'ab') await endJobs(redis, `q:{${tag}}`, [{ id: `job-${tag}` }])
    })
    const { page, open, sees } = view
    const pid = Number(readFileSync(`${files}/m-shard-0.pid`, 'latin1'))
    const card = (shard: number) => page.getByRole('region', { name: `Shard ${shard}`, exact: true })
    await open('cluster')
    await sees(card(0).filter({ hasText: /0–8191.*Online/ }))
    // A supervisor restarts a killed shard within moments, whereas a frozen one stays away.
    process.kill(pid, 'SIGSTOP')
    try {
      await sees('Shard 0 is not ready')
      t.notMatch(await page.locator('main').textContent(), /Serving/, 'the page agrees with its banner')
      await sees(card(0).filter({ hasText: /Not answering|Offline/ }))
      await sees(card(1).filter({ hasText: 'Online' }))
      await open('jobs?id=job-b')
      await sees('Shard 0 does not answer, and may have what you look for')
      await open('')
      await sees('A shard does not answer')
      await sees(page.locator('tbody tr').filter({ hasText: /Healthy.*q:\{a\}/ }))
    } finally {
      process.kill(pid, 'SIGKILL')
    }
    await open('jobs?id=job-b')
    await sees(page.getByRole('heading', { name: 'Data' }))
  })

  await t.test('a node of a cluster shows its own streams, and says where another is', needsEtcd, async t => {
    const cluster = await startCluster(t, { shards: 0, create: false, args: ['--cluster-node-timeout', '120000'] })
    const start = () => onFreePort(port => cluster.addNode(['--http-port', String(port)]))
    const nodes = await Promise.all([start(), start()])
    const created = await cluster.cli(
      'create',
      '--timeout',
      '200',
      '--replicas',
      '0',
      ...nodes.map(([{ address }]) => address),
    )
    t.equal(created.status, 0, 'created', created)
    for (const [, api] of nodes) await eventually(async () => (await api.get('/api/cluster')).ok)
    const client = new Cluster([nodes[0][0].address], { maxRedirections: 1000 })
    await seed(client).finally(() => client.disconnect())
    const hasIt = (await nodes[0][1].status('/api/stream?db=0&stream=orders:{b}')) === 200
    const view = await visit(t, browser, originOf(nodes[hasIt ? 0 : 1][1].port))
    await tour(view, 1)
    await view.open('stream?stream=orders:{a}')
    await view.sees('On another node')
  })
})

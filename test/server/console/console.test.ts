// The console in a browser, against a real server. All cases share one page.

import { Redis } from 'ioredis'
import type { Locator } from 'playwright-core'
import t from 'tap'
import type { Test } from 'tap'
import type { ClusterView, Overview } from '../../../src/http/api.js'
import {
  getGroupPolicy,
  getPrefixGroup,
  getStreamPolicy,
  nack,
  schedule,
  setGroupPolicy,
} from '../../../client/src/delivery/index.js'
import { DAY_S, millraceMailbox, StreamDispatchLog, systemClock } from '../../../client/src/mailbox/index.js'
import { serviceOf } from '../../../client/test/mailbox/contract/service.js'
import '../../support/slow-setup.js'
import { onFreePort } from '../http/fixture.js'
import { startServer } from '../../support/start-server.js'
import { CHROMIUM, launchBrowser, watchedPage } from './browser.js'

/** 2024-01-01 09:00 in the page's time zone. */
const START_MS = Date.UTC(2024, 0, 1)
const idAt = (minute: number) => `${START_MS + minute * 60_000}-0`

t.test('the console', { skip: CHROMIUM === undefined && 'chromium is not on PATH' }, async t => {
  const [server, { port: httpPort }] = await onFreePort(port =>
    startServer({ args: ['--bind', '127.0.0.1', '--http-port', String(port), '--requirepass', 'secret'] }),
  )
  const redis = new Redis(server.port, '127.0.0.1', { password: 'secret' })
  t.teardown(async () => {
    redis.disconnect()
    await server.stop()
  })
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  const { page, problems } = await watchedPage(browser, `http://127.0.0.1:${httpPort}`)

  const dialog = page.getByRole('dialog')
  const rows = page.locator('tbody tr')
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const link = (name: string) => page.getByRole('link', { name })
  const alert = (hasText: string | RegExp) => page.getByRole('alert').filter({ hasText })
  const firstRow = (hasText: string | RegExp) => rows.first().filter({ hasText })
  const open = (view: string, params: Record<string, string> = {}) =>
    page.goto(`/#/${view}?${new URLSearchParams(params)}`)
  const read = (stream: string, count: number, group = 'workers', consumer = 'ann') =>
    redis.xreadgroup('GROUP', group, consumer, 'COUNT', count, 'STREAMS', stream, '>') as Promise<
      [string, string[][]][]
    >
  const readIds = async (stream: string, count: number) => (await read(stream, count))[0][1].map(([id]) => id)
  const pending = async (stream: string) =>
    ((await redis.xpending(stream, 'workers', '-', '+', 10)) as string[][]).map(row => row.slice(0, 2))

  async function sees(t: Test, what: string | RegExp | Locator) {
    const locator = typeof what === 'string' || what instanceof RegExp ? page.getByText(what) : what
    await t.resolves(locator.first().waitFor(), `shows ${what}`)
  }
  async function seed(stream: string, length: number) {
    await redis.xgroup('CREATE', stream, 'workers', 0, 'MKSTREAM')
    await Promise.all(Array.from({ length }, (_, n) => redis.xadd(stream, idAt(n), 'job', `job-${n}`)))
  }
  async function confirm(name: string) {
    await dialog.getByRole('button', { name, exact: true }).click()
    await dialog.waitFor({ state: 'detached' })
  }
  async function logIn(user: string, password: string) {
    await page.getByLabel('User').fill(user)
    await page.getByLabel('Password').fill(password)
    await page.keyboard.press('Enter')
  }

  await t.test('a shared link opens after the login', async t => {
    await open('streams')
    await logIn('', 'wrong')
    await sees(t, alert(/password/i))
    await logIn('', 'secret')
    await sees(t, 'No streams to show')
  })

  await t.test('an operator finds the stuck group and redrives it', async t => {
    await seed('calm', 0)
    await seed('payments', 3)
    await setGroupPolicy(redis, 'payments', 'workers', { deadLetter: 'payments:dead' })
    await nack(redis, 'payments', 'workers', await readIds('payments', 2), { mode: 'fatal' })
    await redis.config('SET', 'http-stuck-seconds', 1)
    await link('Overview').click()
    await sees(t, firstRow(/Stuck.*payments.*no consumer has read for/i))
    await sees(t, rows.nth(1).filter({ hasText: /Healthy.*calm/ }))
    await sees(t, page.getByRole('figure', { name: 'Memory' }).getByText(/used \d+/))
    await sees(t, page.locator('canvas').nth(3))
    await link('payments / workers').click()
    await link('Dead letters').click()
    await sees(t, firstRow(/Rejected as fatal.*job-0/))
    await button('Redrive').click()
    await confirm('Cancel')
    t.equal(await redis.xlen('payments:dead'), 2)
    await button('Redrive').click()
    await confirm('Redrive')
    await sees(t, 'No dead letters')
    const ids = await readIds('payments', 10)
    t.same(ids, [0, 1, 2].map(idAt))
    await redis.xack('payments', 'workers', ...ids)
    await sees(t, 'Healthy')
  })

  await t.test('entries are paged, found by ID or local time, and tailed', async t => {
    await seed('log', 55)
    await open('stream', { stream: 'log' })
    await button('Next').click()
    await sees(t, firstRow(idAt(4)))
    await button('Previous').click()
    await sees(t, firstRow(idAt(54)))
    for (const [text, expected] of [
      ['yesterday', alert('Enter an ID')],
      [idAt(3), firstRow(idAt(3))],
      ['2024-01-01 09:07', firstRow(idAt(7))],
    ] as const) {
      await page.getByLabel('Start at').fill(text)
      await page.keyboard.press('Enter')
      await sees(t, expected)
    }
    await button('Live tail').click()
    await sees(t, firstRow(idAt(54)))
    await redis.xadd('log', '*', 'json', '{"id":12345678901234567890}', 'blob', Buffer.from([0xff, 0, 0x41]))
    await firstRow('blob').locator('summary').click()
    await sees(t, '"id": 12345678901234567890')
    await sees(t, 'ff 00 41')
  })

  await t.test('add keeps the form after a refusal', async t => {
    await seed('added', 1)
    await open('stream', { stream: 'added' })
    await sees(t, firstRow('job-0'))
    await button('Add entry').click()
    await page.getByLabel('Field 1').fill('note')
    await page.getByLabel('Value 1').fill('grüß\ndich')
    await button('Another field').click()
    await page.getByLabel('Field 2').fill('blob')
    await page.getByLabel('Value 2').fill('/wA=')
    await page.getByLabel('Encoding 2').selectOption('base64')
    await dialog.getByLabel('ID').fill('1-1')
    await button('Add').click()
    await sees(t, alert('equal or smaller'))
    await dialog.getByLabel('ID').fill('')
    await confirm('Add')
    await sees(t, firstRow('grüß'))
    const [, [, fields]] = await redis.xrangeBuffer('added', '-', '+')
    t.same(fields, [...['note', 'grüß\ndich', 'blob'].map(text => Buffer.from(text)), Buffer.from([0xff, 0])])
  })

  await t.test('trim, acknowledge, release and rewind', async t => {
    await seed('jobs', 5)
    await read('jobs', 5)
    await redis.xack('jobs', 'workers', idAt(0), idAt(4))
    await open('stream', { stream: 'jobs' })
    await sees(t, firstRow('job-4'))
    await button('Trim').click()
    await page.getByLabel('Trim by').selectOption('position')
    await page.getByLabel('Delete entries before').fill('2024-01-01 09:02')
    await confirm('Trim')
    t.equal(await redis.xlen('jobs'), 4, 'pending entries are spared by default')
    await button('Trim').click()
    await page.getByLabel('Newest entries to keep').fill('3')
    await dialog.getByRole('checkbox').uncheck()
    await confirm('Trim')
    t.equal(await redis.xlen('jobs'), 3)

    await open('group', { stream: 'jobs', group: 'workers', tab: 'trimmed' })
    await button('Select page').click()
    await button('Acknowledge').click()
    await confirm('Acknowledge')
    await link('Pending').click()
    await page.getByLabel(`Select ${idAt(2)}`).check()
    await button('Release').click()
    await confirm('Release')
    t.same(await pending('jobs'), [
      [idAt(2), ''],
      [idAt(3), 'ann'],
    ])

    await button('Rewind').click()
    await page.getByLabel('Read again from').fill('2024-01-01T10:00')
    await sees(t, alert('could be skipped'))
    await page.getByLabel('Read again from').fill('2024-01-01T09:04')
    await confirm('Rewind')
    t.ok((await readIds('jobs', 10)).includes(idAt(4)), 'the acknowledged entry is delivered again')
  })

  await t.test('all trimmed entries are acknowledged at once', async t => {
    await seed('audit', 202)
    await read('audit', 202)
    await redis.xtrim('audit', 'MAXLEN', 1)
    await open('group', { stream: 'audit', group: 'workers', tab: 'trimmed' })
    await button('Acknowledge all').click()
    await sees(t, dialog.getByText(new RegExp(`201 trimmed entries.*${idAt(0)}.*${idAt(200)}`)))
    await confirm('Acknowledge')
    t.same(await pending('audit'), [[idAt(201), 'ann']])
  })

  await t.test('a policy edit changes only the edited options', async t => {
    await seed('mail', 0)
    await setGroupPolicy(redis, 'mail', 'workers', { maxDeliver: 3, maxPending: 5 })
    await schedule(redis, 'mail', { inMs: 86_400_000 }, { to: 'tomorrow' })
    await open('group', { stream: 'mail', group: 'workers', tab: 'scheduled' })
    await sees(t, firstRow('tomorrow'))
    await redis.call('XSCHEDULE', 'mail', 'NAME', '<b>digest</b>', 'CRON', '@yearly', 'TZ', 'Asia/Tokyo', 'to', 'all')
    await page.getByLabel('Order').selectOption('name')
    await sees(t, firstRow(/<b>digest<\/b>.*@yearly.*Asia\/Tokyo/))
    await page.getByLabel('Start at a name').fill('z')
    await sees(t, 'No schedules from this name on')
    await link('Policy').click()
    await button('Edit policy').click()
    await page.getByLabel('Backoff').fill('1.5s to 2 min')
    await page.getByLabel('Max pending').fill('')
    await setGroupPolicy(redis, 'mail', 'workers', { maxDeliver: 7 })
    await confirm('Save')
    t.has(await getGroupPolicy(redis, 'mail', 'workers'), {
      backoff: { minMs: 1500, maxMs: 120_000 },
      maxPending: null,
      maxDeliver: 7,
    })
    await open('stream', { stream: 'mail', tab: 'policy' })
    await sees(t, 'Stream policy')
    await button('Edit policy').click()
    await page.getByLabel('Max age').fill('7')
    await sees(t, alert('Max age: Enter a duration'))
    await page.getByLabel('Max age').fill('7 d')
    await confirm('Save')
    t.equal((await getStreamPolicy(redis, 'mail')).maxAgeMs, 7 * 86_400_000)
  })

  await t.test('a flood is traced to its tenant, limited, paused and resumed', async t => {
    const noisy = '<img src=x onerror=alert(1)><b>noisy</b>'
    const card = (name: string) => page.getByRole('region', { name }).locator('tbody tr').first()
    await seed('reports', 1)
    for (const n of [1, 2, 3]) await redis.xadd('reports', idAt(n), 'tenant', noisy)
    await open('group', { stream: 'reports', group: 'workers', tab: 'policy' })
    await sees(t, 'Delivery policy')
    await button('Edit policy').click()
    await page.getByLabel('Tenant field').fill('tenant')
    await page.getByLabel('Weights').fill('acme = 3, a\\x2cb = 2')
    await page.getByLabel('Rate per tenant').fill('1 per 1h')
    await confirm('Save')
    t.has(await getGroupPolicy(redis, 'reports', 'workers'), {
      fairBy: 'tenant',
      weights: { acme: 3, 'a,b': 2 },
      ratePer: { count: 1, periodMs: 3_600_000 },
    })
    await link('Tenants').click()
    await sees(t, card('Largest tenants').filter({ hasText: noisy }))
    await sees(t, card('Oldest tenants').filter({ hasText: '(without the field)' }))
    t.equal(await page.locator('img[onerror], b').count(), 0)

    await button('Pause').click()
    await page.getByLabel('Pause for').fill('150 min')
    await confirm('Pause')
    await sees(t, 'Paused for another 2 h')
    t.equal(await read('reports', 9), null)
    await button('Resume').click()
    await confirm('Resume')
    t.same(await readIds('reports', 9), [0, 1].map(idAt))
    await sees(t, 'Entries wait for RATEPER 1 per 1 h')
    await sees(t, card('Largest tenants').filter({ hasText: 'RATEPER' }))

    await page.getByLabel('Tenant name').fill(noisy)
    await button('Find').click()
    await button('Pause tenant').click()
    await confirm('Pause')
    await sees(t, card('One tenant').filter({ hasText: noisy }).filter({ hasText: 'Paused for another' }))
    await button('Purge tenant').click()
    await sees(t, dialog.getByText(new RegExp(`2 entries.*${idAt(2)}.*${idAt(3)}`)))
    await confirm('Purge')
    await sees(t, 'Purged 2 entries.')
    await button('Resume tenant').click()
    await confirm('Resume')
    await sees(t, button('Pause tenant'))
    t.equal(await page.locator('img[onerror], b').count(), 0)
  })

  await t.test('the progress of indexing is shown from a mocked reply', async t => {
    await page.route('**/api/group?*', async route => {
      const json = await (await route.fetch()).json()
      await route.fulfill({ json: { ...json, counters: { reindexing: 1, indexed: 1000, unindexed: 3000 } } })
    })
    await sees(t, '1,000 entries indexed, 3,000 to go')
    t.equal(await page.getByRole('progressbar').getAttribute('max'), '4000')
    await page.unrouteAll({ behavior: 'wait' })
  })

  await t.test('a mailbox shard shows its owner and its progress, and leads to its log', async t => {
    const keyPrefix = '<b>mail</b>:'
    const mailbox = millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix })
    const service = serviceOf(mailbox, new StreamDispatchLog(redis, keyPrefix))
    await service.send('a')
    await service.own({ owner: '<b>ann</b>' })
    for (const id of 'bcd') await service.send(id)
    await link('Mailboxes').click()
    await sees(t, firstRow(/<b>mail<\/b>: 0.*<b>ann<\/b>.*1130$/))
    t.equal(await page.locator('b').count(), 0)
    await rows.getByRole('link', { name: '3' }).click()
    await sees(t, page.getByRole('heading', { name: `${keyPrefix}mblog:{0}` }))
    await open('mailboxes')
    await redis.del(await redis.keys(`${keyPrefix}*`))
    await sees(t, 'No mailbox shards to show')
  })

  await t.test('a prefix is one queue, whose worst stream leads to its group', async t => {
    const prefix = '<b>hooks</b>&#?/:'
    await redis.call('XPREFIXSET', prefix, 'MAXLEN', 777)
    await redis.call('XPREFIXSET', prefix, 'GROUP', 'audit')
    await redis.call('XPREFIXSET', prefix, 'GROUP', 'senders', 'MAXPENDING', 1)
    for (let n = 0; n < 3; n++) await redis.xadd(`${prefix}down`, idAt(n), 'job', n)
    await redis.xadd(`${prefix}up`, idAt(9), 'job', 0)
    await open('')
    await sees(t, page.getByRole('region', { name: 'Prefix groups' }).getByText(prefix))
    await link('Prefixes').click()
    await link(`${prefix} / senders`).click()
    await sees(t, '4 unread, 0 pending')
    await sees(t, firstRow(/Stuck.*down/))
    await sees(t, page.getByRole('region', { name: 'Stream defaults' }).getByText('777'))
    await button('Edit defaults').click()
    await page.getByLabel('Max total bytes').fill('0')
    await page.getByLabel('Idle expiry').fill('30d')
    await button('Save').click()
    await sees(t, 'the limit is 0 B in all')
    await sees(t, page.getByRole('region', { name: 'Groups that hold retention back' }).getByText('senders').first())
    await sees(t, page.getByRole('region', { name: 'Stream defaults' }).getByText('30 d'))
    t.equal(await page.locator('b').count(), 0)
    await page.getByRole('navigation', { name: 'Groups' }).getByText('audit').click()
    await link(`${prefix}down / audit`).first().click()
    await sees(t, button('Rewind'))
    await redis.call('XPREFIXDEL', prefix)
    await redis.del(`${prefix}down`, `${prefix}up`)
    await open('prefix', { prefix })
    await sees(t, alert('Not found'))
  })

  await t.test('a prefix group is added, edited, moved and destroyed', async t => {
    const status = () => getPrefixGroup(redis, 'm:', 'mail')
    await redis.call('XPREFIXSET', 'm:', 'MAXLEN', 9)
    for (const n of [1, 2, 3]) await redis.xadd('m:a', n, 'n', n)
    await open('prefix', { prefix: 'm:' })
    await button('Add group').click()
    await dialog.getByLabel('Name').fill('mail')
    await confirm('Add')
    t.has(await status(), { streams: 1, lag: 0 })
    await button('Move').click()
    await dialog.getByLabel('Time or ID', { exact: true }).fill('2')
    await confirm('Move')
    await button('Edit policy').click()
    await dialog.getByLabel('Holds entries').selectOption('no')
    await confirm('Save')
    t.has(await status(), { lag: 2, hold: 'no' })
    await button('Add group').click()
    await dialog.getByLabel('Name').fill('mail')
    await dialog.getByRole('button', { name: 'Add' }).click()
    await sees(t, 'The prefix has this group already.')
    await dialog.getByRole('button', { name: 'Cancel' }).click()
    await button('Destroy').click()
    await sees(t, 'with its 2 unread and 0 pending entries')
    await confirm('Destroy')
    t.same([await status(), await redis.xinfo('GROUPS', 'm:a')], [null, []])
    await redis.call('XPREFIXDEL', 'm:')
    await redis.del('m:a')
  })

  await t.test('the letters of a prefix show their errors as text, and are redriven or purged one by one', async t => {
    const error = '<b>HTTP 500</b> from the customer'
    await redis.call('XPREFIXSET', 'w:', 'GROUP', 'workers', 'FAIRBY', 'who', 'DEADLETTER', 'w-dead')
    for (let n = 0; n < 3; n++) {
      const header = {
        stream: `w:${n}`,
        id: idAt(n),
        group: 'workers',
        consumer: 'ann',
        deliveries: 3,
        reason: 'nack',
        job: n,
        error,
      }
      const words = Object.entries(header).flatMap(([name, value]) => [`dead.${name}`, value])
      await redis.xadd('w-dead', idAt(10 + n), ...words, 'who', 'acme')
    }
    await redis.xadd('w:1', idAt(5), 'who', 'acme')
    await open('prefix', { prefix: 'w:' })
    await sees(t, '3 dead letters are waiting')
    await sees(t, firstRow(error))
    t.same([await page.locator('b').count(), await page.getByText('dead.error').count()], [0, 0])
    await button(`Redrive letter ${idAt(10)}`).click()
    await confirm('Redrive')
    t.same(await readIds('w:0', 10), [idAt(0)])
    await button(`Purge letter ${idAt(11)}`).click()
    await dialog.getByRole('checkbox').check()
    await confirm('Purge')
    await sees(t, 'Purged 1 dead letter and 1 entry.')

    await button('Pause').click()
    await dialog.getByLabel('Only the stream').fill('w:absent')
    await confirm('Pause')
    t.equal((await getGroupPolicy(redis, 'w:absent', 'workers')).limitedBy, 'pause')
    await button('Pause').click()
    await confirm('Pause')
    await button('Redrive').click()
    await confirm('Redrive')
    await sees(t, 'No dead letters')
    t.equal(await read('w:2', 10), null)
    await button('Resume').click()
    await confirm('Resume')
    t.same(await readIds('w:2', 10), [idAt(2)])
    await redis.call('XPREFIXDEL', 'w:')
    await redis.del('w:0', 'w:1', 'w:2', 'w:absent', 'w-dead')
  })

  await t.test('markup in names and payloads stays text', async t => {
    const markup = (role: string) => `<img src=x onerror=alert(1)><b>${role}</b>"&amp;#?/%2F+`
    const [stream, group, consumer, field, value] = ['stream', 'group', 'consumer', 'field', 'value'].map(markup)
    const literal = async (text: string) => {
      await sees(t, text)
      t.equal(await page.locator('img[onerror], b').count(), 0)
    }
    await redis.xadd(stream, '1-1', field, value)
    await redis.xgroup('CREATE', stream, group, 0)
    await read(stream, 1, group, consumer)
    await open('')
    await literal(group)
    await link(group).click()
    await literal(consumer)
    await link(consumer).click()
    await link('1-1').click()
    await literal(field)
    await literal(value)
    await link(stream).click()
    await button('Trim').click()
    await sees(t, dialog.getByText(stream))
    await page.keyboard.press('Escape')
    await sees(t, button('Trim').and(page.locator(':focus')))
    await page.setViewportSize({ width: 360, height: 700 })
    await literal(value)
    t.equal(await page.evaluate('document.documentElement.scrollWidth'), 360, 'a narrow page does not scroll sideways')
    await page.setViewportSize({ width: 1100, height: 760 })
  })

  await t.test('the keyboard reaches a binary name; the view and theme survive a reload', async t => {
    await redis.xadd(Buffer.from('raw\xff', 'latin1'), '*', 'found', 'by keyboard')
    await page.keyboard.type('t/')
    // Typed by letter, a prefix could show the same row, which the next search would then replace.
    await page.keyboard.insertText('raw')
    await rows.and(page.locator(':only-child')).getByText('raw\\xff').waitFor()
    for (const key of ['Escape', 'j', 'Enter']) await page.keyboard.press(key)
    await sees(t, 'by keyboard')
    await page.reload()
    await sees(t, 'by keyboard')
    t.equal(await page.evaluate('getComputedStyle(document.body).colorScheme'), 'dark')
  })

  await t.test('errors are explained, and a view recovers by itself', async t => {
    await open('stream', { stream: 'absent' })
    await sees(t, alert('Not found'))
    await open('nowhere')
    await sees(t, 'No such page')
    await page.route('**/api/cluster', route => route.abort())
    await link('Cluster').click()
    await sees(t, alert('Connection lost'))
    await page.unrouteAll()
    await sees(t, firstRow(/This node.*Primary/))
    await redis.config('SET', 'min-replicas-to-write', 1)
    await sees(t, 'This node refuses writes')
    await redis.config('SET', 'min-replicas-to-write', 0)
  })

  await t.test('the cluster view renders the shards, roles and lag of a mocked reply', async t => {
    const node = { self: false, online: true, inSync: true, lag: 0 }
    const json: ClusterView = {
      enabled: true,
      ok: true,
      etcdConnected: false,
      writeRefusal: null,
      shards: [
        {
          id: 'a',
          epoch: 4,
          slots: [[0, 99]],
          nodes: [
            { ...node, id: '1', address: 'one:6379', role: 'primary' },
            { ...node, id: '2', address: 'two:6379', role: 'replica', inSync: false, lag: 2048 },
          ],
        },
      ],
    }
    await page.route('**/api/cluster', route => route.fulfill({ json }))
    await open('cluster')
    await sees(t, rows.filter({ hasText: /two:6379.*Replica.*Not in sync.*2,048/ }))
    await sees(t, '100 slots · 0–99 · epoch 4')
    await sees(t, 'cannot reach etcd')
    await sees(t, 'Degraded')
    await page.unrouteAll({ behavior: 'wait' })
  })

  await t.test('cold reads are plotted from a mocked reply', async t => {
    const cold = {
      coldReads: 900,
      blockingColdReads: 7,
      coldReadBytes: 3 << 20,
      coldReadP50Us: 150,
      coldReadP99Us: 800,
    }
    await page.route('**/api/overview*', async route => {
      const json = (await (await route.fetch()).json()) as Overview
      await route.fulfill({ json: { ...json, samples: json.samples.map(sample => ({ ...sample, ...cold })) } })
    })
    await link('Overview').click()
    const figure = (name: string) => page.getByRole('figure', { name, exact: true })
    await sees(t, figure('Cold reads').filter({ hasText: /all 900.*blocking 7/ }))
    await sees(t, figure('Cold read latency').filter({ hasText: /p99 800 µs.*median 150 µs/ }))
    await sees(t, figure('Cold data read').getByText('records 3 MiB'))
    await page.unrouteAll({ behavior: 'wait' })
  })

  await t.test('a read-only user sees only their streams and can change nothing', async t => {
    await seed('public', 1)
    await setGroupPolicy(redis, 'public', 'workers', { deadLetter: 'public:dead' })
    await read('public', 1)
    await redis.acl('SETUSER', 'viewer', 'on', '>look', '%R~public*', '+@read', '+@connection')
    await open('')
    await button('Log out').click()
    await logIn('viewer', 'look')
    await sees(t, 'needs permission to run')
    await sees(t, firstRow('public'))
    t.equal(await rows.count(), 1)
    await link('public / workers').click()
    await link('Pending').click()
    await button('Select page').click()
    await sees(t, button('Deselect 1'))
    for (const name of ['Acknowledge', 'Release', 'Redrive', 'Rewind', 'Pause'])
      t.ok(await button(name).isDisabled(), name)
    await open('stream', { stream: 'public', tab: 'policy' })
    for (const name of ['Add entry', 'Trim', 'Edit policy']) t.ok(await button(name).isDisabled(), name)
    const status = await page.evaluate(
      async body =>
        (await fetch('api/trim', { method: 'POST', headers: { 'content-type': 'application/json' }, body })).status,
      JSON.stringify({ db: 0, stream: 'public', maxLen: 0 }),
    )
    t.same([status, await redis.xlen('public')], [403, 1])
    await open('stream', { stream: 'payments' })
    await sees(t, alert('Not permitted'))
    await redis.acl('DELUSER', 'viewer')
    await open('streams')
    await sees(t, 'its user disabled or deleted')
  })

  await t.test('no page threw, violated the content security policy or made an outside request', async t => {
    t.same(problems, [])
    const licenses = await (await page.request.get('/licenses.txt')).text()
    t.same(licenses.match(/^\S+(?= \d+\.\d+\.\d+$)/gm), ['devalue', 'react', 'react-dom', 'scheduler', 'uplot'])
  })
})

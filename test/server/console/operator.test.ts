// The console calls no failure healthy, its actions take what they announce, and it finds what it reports. All cases
// share one server and one page.

import type { Locator } from 'playwright-core'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { DAY_S, millraceMailbox, StreamDispatchLog, systemClock } from '../../../client/src/mailbox/index.js'
import { serviceOf } from '../../../client/test/mailbox/contract/service.js'
import '../../support/slow-setup.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually } from '../http/fixture.js'
import { startLinked } from '../http/linked.js'
import { endJobs, failAll, jobsLike } from '../http/sample-queue.js'
import { CHROMIUM, launchBrowser, visit } from './browser.js'

const MINUTE_MS = 60_000

t.test('an operator in the console', { skip: CHROMIUM === undefined && 'chromium is not on PATH' }, async t => {
  const clock = new FakeClock(Date.now())
  const { http, redis, run } = await startLinked(t, {}, tempDir(t), { clock })
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  const { page, dialog, button, row, open } = await visit(t, browser, `http://127.0.0.1:${http.port}`)
  await page.route('**/healthz', route => route.fulfill({ json: { state: 'ready', message: '' } }))
  const main = page.locator('main')
  const has = (place: Locator, text: string | RegExp): Promise<void> =>
    place.filter({ hasText: text }).first().waitFor()
  const confirm = (): Promise<void> => dialog.locator('.primary').click()
  const fill = (key: string, length: number): Promise<unknown> =>
    redis.eval(`for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], i, 'n', i) end`, 1, key, length)
  const addJobs = (key: string, ids: string[], delayMs = 0, tenant = 'acme'): Promise<unknown> =>
    run(...ids.map(id => `XJOBADD ${key} ${delayMs} job ${id} tenant ${tenant}`))
  /** Waits for the view's own data, which a button of the previous view must not stand in for. */
  const show = async (view: string, text: string | RegExp): Promise<void> => {
    await open('nowhere')
    await has(main, 'No such page')
    await open(view)
    await has(main, text)
  }
  t.beforeEach(() => run('FLUSHALL'))

  await t.test('failures count although nothing of them waits', async t => {
    const dying = jobsLike('j', 6, () => ({ error: 'down' }))
    for (const key of ['discarded', 'mostly']) await run(`XCFGSET ${key} QUEUE EXHAUSTED DISCARD`)
    for (const key of ['discarded', 'mostly', 'expired', 'moved']) await endJobs(redis, key, dying)
    for (const key of ['mostly', 'moved', 'fine']) await endJobs(redis, key, [{ id: 'lucky' }])
    await run('XTRIM expired:dead MAXLEN 0', 'XCFGSET moved GROUP workers DEADLETTER elsewhere')
    await show('queues', 'fine')
    const rows = page.locator('tbody tr')
    await has(rows, /Warning.*discarded.*The last 6 attempts have failed/)
    await has(rows, /Warning.*expired.*The last 6 attempts have failed/)
    await has(rows, /Warning.*mostly.*6 jobs have died lately, and 1 has succeeded/)
    await has(rows, /Warning.*moved.*6 jobs are dead/)
    await has(rows, /Healthy.*fine/)
    await endJobs(
      redis,
      'discarded',
      jobsLike('ok', 6, () => ({})),
    )
    t.has(await http.get('/api/queue', { db: 0, stream: 'discarded' }), { severity: 'ok' }, 'successes end it')

    await fill('plain', 3)
    await run('XGROUP CREATE plain workers 0', 'XCFGSET plain GROUP workers MAXDELIVER 1 EXHAUSTED DISCARD')
    for (let n = 0; n < 3; n++) await failAll(redis, 'plain')
    await show('group?stream=plain&group=workers', /Warning.*The last 3 entries were given up/)
  })

  await t.test('a lost log is stuck, and the overview counts the shards that it leaves out', async t => {
    const losses = [
      (log: string) => `DEL ${log}`,
      (log: string) => `XTRIM ${log} MAXLEN 1`,
      (log: string) => `XDEL ${log} 3`,
      (log: string) => `XDEL ${log} 2 3 4`,
    ]
    for (let n = 0; n < 8; n++) {
      const keyPrefix = `m${n}:`
      const mailbox = millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix })
      const service = serviceOf(mailbox, new StreamDispatchLog(redis, keyPrefix))
      await service.send('a')
      await service.own()
      for (const id of 'bcd') await service.send(id)
      await run(losses[n % losses.length](`${keyPrefix}mblog:{0}`))
      await t.rejects(service.own(), { name: 'LogLost' })
    }
    await show('', '3 more shards need attention (Stuck: 3)')
    await page.getByText('3 more shards').click()
    await has(row(7, /^Stuck/), 'LogLost')
    t.equal(await page.getByText('fails with LogLost').count(), 8)
  })

  await t.test('the stuck entry is found and handed over, which makes nobody look alive', async t => {
    await fill('s', 300)
    await run('XGROUP CREATE s g 0', 'XREADGROUP GROUP g ann STREAMS s >', 'XGROUP CREATECONSUMER s g silent')
    clock.advance(10 * MINUTE_MS)
    await run(...Array.from({ length: 210 }, (_, n) => `XGROUP CREATECONSUMER s g c${n}`))
    const ids = Array.from({ length: 300 }, (_, n) => n + 1).filter(n => n !== 280)
    await run(`XCLAIM s g bob 0 ${ids.join(' ')} JUSTID`)
    await show('group?stream=s&group=g', 'Stuck')
    await page.getByRole('link', { name: 'Show the entry' }).click()
    await has(row(0, /^280-0/), 'ann')
    for (const [consumer, idle, text] of [
      ['bob', '', /^1-0/],
      ['bob', '5 min', 'No entry matches'],
      ['', '300,000 ms', /^280-0/],
    ] as const) {
      await page.getByLabel('Only of the consumer').fill(consumer)
      await page.getByLabel('Idle for at least').fill(idle)
      await button('Filter').click()
      await has(typeof text === 'string' ? main : page.locator('tbody'), text)
    }
    await has(main, 'Select entries first')
    await page.getByLabel('Select 280-0').check()
    await button('Hand over').click()
    t.notMatch(await dialog.locator('select').textContent(), /ann|silent/)
    await page.getByLabel('Or type its name').fill('ann')
    await has(dialog, /0 entries.*already owns 1 entry/)
    t.ok(await dialog.locator('.primary').isDisabled())
    await page.getByLabel('Or type its name').fill('silent')
    await confirm()
    await has(page.locator('.toast'), 'Handed over 1 entry.')
    const consumers = (await run('XINFO CONSUMERS s g')) as unknown[][]
    t.same(consumers.at(-1), ['name', 'silent', 'pending', 1, 'idle', 10 * MINUTE_MS, 'inactive', -1])
  })

  await t.test('a trim names the dead letters and the groups, and takes only what it has counted', async t => {
    await run('XCFGSET q QUEUE DEADLETTER graveyard')
    await endJobs(
      redis,
      'q',
      jobsLike('j', 3, () => ({ error: 'down' })),
    )
    await show('stream?stream=graveyard', 'ever added')
    await button('Trim').click()
    await page.getByLabel('Newest entries to keep').fill('0')
    await has(dialog, /0 entries.*holds dead letters.*from q\..*nothing is deleted/)
    t.same(await http.post('/api/trim', { db: 0, stream: 'graveyard', maxLen: 0, ackedOnly: true }), { count: 0 })
    await dialog.getByRole('checkbox').uncheck()
    await has(dialog, /3 entries.*destroys its dead job/)

    await fill('s', 1100)
    await run('XGROUP CREATE s slow 0', 'XREADGROUP GROUP slow ann COUNT 4 STREAMS s >', 'XGROUP CREATE s done $')
    await run(
      'XGROUP CREATE s fair 0',
      'XCFGSET s GROUP fair FAIRBY n',
      'XREADGROUP GROUP fair c COUNT 7 NOACK STREAMS s >',
    )
    await show('stream?stream=s', 'ever added')
    await button('Trim').click()
    await page.getByLabel('Newest entries to keep').fill('1,000')
    await has(
      dialog,
      /0 entries.*hold entries back.*slow: 96 unread and 4 pending.*fair: 93 unread and 0 pendingCancel/,
    )
    await dialog.getByRole('checkbox').uncheck()
    await has(dialog, /100 entries.*lose entries.*slow: 96 unread and 4 pending/)
    await run('XACK s slow 1 3')
    await dialog.getByRole('checkbox').check()
    await has(dialog, /2 entries.*First: 1-0.*Last: 3-0/)
    await run('XACK s slow 2 4')
    await confirm()
    await has(page.locator('.toast'), 'Deleted 2 entries.')
    t.same(
      (await redis.xrange('s', '-', '5')).map(([id]) => id),
      ['2-0', '4-0', '5-0'],
    )
  })

  await t.test("a purge takes the tenant's delayed jobs, and nothing that came after its preview", async t => {
    await run('XCFGSET q QUEUE')
    await addJobs('q', ['now'])
    await addJobs('q', ['later', 'soon'], 60 * MINUTE_MS)
    await addJobs('q', ['other'], 60 * MINUTE_MS, 'globex')
    clock.advance(1000)
    await show('group?stream=q&group=workers&tenant=acme', 'Own limits')
    await button('Purge tenant').click()
    await has(dialog, 'This affects 1 entry and 2 delayed jobs')
    await addJobs('q', ['new'])
    await addJobs('q', ['new-later'], 60 * MINUTE_MS)
    await run('XJOBPROMOTE q IDS 1 soon')
    await eventually(async () => (await redis.xlen('q')) === 3)
    await confirm()
    await has(page.locator('.toast'), 'Purged 2 entries and 1 delayed job.')
    const listed = async (state: 'waiting' | 'scheduled'): Promise<string[]> =>
      (await http.get('/api/queue-jobs', { db: 0, stream: 'q', state })).items.map(({ job }) => job)
    t.same([await listed('waiting'), await listed('scheduled')], [['new'], ['other', 'new-later']])
  })

  await t.test('Retry and Run now announce only the jobs that they can move', async t => {
    const dying = (prefix: string, length: number) => jobsLike(prefix, length, () => ({ error: 'down' }))
    await run('XCFGSET q QUEUE BACKOFF 9000000 9000000')
    await endJobs(redis, 'q', dying('kept', 3))
    await run('XCFGSET q GROUP workers EXHAUSTED DISCARD')
    await endJobs(redis, 'q', dying('gone', 4))
    await addJobs('q', ['retry'])
    await failAll(redis, 'q')
    await run('XJOBADD q JOBS REUSE 0 2 job kept0 tenant acme')
    await show('queue?stream=q&tab=dead', '7 dead jobs')
    await button('Select page').click()
    await button('Retry 7 selected').click()
    await has(dialog, /^Retry 2 dead jobs.*leaves out 5 jobs/)
    await button('Cancel').click()
    await button('Deselect').click()
    await button('Retry all').click()
    await has(dialog, /^Retry 2 dead jobs.*leaves out 5 jobs/)
    await confirm()
    await has(page.locator('.toast'), 'Retried 2 dead jobs.')
    await show('queue?stream=q&tab=waiting', '4 waiting jobs')
    await button('Run all now').click()
    await has(dialog, /^Run 1 waiting job.*leaves out 3 jobs/)
    await confirm()
    await has(page.locator('.toast'), 'Brought forward 1 waiting job.')
    t.has(await http.get('/api/queue-span', { db: 0, stream: 'q', state: 'waiting', change: 'promote' }), { count: 0 })
  })

  await t.test('a stream with counters gets no time as an ID, and takes no date for one', async t => {
    await fill('s', 1000)
    await run('XGROUP CREATE s g $')
    await show('stream?stream=s', 'ever added')
    await button('Add entry').click()
    await page.getByLabel('Field 1').fill('note')
    await has(dialog, 'With 1000-1, the number 1001 stays free')
    await dialog.getByLabel('ID').fill('*')
    await confirm()
    await has(dialog, 'Give an ID above 1000-0')
    await dialog.getByLabel('ID').fill('1000-1')
    await confirm()
    await has(page.locator('.toast'), 'Added entry 1000-1.')
    t.equal(await run('XADD s 1001 n 1'), '1001-0')
    await button('Trim').click()
    await page.getByLabel('Trim by').selectOption('position')
    await page.getByLabel('Delete entries before').fill('20270108')
    await has(dialog, 'are not times')
    t.ok(await dialog.locator('.primary').isDisabled())
    await http.post('/api/rewind', { db: 0, stream: 's', group: 'g', from: '900' })
    await show('group?stream=s&group=g', 'Unread (lag)')
    await button('Rewind').click()
    await has(dialog, 'has read up to just before 900-0.')
  })

  await t.test('streams are sorted across pages, and Previous outlasts a reload', async t => {
    const script = `for i = 100, 219 do redis.call('XADD', 's' .. i, 1, 'n', 1) end`
    await redis.eval(script, 0)
    await show('streams', 's149')
    const names = await page.locator('tbody a').allTextContents()
    for (const first of ['s150', 's200']) {
      await button('Next').click()
      await has(row(0, first), first)
      names.push(...(await page.locator('tbody a').allTextContents()))
    }
    t.same(
      names,
      Array.from({ length: 120 }, (_, n) => `s${100 + n}`),
    )
    await page.reload()
    for (const first of ['s150', 's100']) {
      await button('Previous').click()
      await has(row(0, first), first)
    }
  })

  await t.test('pauses, retries and errors are in plain words', async t => {
    await run('XCFGSET q QUEUE BACKOFF 9000000 9000000', 'XADD plain 1 n 1')
    await addJobs('q', ['a', 'b'])
    await failAll(redis, 'q')
    await run(`XCFGSET q GROUP workers PAUSE ${10 ** 13}`)
    await show('group?stream=q&group=workers&tab=policy', /Paused until resumed.*Pending2waiting for another delivery/)
    t.ok(await page.getByText('Ended jobs would run again').isVisible(), 'the reason for a disabled button')
    t.notMatch(await main.textContent(), /115,74|\d{12} ms/)
    await show('queue?stream=plain', 'There is no job queue of this name.')
  })

  await t.test('a refusal ends when the right is granted, and a login ends after 12 hours', async t => {
    await run('XADD s 1 n first', 'ACL SETUSER viewer on >look ~* +@read +@connection -xrange')
    await page.request.post('/api/login', { data: { user: 'viewer', password: 'look' } })
    await page.reload()
    await show('entry?stream=s&id=1-0', /Not permitted.*Your user may not run XRANGE\./)
    await run('ACL SETUSER viewer +xrange')
    await has(main, 'first')
    clock.advance(12 * 60 * MINUTE_MS - MINUTE_MS)
    t.equal((await (await page.request.get('/api/session')).json()).user, 'viewer')
    clock.advance(MINUTE_MS)
    await has(main, 'the login was too old')
    await page.getByLabel('User').fill('viewer')
    await page.getByLabel('Password').fill('look')
    await button('Log in').click()
    await t.resolves(has(main, 'first'), 'the page is back after a new login')
  })
})

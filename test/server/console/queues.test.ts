// The pages of a job queue in a browser, on one server and on a host with several shards.

import { Redis } from 'ioredis'
import type { Cluster } from 'ioredis'
import type { Page } from 'playwright-core'
import t from 'tap'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { encodeValue } from '../../../client/src/delivery/jobs/job-values.js'
import { needsEtcd } from '../../cluster/harness.js'
import { TestHost } from '../../cluster/host/fixture.js'
import { startInProcess } from '../../support/in-process.js'
import '../../support/slow-setup.js'
import { tempDir } from '../../support/temp-dir.js'
import { Http, startHttp } from '../http/fixture.js'
import { endJobs, failAll, jobsLike } from '../http/sample-queue.js'
import { CHROMIUM, launchBrowser, watchedPage } from './browser.js'

const HOUR_MS = 3_600_000
const MARKUP = '<img/src=x>&tab=#é'
const skip = CHROMIUM === undefined && 'chromium is not on PATH'

/** Jobs 0, 3, 6 and 9 are those of acme. */
const failJobs = (redis: Redis | Cluster, key: string, prefix: string) =>
  endJobs(
    redis,
    key,
    jobsLike(prefix, 12, n => ({
      tenant: ['acme', 'acme-eu', 'globex'][n % 3],
      error: n < 8 ? `no answer in ${n} ms` : `order ${n} is gone`,
    })),
  )
const NIGHT_OF_ACME = ['night0', 'night3', 'night6', 'night9']

async function openConsole(t: Test, { port }: Http) {
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  return watchedPage(browser, `http://127.0.0.1:${port}`)
}

/** Clicks a button, and confirms the dialog once it has that title. */
async function act(page: Page, button: string, title: string, meanwhile?: () => unknown): Promise<void> {
  await page.getByRole('button', { name: button, exact: true }).click()
  const dialog = page.getByRole('dialog', { name: title, exact: true })
  await dialog.waitFor().then(meanwhile)
  await dialog.locator('.primary').click()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

/** Five actions: a click, a word, a drag, a click and the confirmation. */
async function retryForAcme(page: Page, queue: string, hoursAgo: readonly [number, number]): Promise<void> {
  await page.goto('/')
  await page.getByRole('link', { name: `dead in ${queue}` }).click()
  await page.getByLabel('Tenant').fill('acme')
  const { x, y, width } = (await page.locator('.day').boundingBox())!
  await page.mouse.move(x + width * (1 - hoursAgo[0] / 24), y + 20)
  await page.mouse.down()
  await page.mouse.move(x + width * (1 - hoursAgo[1] / 24), y + 20)
  await page.mouse.up()
  await act(page, 'Retry all matching', 'Retry 4 dead jobs')
}

async function waitingIn(http: Http, stream: string): Promise<string[]> {
  return (await http.get('/api/queue-jobs', { db: 0, stream, state: 'waiting' })).items.map(({ job }) => job).sort()
}

/** Returns a data directory in which jobs failed 20, 11 and 2 hours ago. */
async function writePastDay(t: Test): Promise<string> {
  const [dir, clock] = [tempDir(t), new FakeClock(Date.now() - 29 * HOUR_MS)]
  const { server, port } = await startInProcess(t, dir, {}, undefined, { clock })
  const redis = new Redis(port, '127.0.0.1')
  for (const prefix of ['noon', 'night', 'morning']) {
    clock.advance(9 * HOUR_MS)
    await failJobs(redis, 'mail', prefix)
  }
  await redis.call('XCFGSET', 'mail', 'GROUP', 'workers', 'CONSUMERTTL', 'NONE')
  redis.disconnect()
  await server.close()
  return dir
}

t.test('a job queue in the console', { skip }, async t => {
  const { http, redis, run } = await startHttp(t, [], await writePastDay(t))
  const { page, problems } = await openConsole(t, http)
  const textOf = (selector: string, hasText: string) => page.locator(selector, { hasText }).innerText()
  const countsOf = async (stream: string) => (await http.get('/api/queue', { db: 0, stream })).counts

  await t.test("last night's failures of one customer are retried, after a restart", async t => {
    await retryForAcme(page, 'mail', [14, 8])
    t.same(await waitingIn(http, 'mail'), NIGHT_OF_ACME)
    await page.getByLabel('Tenant').fill('globex')
    await page.reload()
    t.notMatch(
      await textOf('section:has(tbody)', '4 matching dead jobs'),
      /noon|morning|acme/,
      'the URL has the filter',
    )
    await page.mouse.move(0, 0)
    t.match(await textOf('figure', 'Last 24 hours'), '36 failed attempts')
    await page.getByLabel('Ended since').press('Backspace')
    t.notMatch(await textOf('main', 'is incomplete'), 'Remove all', 'half a time does not widen the filter')
    await page.getByLabel('Ended since').fill('2020-01-01T09:00')
    await page.getByText('8 matching dead jobs').waitFor()
    t.match(page.url(), `since=${Date.UTC(2020, 0)}`, 'a typed time is local')
  })

  await t.test('a queue shows its live workers and its schedules, and can be paused', async t => {
    await run(
      'XREADGROUP GROUP workers bob COUNT 1 STREAMS mail >',
      'XSCHEDULE mail NAME digest EVERY 3600000 job digest',
    )
    await page.goto('/#/queue?stream=mail&tab=workers')
    t.notMatch(await textOf('tbody', 'bob'), 'ann')
    await page.getByRole('link', { name: 'Schedules 1' }).click()
    t.match(await textOf('tbody', 'digest'), 'Every 1 h')
    for (const verb of ['Pause', 'Resume']) {
      await act(page, verb, `${verb} the queue`)
      t.equal((await countsOf('mail')).isPaused, verb === 'Pause')
    }
  })

  await t.test('a cause, a selection and a whole state take the jobs that were shown', async t => {
    await failJobs(redis, 'hooks', 'j')
    await page.goto('/#/queue?stream=hooks')
    await page.getByText('12 dead jobs', { exact: true }).waitFor()
    t.match(await textOf('section', 'Causes'), /8\s+no answer in \* ms.*4\s+order \* is gone/s)
    await failJobs(redis, 'hooks', 'late')
    await act(page, 'Retry the cause order * is gone', 'Retry 4 dead jobs')
    t.same(await waitingIn(http, 'hooks'), ['j10', 'j11', 'j8', 'j9'])
    await page.getByText('20 dead jobs').waitFor()
    for (const id of ['late1', 'j2']) await page.getByLabel(`Select ${id}`, { exact: true }).check()
    await act(page, 'Retry 2 selected', 'Retry 2 dead jobs')
    t.same(await waitingIn(http, 'hooks'), ['j10', 'j11', 'j2', 'j8', 'j9', 'late1'])
    await page.getByRole('link', { name: 'Waiting 6' }).click()
    await page.getByText('6 waiting jobs').waitFor()
    await act(page, 'Remove all', 'Remove 6 waiting jobs')
    t.has(await countsOf('hooks'), { waiting: 0, dead: 18 })
  })

  await t.test('a delayed job, and the retries that match a filter, run now', async t => {
    const add = (delayMs: number, id: string, tenant: string) => `XJOBADD soon ${delayMs} job ${id} tenant ${tenant}`
    await run(
      'XCFGSET soon QUEUE BACKOFF 3600000 3600000',
      add(0, 'a', 'acme'),
      add(0, 'b', 'acme'),
      add(0, 'c', 'globex'),
    )
    await failAll(redis, 'soon')
    await run(add(HOUR_MS, 'later', 'globex'))
    await page.goto('/#/queues')
    t.match(await textOf('tbody tr:has-text("Warning")', 'soon'), /the last 3 attempts have failed.*3 retries/is)
    await page.goto('/#/queue?stream=soon&tab=scheduled')
    await page.getByRole('link', { name: 'later' }).click()
    await act(page, 'Run now', 'Run 1 scheduled job')
    await page.getByText('Brought forward 1 scheduled job.').waitFor()
    await page.goto('/#/queue?stream=soon&tab=waiting')
    await page.getByText('4 waiting jobs, including 3 retries').waitFor()
    await page.getByLabel('Tenant').fill('acme')
    await page.getByText('2 matching waiting jobs').waitFor()
    await act(page, 'Run all matching now', 'Run 2 waiting jobs')
    const due = await redis.xreadgroup('GROUP', 'workers', 'bob', 'STREAMS', 'soon', '>')
    t.same((due as [string, [string, string[]][]][])[0][1].map(([, [, id]]) => id).sort(), ['a', 'b', 'later'])
  })

  await t.test('a cause is written as its errors are', async t => {
    const error = 'cannot open \\\\host\\share'
    await endJobs(redis, 'files', [{ id: 'a', error }])
    await page.goto('/#/queue?stream=files')
    await page.getByRole('link', { name: error, exact: true }).click()
    await page.getByText('1 matching dead job').waitFor()
    await act(page, `Retry the cause ${error}`, 'Retry 1 dead job', async () =>
      t.equal(await textOf('dialog pre', 'Cause'), `Cause: ${error}`),
    )
  })

  await t.test('a job that starts after the running ones were counted is not removed with them', async t => {
    const read = 'XREADGROUP GROUP workers bob COUNT 1 STREAMS busy >'
    await run('XCFGSET busy QUEUE ACKWAIT 600000', 'XJOBADD busy 0 job a', 'XJOBADD busy 0 job b', read)
    await page.goto('/#/queue?stream=busy&tab=running')
    await page.getByText('1 running job').waitFor()
    await act(page, 'Remove all', 'Remove 1 running job', () => run(read))
    t.match(await run('XJOBGET busy a b'), [null, ['state', 'running']])
  })

  await t.test('a long action shows its progress, and can be stopped', async t => {
    await failJobs(redis, 'long', 'j')
    let [calls, release] = [0, (): unknown => undefined]
    const released = new Promise<void>(resolve => (release = resolve))
    await page.route('**/change-matching', async route => {
      if (++calls > 1) await released
      await route.fulfill({ json: { count: 5, next: 'more' } })
    })
    await page.goto('/#/queue?stream=long')
    await page.getByText('12 dead jobs').waitFor()
    const ended = act(page, 'Remove all', 'Remove 12 dead jobs')
    await page.getByText('Removed 5 of 12').waitFor()
    await page.getByRole('button', { name: 'Stop' }).click()
    release()
    await ended
    t.match(await textOf('.toast', 'You stopped'), 'Removed 10 of 12 dead jobs')
    await page.unrouteAll()
  })

  await t.test("a job's page decodes values, shows failures as text, and changes the job", async t => {
    const data = encodeValue({ assetId: 4711, at: new Date(0), note: MARKUP }, 'data')
    await endJobs(redis, 'odd', [
      { id: 'fine', data },
      { id: MARKUP, tenant: MARKUP, name: MARKUP, error: MARKUP, data },
    ])
    await page.goto('/#/job?stream=odd&id=fine')
    t.match(await textOf('section', 'Result'), /"assetId": 4711,\s+"at": Date\("1970/)
    await page.getByRole('link', { name: 'odd' }).click()
    await page.getByLabel('Job name').fill(MARKUP)
    const link = page
      .getByRole('region', { name: '1 matching dead job', exact: true })
      .getByRole('link', { name: MARKUP })
    await link.waitFor()
    t.equal(await page.locator('main img').count(), 0)
    await link.click()
    t.match(await textOf('main', 'newest first'), /"assetId": 4711.*Attempt 1.*Error: <img.*at send \(mail/s)
    t.equal(await page.locator('main img').count(), 0)
    await act(page, 'Retry', 'Retry 1 dead job')
    await act(page, 'Cancel', 'Cancel the job')
    await page.getByText('Cancelled', { exact: true }).waitFor()
    await act(page, 'Remove', 'Remove 1 cancelled job')
    await page.waitForURL(/#\/queue\?/)
    t.has(await countsOf('odd'), { done: 1, waiting: 0, dead: 0, cancelled: 0 })
  })
  t.same(problems, [])
})

t.test("one customer's failures are retried on each shard of a host", { skip: skip || needsEtcd.skip }, async t => {
  const host = await TestHost.reserve(t)
  await host.start(2, ['--http-port', String(host.httpPort)])
  const http = new Http(host.httpPort)
  const { page, problems } = await openConsole(t, http)
  for (const queue of ['a', 'b']) {
    await host.withClient(redis => failJobs(redis, queue, 'night'))
    await retryForAcme(page, queue, [6, 0])
    t.same(await waitingIn(http, queue), NIGHT_OF_ACME)
  }
  const shards = (await http.text('/metrics')).matchAll(/^millrace_queue_failures_total{.*shard="(\d)".* 12$/gm)
  t.same(
    Array.from(shards, match => match[1]),
    ['0', '1'],
  )
  t.same(problems, [])
})

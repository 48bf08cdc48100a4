// The console's pages for somebody on call, in a browser: finding a job, a hung job, a retry and the completion rate.

import t from 'tap'
import '../../support/slow-setup.js'
import { startHttp } from '../http/fixture.js'
import { CHROMIUM, launchBrowser, watchedPage } from './browser.js'

const MARKUP = '<img/src=x>&id=#é'

t.test('jobs in the console', { skip: CHROMIUM === undefined && 'chromium is not on PATH' }, async t => {
  const { http, run } = await startHttp(t)
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  const { page, problems } = await watchedPage(browser, `http://127.0.0.1:${http.port}`)
  const textOf = (selector: string, hasText: string | RegExp) => page.locator(selector, { hasText }).innerText()
  const submit = async (label: string, text: string): Promise<void> => {
    await page.getByLabel(label).fill(text)
    await page.keyboard.press('Enter')
  }
  const jobs = [MARKUP, 'hung', 'retried', 'order-4711', 'order-4712']
  await run(
    'XGROUP CREATE mail g 0 MKSTREAM',
    'XCFGSET mail GROUP g ACKWAIT 400000 DEADLETTER dead',
    'XJOBSET mail g job',
  )
  await run(...jobs.map((job, i) => `XADD mail ${i + 1} job ${job} data {"to":"user${i + 1}"}`))
  await run('XREADGROUP GROUP g ann STREAMS mail >', `XJOBDONE mail g 1 ${MARKUP} 100`)
  await run('MULTI', 'XCLAIM mail g ann 0 2 IDLE 720000 JUSTID', 'XEXTEND mail g ann IDS 1 2', 'EXEC')
  await run(
    'XNACK mail g FAIL IDS 1 3 DELAY 3600000 REASON busy',
    'XNACK mail g FATAL IDS 2 4 5 REASON bounced',
    'XDEL mail 4',
  )

  await page.goto('/')
  await submit('Find a job', MARKUP)
  await page.waitForURL(/#\/job\?/)
  await page.reload()
  t.match(await textOf('main', 'Ran for'), /Done.*Result.*<img\/src=x>.*"to": "user1"/s, 'a job has its own URL')
  t.equal(await page.locator('main img').count(), 0, "users' text stays text")

  await submit('Find a job', 'nobody')
  t.match(await textOf('main', 'No job has this ID'), 'may have expired')

  await submit('Find a job', 'order-4711')
  t.match(await textOf('main', 'user4'), /Dead.*bounced/s, 'a dead job has the payload of its letter')
  await page.getByRole('link', { name: 'Show dead letter' }).click()
  t.notMatch(await textOf('tbody', 'user4'), 'user5')
  await page.getByLabel('Search by').selectOption('JSON member')
  await page.getByLabel('Search in').fill('data')
  await page.getByLabel('JSON pointer').fill('/to')
  await submit('Search for', 'user5')
  t.notMatch(await textOf('tbody', 'user5'), 'user4', 'dead letters are searched by field')

  await page.getByRole('button', { name: 'Redrive', exact: true }).click()
  await page.getByRole('dialog', { name: 'Redrive 1 dead letter' }).getByRole('button', { name: 'Redrive' }).click()
  await page.getByText('Sent back 1 dead letter.').waitFor()
  t.match(
    await run('XJOBGET mail order-4711 order-4712'),
    [
      ['state', 'dead'],
      ['state', 'waiting'],
    ],
    'Redrive follows the search',
  )

  await page.getByRole('link', { name: 'Pending' }).click()
  t.match(await textOf('tbody tr', 'hung'), /ann.*1\d min.*user2/s)
  t.match(await textOf('tbody tr', 'retried'), /Retry due in \d+ min.*busy.*user3/s)
  t.match(await textOf('main', 'Warning'), /pending for 1\d minutes/)
  await run('XACK mail g 3')
  t.match(await textOf('.stats > div', '1 in the last'), /Completed\s+[\d.]+\/s/)
  await run('XEXTEND mail g ann IDS 1 2 PROGRESS 40')
  await page.getByRole('link', { name: 'hung' }).click()
  t.match(await textOf('main', 'Progress'), /Running for\s+1\d min.*40/s)

  await page.goto('/#/stream?stream=mail&contains=user3')
  t.notMatch(await textOf('tbody', 'retried'), 'hung', 'entries are searched too')
  t.strictSame(problems, [])
})

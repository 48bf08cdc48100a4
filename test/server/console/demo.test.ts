import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import type { Test } from 'tap'
import type { GetRoutes, GroupRanking } from '../../../src/http/api.js'
import { closingPort } from '../../support/closing-port.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { within } from '../../support/within.js'

const MAIN = fileURLToPath(new URL('../../../dist/millrace.js', import.meta.url))

function startDemo(t: Test, args: readonly string[] = []) {
  const dir = tempDir(t)
  const child = spawn(process.execPath, [MAIN, 'demo', ...args], { cwd: dir, env: { ...process.env, TMPDIR: dir } })
  t.teardown(() => void child.kill('SIGKILL'))
  return { dir, child, exited: once(child, 'exit'), errors: text(child.stderr) }
}

async function untilTrouble(url: string): Promise<void> {
  for (;;) {
    const { groups = [] } = (await (await fetch(`${url}api/groups`)).json()) as Partial<GroupRanking>
    const { emails, payments, thumbnails } = Object.fromEntries(groups.map(group => [group.stream, group]))
    if (emails?.severity === 'stuck' && payments?.deadLetters > 0 && thumbnails?.reasons.length > 0) return
    await sleep(250)
  }
}

t.test('the demo shows trouble, and leaves nothing behind after Ctrl+C', SLOW, async t => {
  const { dir, child, exited, errors } = startDemo(t)
  const [line] = await within('the URL', once(createInterface(child.stdout), 'line'), 120_000)
  const [url] = /http:\/\/127\.0\.0\.1:\d+\//.exec(line)!
  t.match(await (await fetch(url)).text(), '<title>Millrace')
  await t.resolves(within('stuck, failing and slow groups', untilTrouble(url), 120_000))
  const reply = await fetch(`${url}api/tenants?db=0&stream=reports&group=renderers`)
  const [noisy, ...quiet] = ((await reply.json()) as GetRoutes['/api/tenants']['output']).tenants
  t.equal(noisy.value, 'megacorp')
  t.ok(noisy.waiting > quiet.reduce((sum, { waiting }) => sum + waiting, 0))
  const invoices = async <R extends keyof GetRoutes>(route: R, query = '') =>
    (await (await fetch(new URL(`${route}?db=0&stream=invoices${query}`, url))).json()) as GetRoutes[R]['output']
  t.equal((await invoices('/api/queue-tally', '&state=dead')).causes.length, 3)
  t.ok((await invoices('/api/queue-history')).minutes.length > 90, 'a job queue has a day of history')
  t.equal(readdirSync(dir).length, 1)
  child.kill('SIGINT')
  t.same([await exited, await errors, readdirSync(dir)], [[0, null], '', []])
})

t.test('an invalid or busy port is reported, and leaves nothing behind', SLOW, async t => {
  for (const port of ['65536', String(await closingPort(t))]) {
    const { dir, exited, errors } = startDemo(t, ['--http-port', port])
    t.match(await errors, new RegExp(`^millrace: .*${port}.*\n$`))
    t.same([await exited, readdirSync(dir)], [[1, null], []])
  }
})

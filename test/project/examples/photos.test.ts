// The photo service of the examples: its size, its admin endpoint and its deploys.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import type { Teardown } from '../../support/temp-dir.js'
import { startProgram } from '../docs/running-program.js'

const HOUR_MS = 3_600_000

async function startService(t: Teardown, port: number, workMs: number, graceMs: number) {
  const command = [process.execPath, 'examples/photos/service.mjs', String(port)]
  const { lines, until, stop } = startProgram(t, ['env', `WORK_MS=${workMs}`, `GRACE_MS=${graceMs}`, ...command], '')
  await until(() => lines().length > 0)
  const send = (method: string, path: string, body?: object) =>
    fetch(lines()[0] + path, { method, headers: { connection: 'close' }, body: body ? JSON.stringify(body) : null })
  const call = async <T>(...request: Parameters<typeof send>) => (await (await send(...request)).json()) as T
  const job = (queue: string, id: string) => call<{ state?: string }>('GET', `/${queue}/job?id=${id}`)
  const reaches = (queue: string, id: string, ...states: unknown[]) =>
    until(async () => states.includes((await job(queue, id)).state))
  return { send, call, job, reaches, stop }
}

t.test('the queue code has at most 30 lines, and no other file uses the library', async t => {
  const read = (name: string): string => readFileSync(join(ROOT, 'examples/photos', name), 'utf8')
  t.ok(read('queues.mjs').trimEnd().split('\n').length <= 30)
  t.notMatch(read('service.mjs') + read('handlers.mjs'), /millrace|ioredis/)
})

t.test('the admin endpoint counts, lists, retries, removes and pauses', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  const { send, call, job, reaches, stop } = await startService(t, server.port, 0, HOUR_MS)
  const ids = async (query: string) =>
    (await call<{ id: string }[]>('GET', `/upload/jobs?${query}`)).map(({ id }) => id)
  for (const tenant of ['acme', 'acme-eu']) {
    await call('POST', '/upload/jobs', { id: tenant, tenant, maxDeliver: 1, data: { file: 'a.txt' } })
    await reaches('upload', tenant, 'dead')
  }
  t.match(await job('upload', 'acme'), { failures: [{ message: 'cannot read a.txt', stack: /handlers\.mjs/ }] })
  t.equal((await send('DELETE', '/upload/jobs?state=dead&tennant=acme')).status, 400)
  t.equal((await send('POST', '/unknown/pause')).status, 404)
  t.strictSame(await ids('state=dead&since=2020-01-01'), ['acme-eu', 'acme'])
  t.strictSame(await ids('state=dead&until=2020-01-01'), [])

  await call('POST', '/upload/pause')
  t.equal(await call('POST', '/upload/retry?state=dead&tenant=acme'), 1)
  const counts = await call<object[]>('GET', '/')
  t.equal(counts.length, 20)
  t.has(counts[0], { name: 'upload', waiting: 1, dead: 1, isPaused: true })
  t.equal(await call('DELETE', '/upload/jobs?state=waiting'), 1)
  await call('POST', '/upload/resume')
  for (const id of ['acme', 'acme-eu']) {
    const job = { id, tenant: id, data: { file: 'a.jpg' } }
    t.strictSame(await call('POST', '/upload/jobs', job), { id, isNew: true })
    await reaches('notify', id, 'done')
  }
  t.equal(await stop(), 0)
})

t.test('a deploy finishes a job or hands it on, and costs no attempt', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  const stuck = await startService(t, server.port, HOUR_MS, 0)
  await stuck.call('POST', '/upload/jobs', { id: 'cat', tenant: 'acme', data: { file: 'cat.jpg' } })
  await stuck.reaches('upload', 'cat', 'running')
  const slow = await startService(t, server.port, 300, HOUR_MS)
  t.equal(await stuck.stop(), 0)
  await slow.reaches('scan', 'cat', 'running', 'done')
  t.equal(await slow.stop(), 0)

  const last = await startService(t, server.port, 0, HOUR_MS)
  await last.reaches('notify', 'cat', 'done')
  for (const queue of ['upload', 'scan', 'metadata']) {
    await last.reaches(queue, 'cat', 'done')
    t.has(await last.job(queue, 'cat'), { attempt: 1, tenant: 'acme' }, queue)
  }
  t.equal(await last.stop(), 0)
})

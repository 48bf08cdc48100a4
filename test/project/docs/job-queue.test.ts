// Runs the image service and the test set-up of the guide on JobQueue, as printed.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import t from 'tap'
import { JobQueue } from '../../../src/sdk/delivery/index.js'
import { blocksOf, runProgramOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { startProgram } from './running-program.js'

const PAGE = 'docs/guides/job-queue.md'
const [images, tasks, main] = blocksOf(`${PAGE}#an-image-service`, 'js')

t.test('the image service has at most 25 lines of queue code', async t => {
  const lines = images.trimEnd().split('\n').length
  t.ok(lines <= 25, `it has ${lines} lines`)
})

t.test('the image service joins its children, fails a bad order at once, and stops on SIGTERM', SLOW, async t => {
  const server = await startServer()
  const redis = new Redis(server.port, '127.0.0.1')
  const [orders, children] = ['orders', 'tasks'].map(name => new JobQueue(name, { redis }))
  // A package knows itself by its name only from inside its own directory.
  const directory = mkdtempSync(join(ROOT, 'dist/program-'))
  t.teardown(async () => {
    await Promise.all([orders.close(), children.close()])
    redis.disconnect()
    await server.stop()
    rmSync(directory, { recursive: true })
  })
  for (const [name, text] of Object.entries({ images, tasks, main }))
    writeFileSync(join(directory, `${name}.mjs`), text)
  const node = ['env', `REDIS_URL=redis://127.0.0.1:${server.port}`, process.execPath]
  const service = startProgram(t, [...node, join(directory, 'main.mjs')], '')
  await service.until(() => service.lines().some(line => line.startsWith('done')))
  t.ok(service.lines().includes('done 100 cat-64.png,cat-512.png'))

  const { value: nightly } = await children.schedules().next()
  await children.add(nightly.data)
  await service.until(() => service.lines().includes('deleting old files'))

  await orders.add({ image: 'dog', widths: [] }, { id: 'empty' })
  await t.rejects(orders.result('empty'), { name: 'JobFailedError' })
  t.match(await orders.get('empty'), { state: 'dead', attempt: 1, error: /needs a width/ })
  t.equal((await orders.add({}, { id: 'empty' })).isNew, false)
  t.equal(await redis.xlen('orders:dead'), 1)
  t.equal(await redis.call('XREDRIVE', 'orders', 'workers'), 1)
  t.equal(await service.stop(), 0)
})

t.test('a queue runs on a server inside the test', SLOW, async t => {
  t.equal((await runProgramOf(`${PAGE}#testing`, [])).stdout, '49\n')
})

// The Python producer and worker of the examples, on one queue with Node.js.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import t from 'tap'
import { JobQueue } from '../../../client/src/delivery/index.js'
import { PYTHON, skip } from '../../support/python.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { startProgram } from '../docs/running-program.js'

async function resultOf([program, ...args]: readonly string[], text: string): Promise<unknown> {
  return JSON.parse((await promisify(execFile)(program, [...args, 'add', text], { cwd: ROOT })).stdout)
}

t.test('Python sets a queue up, and each language runs the jobs of the other', { ...SLOW, skip }, async t => {
  const server = await startServer()
  const redis = new Redis(server.port, '127.0.0.1')
  const queue = new JobQueue('words', { redis, encoding: 'json' })
  t.teardown(async () => {
    await queue.close({ graceMs: 0 })
    redis.disconnect()
    await server.stop()
  })
  const python = [PYTHON!, '-B', 'examples/python/words.py', String(server.port)]
  const node = [process.execPath, 'examples/python/words.mjs', String(server.port)]
  const worker = startProgram(t, [...python, 'work'], '')
  const reaches = (id: string, state: string) => worker.until(async () => (await queue.get(id))?.state === state)
  await worker.until(async () => (await redis.exists('words')) === 1)
  t.has(await resultOf(node, 'one two three'), { words: 3, by: 'python' })

  await queue.add({}, { id: 'bad', maxDeliver: 1 })
  await reaches('bad', 'dead')
  t.match((await queue.get('bad', { details: true }))!.failures, [
    { attempt: 1, message: "KeyError('text')", stack: /^Traceback.*count_words/s },
  ])
  t.equal(await redis.xlen('words:dead'), 1)

  const data = { text: 'a b', at: new Date('2026-01-31T12:00Z') }
  await queue.add({ ...data, seconds: 3600 }, { id: 'slow' })
  await reaches('slow', 'running')
  await queue.cancel('slow')
  await queue.add(data, { id: 'next' })
  await reaches('next', 'done')
  t.strictSame(await queue.result('next'), { words: 2, day: '2026-01-31', by: 'python' })
  t.has(await queue.counts(), { waiting: 0, running: 0, done: 2, dead: 1, cancelled: 1 })

  await redis.del('words')
  await worker.until(async () => (await redis.exists('words')) === 1)
  t.equal(await worker.stop(), 0)

  const nodeWorker = startProgram(t, [...node, 'work'], '')
  t.has(await resultOf(python, 'grüß dich'), { words: 2, by: 'node' })
  const listed = []
  for await (const job of queue.jobs({ state: 'done', name: 'count', tenant: 'acme' })) listed.push(job.data)
  t.has(listed, [{ text: 'grüß dich' }])
  t.equal(await nodeWorker.stop(), 0)
})

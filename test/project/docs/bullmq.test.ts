// Moves a BullMQ queue from Redis with the commands and the worker of the guide, as printed but for the ports.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Queue, Worker } from 'bullmq'
import t from 'tap'
import { blocksOf } from '../../support/document-program.js'
import { startRedisServer } from '../../support/redis-server.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { startProgram } from './running-program.js'

const PAGE = 'docs/guides/bullmq.md'
const at = (port: number) => ({ connection: { host: '127.0.0.1', port } })

t.test('finished, waiting and delayed jobs move, also those added during the copy', SLOW, async t => {
  const redis = await startRedisServer(['--repl-diskless-sync-delay', '0'])
  t.teardown(() => redis.stop())
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  const [copy, compare, promote] = blocksOf('docs/guides/migration.md#migrate-live', 'sh')
  const shell = async (script: string): Promise<string> => {
    const ported = script.replace(/\b63(79|80)\b/g, port => String(port === '6379' ? redis.port : server.port))
    const text = `millrace() { dist/millrace.js "$@"; }\n${ported}`
    return (await promisify(execFile)('sh', ['-c', text], { cwd: ROOT, timeout: 120_000 })).stdout
  }

  const before = new Queue('mails', at(redis.port))
  const first = await before.add('mail', { to: 'ann' })
  const oldWorker = new Worker('mails', async () => 'sent from Redis', at(redis.port))
  await new Promise(resolve => oldWorker.once('completed', resolve))
  await oldWorker.close()
  await before.add('mail', { to: 'bob' })
  const delayed = await before.add('mail', { to: 'dan' }, { delay: 3_600_000 })
  await shell(copy)
  await before.add('mail', { to: 'cat' }, { priority: 1 })
  await before.close()
  t.match(await shell(compare), /no differences/)
  t.match(await shell(promote), /^OK\nOK\n$/)

  const command = [process.execPath, '--input-type=module', '-', String(server.port)]
  const worker = startProgram(t, command, blocksOf(PAGE, 'js')[0])
  const after = new Queue('mails', at(server.port))
  t.teardown(() => after.close())
  await worker.until(() => worker.lines().length === 2)
  t.equal((await after.getJob(first.id!))?.returnvalue, 'sent from Redis')
  await (await after.getJob(delayed.id!))!.promote()
  await worker.until(async () => (await after.getCompletedCount()) === 4)
  t.equal(await worker.stop(), 0)
  t.same(worker.lines(), ['sent to bob', 'sent to cat', 'sent to dan'])
})

// Runs the Python worker with the commands that the examples' page gives.

import { execFileSync } from 'node:child_process'
import { Redis } from 'ioredis'
import t from 'tap'
import { cancel } from '../../../client/src/delivery/index.js'
import { blocksOf } from '../../support/document-program.js'
import { PYTHON, skip } from '../../support/python.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { startProgram } from './running-program.js'

const PAGE = 'examples/README.md'

t.test('the worker sends mails, buries a poison job, outlasts a crash and cancels', { ...SLOW, skip }, async t => {
  const dir = tempDir(t)
  let server = await startServer({ dir })
  t.teardown(() => server.kill9())
  const { port } = server
  const cli = (input: string): string => execFileSync('redis-cli', ['-p', String(port)], { input }).toString()
  const worker = startProgram(t, [PYTHON!, 'examples/python/worker.py', String(port)], '')
  const printed = (start: string): string[] => worker.lines().filter(line => line.startsWith(start))

  cli(blocksOf(PAGE, '')[0])
  await worker.until(() => printed('sent').length === 2 && printed('failed').length === 3)
  t.same(printed('sent').sort(), ['sent to ann', 'sent to bob'])
  await worker.until(() => cli('XLEN mails:dead\nXLEN mails\n') === '1\n0\n')
  t.match(cli('XRANGE mails:dead - +\n'), /dead\.deliveries\n3\n.*dead\.error\nJSONDecodeError.*\{poison/s)

  await server.kill9()
  server = await startServer({ dir, port })
  t.equal(cli('XREDRIVE mails senders\n'), '1\n')
  await worker.until(() => printed('failed').length === 6)

  const redis = new Redis(port, '127.0.0.1')
  t.teardown(() => redis.disconnect())
  const id = (await redis.xadd('mails', '*', 'json', '{"to": "slow", "seconds": 3600}'))!
  await worker.until(
    () =>
      /cmdstat_xextend/.test(cli('INFO commandstats\n')) && cli(`XSTATUS mails senders IDS 1 ${id}\n`) === 'running\n',
  )
  await cancel(redis, 'mails', 'senders', id)
  await worker.until(() => printed('aborted slow').length === 1)
  t.equal(await worker.stop(), 0)
})

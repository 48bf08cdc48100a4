// The tools print names from the data and the command line without their control characters.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'

const NAME = 'marker\x1b[2J\x07\x9b\r\u202e'

t.test('tables, JSON and errors', SLOW, async t => {
  const server = await startServer()
  const client = await RespClient.connect(server.port)
  t.teardown(async () => {
    client.close()
    await server.stop()
  })
  await client.text('XGROUP', 'CREATE', Buffer.from(NAME), Buffer.from(NAME), 0, 'MKSTREAM')
  await client.text('SAVE')
  for (const args of [
    ['stats', server.dir],
    ['stats', server.dir, '--json'],
    ['worker', '--port', String(server.port), '--count', '1'],
    ['check', join(server.dir, NAME)],
  ]) {
    const { stdout, stderr } = spawnSync(process.execPath, [join(ROOT, 'dist/millrace.js'), ...args], {
      encoding: 'utf8',
    })
    t.match(stdout + stderr, 'marker', args[0])
    t.notMatch(stdout + stderr, /(?!\n)[\p{Cc}\p{Bidi_Control}]/u, args[0])
  }
})

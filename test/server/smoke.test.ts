// One pass through everything that depends on the Node version: addon, Lua, checkpoint thread, recovery and tools.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { RespClient } from '../support/resp-client.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

const MAIN = fileURLToPath(new URL('../../dist/millrace.js', import.meta.url))

t.test('the built server writes, checkpoints, recovers from a kill and passes its check', async t => {
  const dir = tempDir(t)
  const first = await startServer({ dir })
  t.teardown(() => first.kill9())
  const writer = await RespClient.connect(first.port)
  const fill = "for i = 1, 5000 do redis.call('XADD', KEYS[1], i, 'f', string.rep('x', 1000)) end return 1"
  t.equal(await writer.text('EVAL', fill, '1', 's'), ':1\r\n')
  t.equal(await writer.text('XGROUP', 'CREATE', 's', 'g', '0'), '+OK\r\n')
  t.equal(await writer.text('SAVE'), '+OK\r\n')
  t.equal(await writer.text('MEMORY', 'PURGE'), '+OK\r\n')
  t.match(await writer.text('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', '1', 'STREAMS', 's', '>'), '1-0')
  writer.close()
  await first.kill9()

  const second = await startServer({ dir })
  t.teardown(() => second.kill9())
  const reader = await RespClient.connect(second.port)
  t.equal(await reader.text('XLEN', 's'), ':5000\r\n')
  t.equal(await reader.text('XACK', 's', 'g', '1-0'), ':1\r\n')
  t.match(await reader.text('XRANGE', 's', '2500', '2500'), 'x'.repeat(1000))
  reader.close()
  t.equal(await second.stop(), 0)
  t.notMatch(first.output() + second.output(), /unrecognized flag|illegal value|\(node:\d+\)/)
  t.has(spawnSync(MAIN, ['check', dir], { encoding: 'utf8' }), { status: 0, stderr: '' })
})

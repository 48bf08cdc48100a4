// Under a data limit, a script or transaction that does not fit is refused while its changes can still be stored.

import { spawnSync } from 'node:child_process'
import { connect } from 'node:net'
import t from 'tap'
import { dataLimit } from '../support/data-limit.js'
import { RespClient } from '../support/resp-client.js'
import { SLOW } from '../support/slow.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'

const DATA_LIMIT = dataLimit(400_000_000)
const ENDLESS = "local v = ('v'):rep(10000) while true do redis.call('XADD', 'log', '*', 'f', v) end"
// The copies that verify a checkpoint would need memory too.
delete process.env.MILLRACE_VERIFY_CHECKPOINTS

t.test('what does not fit is refused, and the rest is stored and replayed', { ...SLOW, timeout: 300_000 }, async t => {
  if (spawnSync('prlimit', [DATA_LIMIT, 'true']).status !== 0) return t.skip('prlimit cannot limit memory here')
  const options = { dir: tempDir(t), args: ['--memory-budget', '256mb'], through: ['prlimit', DATA_LIMIT] }
  const server = await startServer(options)
  t.teardown(() => server.kill9())
  const client = await RespClient.connect(server.port)
  t.match(await client.text('EVAL', ENDLESS, 0), /^-OOM/)
  const length = await client.text('XLEN', 'log')
  t.ok(Number(length.slice(1)) > 1000, length)
  t.equal(await client.text('SAVE'), '+OK\r\n')
  await server.kill9()

  const again = await startServer(options)
  t.teardown(() => again.kill9())
  const after = await RespClient.connect(again.port)
  t.equal(await after.text('XLEN', 'log'), length)
  const value = Buffer.alloc(500_000)
  await after.text('MULTI')
  for (let i = 0; i < 120; i++) await after.text('RPUSH', 'list', value)
  t.match(await after.text('EXEC'), /^-EXECABORT .* OOM/)
  t.equal(await after.text('EXISTS', 'list'), ':0\r\n')
})

t.test('a result or a payload that does not fit is refused, and a replay reads no reply', SLOW, async t => {
  const limit = dataLimit(300_000_000)
  if (spawnSync('prlimit', [limit, 'true']).status !== 0) return t.skip('prlimit cannot limit memory here')
  const options = { dir: tempDir(t), args: ['--memory-budget', '256mb'] }
  const unlimited = await startServer(options)
  t.teardown(() => unlimited.kill9())
  const filler = await RespClient.connect(unlimited.port)
  // These take no memory until they are read from the store.
  await filler.lines(['SETRANGE a 400000000 x', 'SETRANGE b 400000000 x'])
  await filler.text('EVAL', "for i = 1, 3000 do redis.call('SADD', 's', ('v'):rep(40000) .. i) end", 0)
  await unlimited.stop()

  const server = await startServer({ ...options, through: ['prlimit', limit] })
  t.teardown(() => server.kill9())
  const client = await RespClient.connect(server.port)
  for (const line of [
    `MIGRATE 127.0.0.1 ${server.port} a 1 1`,
    'SORT s ALPHA',
    'SUNIONSTORE out s',
    'ZUNIONSTORE out 1 s',
  ]) {
    t.match(await client.lines([line, 'EXISTS out']), [/^-OOM/, ':0'], line)
  }
  await server.kill9()

  const again = await startServer(options)
  t.teardown(() => again.kill9())
  const unread = connect(again.port, '127.0.0.1').on('error', () => {})
  unread.resume().write('GETSET a 1\r\nSET b 1 GET\r\n')
  const watcher = await RespClient.connect(again.port)
  await until('both are replaced', async () => (await watcher.text('STRLEN', 'b')) === ':1\r\n')
  unread.destroy()
  await again.kill9()
  const last = await startServer({ ...options, through: ['prlimit', limit] })
  t.teardown(() => last.kill9())
  t.equal(await (await RespClient.connect(last.port)).text('MGET', 'a', 'b'), '*2\r\n$1\r\n1\r\n$1\r\n1\r\n')
})

// A disk whose syncs do not end: the server says so, holds what the disk would have to keep, and goes on afterwards.

import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { metric, onFreePort } from '../server/http/fixture.js'
import { RespClient } from '../support/resp-client.js'
import { SLOW } from '../support/slow.js'
import { stallingDisks } from '../support/stalling-disk.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'

const STALLED = /# The disk is stalled: a sync has not ended for \d+ s/
/** Too large for the main thread to sync. */
const LARGE = 'x'.repeat(40_000)

async function start(t: Test, policy: string) {
  const [disk, dir] = [stallingDisks(t)(), tempDir(t)]
  const args = ['--appendfsync', policy, '--sync-stall-timeout', '1']
  const [server, http] = await onFreePort(port =>
    startServer({ dir, through: disk.through, args: [...args, '--http-port', String(port)] }),
  )
  t.teardown(() => server.kill9())
  const get = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${http.port}${path}`)
    return { status: response.status, text: await response.text() }
  }
  const connect = async () => {
    const client = await RespClient.connect(server.port)
    t.teardown(() => client.close())
    return client
  }
  const shows = (state: string) => until(state, async () => (await get('/readyz')).text.includes(`"${state}"`))
  /** Sends a command on a connection of its own. */
  const send = async (...words: string[]) => {
    const reply = (await connect()).text(...words)
    const sent = { reply, hasReply: false }
    reply.then(
      () => (sent.hasReply = true),
      () => undefined,
    )
    return sent
  }
  const postponed = async (count: number) => {
    const client = await connect()
    await until(async () => (await client.text('INFO', 'clients')).includes(`blocked_clients:${count}\r`))
    await turn()
  }
  return { disk, dir, server, get, connect, shows, send, postponed }
}

t.test('under everysec, a stall is reported, writes wait and reads go on', async t => {
  const { disk, server, get, connect, shows, send, postponed } = await start(t, 'everysec')
  const client = await connect()
  disk.stall()
  t.equal(await client.text('XADD', 's', '1-0', 'f', 'v'), '$3\r\n1-0\r\n')
  await shows('disk-stalled')
  t.equal((await get('/readyz')).status, 503)
  t.equal((await get('/healthz')).status, 200)
  const scrape = (await get('/metrics')).text
  t.ok(metric(scrape, 'sync_age_seconds')! >= 1)
  t.equal(metric(scrape, 'state{state="disk-stalled"}'), 1)
  t.match(await client.text('INFO', 'storage'), /write_fault:\r\n[^]*sync_age_ms:\d{4,}\r\nsync_stalled:1\r/)
  await until(() => STALLED.test(server.output()))

  const writes = [await send('XADD', 's', '2-0', 'f', 'v'), await send('EVAL', "return redis.call('INCR', 'n')", '0')]
  await postponed(2)
  t.equal(await client.text('XLEN', 's'), ':1\r\n')
  t.notOk(writes.some(({ hasReply }) => hasReply))
  disk.resume()
  t.same(await Promise.all(writes.map(({ reply }) => reply)), ['$3\r\n2-0\r\n', ':1\r\n'])
  await shows('ready')
  await until(() => /The disk has answered a sync after \d+ s/.test(server.output()))
})

t.test('writes go on without a timeout, and under appendfsync no', SLOW, async t => {
  const { disk, connect, shows, send, postponed } = await start(t, 'everysec')
  const client = await connect()
  disk.stall()
  await client.text('SET', 'k', 'v')
  for (const [name, off, on] of [
    ['sync-stall-timeout', '0', '1'],
    ['appendfsync', 'no', 'everysec'],
  ]) {
    await shows('disk-stalled')
    const write = await send('SET', 'k', name)
    await postponed(1)
    await client.text('CONFIG', 'SET', name, off)
    t.equal(await write.reply, '+OK\r\n', name)
    await client.text('CONFIG', 'SET', name, on)
  }
})

t.test('under always, nobody sees an unsynced write, and a new connection gets INFO', SLOW, async t => {
  const { disk, get, connect, shows, send, postponed } = await start(t, 'always')
  disk.stall()
  const write = await send('SET', 'k', LARGE)
  await shows('disk-stalled')
  const reads = [await send('STRLEN', 'k'), await send('EVAL_RO', "return redis.call('STRLEN', 'k')", '0')]
  await postponed(2)
  t.match(await (await connect()).text('INFO', 'storage'), /sync_stalled:1/)
  t.ok(metric((await get('/metrics')).text, 'sync_age_seconds')! >= 1)
  t.notOk([write, ...reads].some(({ hasReply }) => hasReply))
  disk.resume()
  t.same(await Promise.all([write, ...reads].map(({ reply }) => reply)), ['+OK\r\n', ':40000\r\n', ':40000\r\n'])
})

t.test('a stall of the main thread is logged while it lasts', SLOW, async t => {
  const { disk, server, get, connect, shows, send } = await start(t, 'always')
  const client = await connect()
  // The first sync includes the directory, so another thread runs it.
  await client.text('SET', 'k', 'v')
  disk.stall()
  const write = await send('SET', 'k', 'w')
  await until(() => /^\d+ \d{4}-[\d-]+T[\d:]+\.\d{3}Z # The disk is stalled: /m.test(server.output()))
  t.equal((await get('/readyz')).status, 503)
  disk.resume()
  t.equal(await write.reply, '+OK\r\n')
  await shows('ready')
})

t.test("a checkpoint's sync can stall too", SLOW, async t => {
  const { disk, connect, shows, send } = await start(t, 'no')
  await (await connect()).text('SET', 'k', 'v')
  disk.stall('data.mdb')
  const save = await send('SAVE')
  await shows('disk-stalled')
  disk.resume()
  t.equal(await save.reply, '+OK\r\n')
  await shows('ready')
})

t.test('a shutdown waits for the disk, and keeps exactly the acknowledged writes', SLOW, async t => {
  const { disk, dir, server, connect, shows, send, postponed } = await start(t, 'everysec')
  disk.stall()
  await (await connect()).text('SET', 'early', 'v')
  await shows('disk-stalled')
  const write = await send('SET', 'late', 'v')
  await postponed(1)
  const exit = server.stop()
  await t.rejects(write.reply)
  disk.resume()
  t.equal(await exit, 0)
  const again = await startServer({ dir })
  t.teardown(() => again.kill9())
  const client = await RespClient.connect(again.port)
  t.equal(await client.text('KEYS', '*'), '*1\r\n$5\r\nearly\r\n')
  client.close()
})

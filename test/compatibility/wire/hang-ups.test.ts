// A client sends commands and ends its connection while the server has yet to get to them.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import type { ConfigValues } from '../../../src/config/config.js'
import '../../support/slow-setup.js'
import { NEEDS_OPENSSL, startTlsServer } from '../../unit/net/tls/fixture.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { ENDINGS, sendAndHangUp, untilClients } from '../../support/hang-up.js'
import { startInProcess } from '../../support/in-process.js'
import { reservePort } from '../../support/ports.js'
import { encodeCommand, RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'

const device = emptyKernelCache(t)
const MIB = 1024 * 1024

/** Sixty entries are enough for a long reply. */
async function addLongStream(client: RespClient, entries = 60): Promise<void> {
  const value = Buffer.alloc(20_000)
  await Promise.all(Array.from({ length: entries }, (_, i) => client.command('XADD', 'long', `${i + 1}-1`, 'f', value)))
}

async function start(t: Test, values: Partial<ConfigValues> = {}) {
  const running = await startInProcess(t, tempDir(t), values)
  const admin = await running.connect()
  return {
    ...running,
    admin,
    /** A client that the server has accepted. */
    async open(): Promise<RespClient> {
      const client = await running.connect()
      await client.command('PING')
      return client
    },
    async chill(): Promise<void> {
      await unloadEverything(running.server)
      device.clear()
    },
    gone: () => untilClients(running.server, 1),
  }
}

/** Fetches do not end until the returned function is called. */
function holdFetches(): () => void {
  let release!: () => void
  const released = new Promise<void>(resolve => (release = resolve))
  device.inFlightMax = 0
  device.duringFetch = () => released
  return release
}

async function turns(): Promise<void> {
  for (let i = 0; i < 20; i++) await turn()
}

const FIRST: Record<string, string> = {
  'a cold write': 'APPEND cold x\r\n',
  'a cold transaction': 'MULTI\r\nAPPEND cold x\r\nEXEC\r\n',
  'a cold script': `EVAL "return redis.call('APPEND', 'cold', 'x')" 0\r\n`,
  'a blocking command that finds cold data': 'BLMOVE list list LEFT RIGHT 0\r\n',
  'a long reply': 'XRANGE long - +\r\nXRANGE long - +\r\n',
  'a checkpoint': 'SAVE\r\n',
  'a reload': 'DEBUG RELOAD\r\n',
}

for (const appendfsync of ['everysec', 'always'] as const) {
  const endings = appendfsync === 'always' ? (['half-close'] as const) : ENDINGS
  await t.test(`the commands behind a wait for the server run, with appendfsync ${appendfsync}`, async t => {
    const { admin, open, chill, gone, server } = await start(t, { appendfsync })
    await admin.lines(['SET cold x', 'RPUSH list a', 'SET count 0'])
    await addLongStream(admin)
    let count = 0
    for (const [name, first] of Object.entries(FIRST)) {
      for (const ending of endings) {
        const client = await open()
        await chill()
        const replies = await sendAndHangUp(client, `PING\r\n${first}INCR count\r\nINCR count\r\nINCR co`, ending)
        await gone()
        count += 2
        t.equal(await admin.text('INCRBY', 'count', 0), `:${count}\r\n`, `${name}, ${ending}`)
        if (ending === 'half-close') t.ok(replies.toString('latin1').endsWith(`:${count - 1}\r\n:${count}\r\n`))
      }
    }
    t.equal(await admin.text('STRLEN', 'cold'), `:${1 + 3 * endings.length}\r\n`)
    t.same([server.longReplies.started, server.longReplies.count], [2 * endings.length, 0])
  })
}

await t.test('a large request runs, and the command behind it', async t => {
  const { admin, open } = await start(t)
  const bytes = Buffer.concat([encodeCommand(['SET', 'large', Buffer.alloc(5 * MIB)]), encodeCommand(['INCR', 'n'])])
  t.equal(String(await sendAndHangUp(await open(), bytes, 'half-close')), '+OK\r\n:1\r\n')
  t.equal(await admin.text('STRLEN', 'large'), `:${5 * MIB}\r\n`)
})

await t.test('a pipeline beyond client-query-buffer-limit waits in the socket while a key is fetched', async t => {
  const { admin, open, chill, server } = await start(t, { clientQueryBufferLimit: MIB })
  await admin.command('SET', 'cold', 'x')
  const client = await open()
  await chill()
  const release = holdFetches()
  const appends = String(encodeCommand(['APPEND', 's', 'x'.repeat(10_000)])).repeat(300)
  const sent = sendAndHangUp(client, `GET cold\r\n${appends}`, 'half-close')
  const buffered = () => Math.max(...Array.from(server.sessions(), session => session.queryBufferBytes))
  await until(() => buffered() > MIB)
  await turns()
  t.ok(buffered() <= MIB + 64 * 1024)
  release()
  t.match(String(await sent), /:3000000\r\n$/)

  const blocked = await open()
  blocked.send(`BLPOP nothing 0\r\n${'PING\r\n'.repeat(MIB / 4)}`)
  t.equal((await blocked.closed()).length, 0, 'the limit still closes a blocked client')
})

await t.test('a cold command buffers 1 MiB of its pipeline, and the rest once the command blocks', async t => {
  const { admin, open, chill, server } = await start(t)
  await admin.command('XADD', 'cold', '1', 'f', 'v')
  const client = await open()
  await chill()
  const release = holdFetches()
  const appends = String(encodeCommand(['APPEND', 's', 'x'.repeat(10_000)])).repeat(300)
  client.send(`XREAD BLOCK 0 STREAMS cold 1\r\n${appends}`)
  const buffered = () => Math.max(...Array.from(server.sessions(), session => session.queryBufferBytes))
  await until(() => buffered() > MIB)
  await turns()
  t.ok(buffered() <= MIB + 64 * 1024)
  release()
  await until(() => buffered() === appends.length)
  await admin.command('XADD', 'cold', '2', 'f', 'v')
  for (let i = 0; i < 300; i++) await client.reply()
  t.equal(String(await client.reply()), ':3000000\r\n')
})

for (const ending of ENDINGS) {
  await t.test(`other clients run within a long pipeline that has waited, and all of it runs: ${ending}`, async t => {
    const { admin, open, chill, gone } = await start(t)
    await admin.command('SET', 'cold', 'x')
    const client = await open()
    await chill()
    const release = holdFetches()
    const sent = sendAndHangUp(client, `GET cold\r\n${'INCR n\r\n'.repeat(4000)}`, ending)
    await until(() => device.inFlightMax > 0)
    await turns()
    release()
    const counts = new Set<string>()
    while (!counts.has(':4000\r\n')) counts.add(await admin.text('INCRBY', 'n', '0'))
    t.ok(counts.size > 3, `${counts.size} counts were seen`)
    await sent
    await gone()
  })
}

await t.test('a pause that begins after a hang-up between two batches drops no command', async t => {
  const { admin, open, server } = await start(t)
  const client = await open()
  const increments = 'INCR n\r\n'.repeat(150_000)
  client.send(`BLPOP go 0\r\n${increments}`)
  await until(() => Array.from(server.sessions()).some(session => session.queryBufferBytes === increments.length))
  await admin.command('RPUSH', 'go', '1')
  const sent = sendAndHangUp(client, '', 'half-close')
  await turns()
  await admin.command('CLIENT', 'PAUSE', '100000', 'WRITE')
  await turns()
  t.notMatch(await admin.text('GET', 'n'), '150000')
  await admin.command('CLIENT', 'UNPAUSE')
  await sent
  t.match(await admin.text('GET', 'n'), '150000')
})

await t.test('the commands behind a reply that nobody reads run when it is given up', async t => {
  const { admin, open, gone } = await start(t, { replyStallTimeout: 1 })
  await addLongStream(admin)
  const client = await open()
  client.socket.pause()
  client.send(`${'XRANGE long - +\r\n'.repeat(100)}INCR n\r\n`)
  await gone()
  t.equal(await admin.text('GET', 'n'), '$1\r\n1\r\n')
})

await t.test('a wait for other clients ends with the input, and so do the commands behind it', async t => {
  const { admin, open, chill, gone } = await start(t)
  await admin.lines(['SET count 0', 'XGROUP CREATE s g $ MKSTREAM'])
  let count = 0
  for (const blocking of ['BLPOP list 0', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >', 'WAIT 1 0']) {
    for (const ending of ENDINGS) {
      const client = await open()
      await chill()
      await sendAndHangUp(client, `INCR count\r\n${blocking}\r\nINCR count\r\n`, ending)
      await gone()
      t.equal(await admin.text('INCRBY', 'count', 0), `:${++count}\r\n`, `${blocking}, ${ending}`)
    }
  }
  t.match(await admin.text('INFO', 'clients'), /blocked_clients:0/)
})

await t.test('a reader that was woken before its input ended is served', async t => {
  const { admin, open, chill } = await start(t, { packedMaxBytes: 0 })
  await addLongStream(admin, 3)
  const client = await open()
  client.send('XREAD COUNT 1 BLOCK 0 STREAMS s 0\r\n')
  await until(async () => (await admin.text('INFO', 'clients')).includes('blocked_clients:1'))
  await chill()
  await admin.command('RENAME', 'long', 'renamed')
  const release = holdFetches()
  await admin.command('RENAME', 'renamed', 's')
  t.ok(device.inFlightMax > 0, 'the entry is being fetched')
  const replies = await sendAndHangUp(client, 'INCR n\r\n', 'half-close')
  release()
  t.match(String(replies), /1-1[^]*:1\r\n$/)
})

await t.test('CLIENT PAUSE drops the commands of a client that hangs up during it, but not before it', async t => {
  const { admin, open, chill, gone } = await start(t)
  await admin.command('SET', 'n', 0)
  const [early, late] = [await open(), await open()]
  await chill()
  const release = holdFetches()
  const answered = sendAndHangUp(early, 'INCR n\r\nINCR n\r\n', 'half-close')
  await until(() => device.inFlightMax > 0)
  await turns()
  await admin.command('CLIENT', 'PAUSE', 600_000, 'WRITE')
  release()
  t.equal(String(await sendAndHangUp(late, 'PING\r\nINCRBY n 100\r\nPING\r\n', 'half-close')), '+PONG\r\n')
  await until(async () => /flags=b/.test(await admin.text('CLIENT', 'LIST')))
  await admin.command('CLIENT', 'UNPAUSE')
  t.equal(String(await answered), ':1\r\n:2\r\n')
  await gone()
})

const NEEDS_PEERNAME = { skip: process.env.EMULATED === '1' && 'qemu-user refuses the socket option SO_PEERNAME' }

await t.test(
  'protected mode lets in a local client that has reset its connection before it was accepted',
  NEEDS_PEERNAME,
  async t => {
    const { admin } = await start(t)
    await admin.command('CONFIG', 'SET', 'protected-mode', 'yes')
    // The server shares this thread, so it accepts nothing until the client has exited.
    const client = `const socket = require('node:net').connect(${admin.socket.remotePort}, '127.0.0.1', () =>
    socket.write('INCR n\\r\\n', () => socket.resetAndDestroy()))`
    execFileSync('node', ['-e', client], { env: { PATH: process.env.PATH } })
    await until(async () => (await admin.text('EXISTS', 'n')) === ':1\r\n')
    t.match(await admin.text('INFO', 'stats'), /^rejected_connections:0\r$/m)
  },
)

await t.test('a Unix socket loses no command', async t => {
  const path = join(tempDir(t), 'test.sock')
  const { admin, chill, gone } = await start(t, { unixsocket: path, port: await reservePort() })
  await admin.command('SET', 'n', 0)
  for (const ending of ['half-close', 'close'] as const) {
    const client = await RespClient.connect(0, { path })
    await client.command('PING')
    await chill()
    await sendAndHangUp(client, 'PING\r\nINCR n\r\nINCR n\r\n', ending)
    await gone()
  }
  t.equal(await admin.text('GET', 'n'), '$1\r\n4\r\n')
})

await t.test('TLS loses no command', NEEDS_OPENSSL, async t => {
  const { server, open } = await startTlsServer(t)
  const admin = open()
  await admin.lines(['SET n 0'])
  await addLongStream(admin)
  for (const ending of ['half-close', 'close'] as const) {
    const client = open()
    await client.command('PING')
    await unloadEverything(server)
    device.clear()
    await sendAndHangUp(client, 'INCR n\r\nXRANGE long - +\r\nINCR n\r\n', ending)
    await untilClients(server, 1)
  }
  t.equal(await admin.text('GET', 'n'), '$1\r\n4\r\n')
})

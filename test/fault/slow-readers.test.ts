// All that unread replies keep counts against one bound. A client is closed only if it has stopped reading, or if
// its own view fills the disk.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { adding, entries, run } from '../support/long-stream.js'
import { reservePort } from '../support/ports.js'
import { encodeCommand, RespClient } from '../support/resp-client.js'
import { noise, sized } from '../support/seeded.js'
import { SlowReader } from '../support/slow-reader.js'
import { SLOW } from '../support/slow.js'
import { MEASURES_MEMORY, startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'

const MIB = 1 << 20
const BUDGET = 256 * MIB
const NOISE = noise(2 * MIB)
const QUOTA_MIB = sized(50, 150)
/** Entries of a reply that exceeds what is read at once, and the kernel's buffers: 4 MiB each. */
const ARCHIVED = sized(3000, 8000)
const FEED = `feed MAXLEN ${sized(650, 2000)} *`

async function started(t: Test, flags = '', port = 0) {
  const args = `--bind 127.0.0.1 --memory-budget ${BUDGET} --appendfsync no ${flags}`.trim().split(' ')
  const server = await startServer({ args, port })
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.stop()))
  const stat = async (name: string) => Number(new RegExp(`${name}:(\\d+)`).exec(await client.text('INFO', 'all'))![1])
  /** Adds entries of 10 KB that do not compress, and returns the refusals. */
  const churn = async (head: string, mib: number): Promise<string[]> => {
    const refusals: string[] = []
    for (let n = 0; n < mib; n++) {
      const add = (i: number) =>
        client.text('XADD', ...head.split(' '), 'f', NOISE.subarray(i * 9000, i * 9000 + 10_000))
      const replies = await Promise.all(Array.from({ length: 100 }, (_, i) => add(i)))
      refusals.push(...replies.filter(reply => reply.startsWith('-')))
    }
    return refusals
  }
  const reader = async (line: string, place: number | string = server.port): Promise<SlowReader> => {
    const slow = await SlowReader.over(t, place)
    slow.send(...line.split(' '))
    return slow
  }
  const diskMib = (): number => parseInt(execFileSync('du', ['-sm', server.dir], { encoding: 'utf8' }))
  return { server, client, stat, churn, reader, diskMib }
}

t.test(
  'stopped readers of changing data keep to the bound until they time out',
  { ...SLOW, ...MEASURES_MEMORY },
  async t => {
    const { server, client, stat, churn, reader } = await started(t, '--reply-stall-timeout 0')
    let peakBytes = 0
    // A reader keeps only the pages that no checkpoint has stored, so the number that fills the bound varies.
    for (let i = 0; i < sized(9, 30) || (i < 60 && (await stat('replies_waiting')) === 0); i++) {
      t.same(await churn('feed MAXLEN 1500 *', 15), [])
      await reader('XRANGE feed - +')
      await until(async () => (await stat('long_replies_started')) + (await stat('replies_waiting')) > i)
      peakBytes = Math.max(peakBytes, server.residentBytes())
    }
    t.equal(await stat('reply_kept_bytes_max'), BUDGET / 4)
    t.ok((await stat('reply_kept_bytes')) <= BUDGET / 4)
    t.same([await stat('slow_reader_disconnections'), (await stat('replies_waiting')) > 0], [0, true])
    await client.text('CONFIG', 'SET', 'reply-stall-timeout', 1)
    await until(
      'all have had their turn',
      async () => (await stat('replies_waiting')) + (await stat('long_replies_running')) === 0,
    )
    t.match(server.output(), /Client id=\d+ addr=\S+ is closed, because it has read nothing for 1 s/)
    t.equal(await stat('long_replies_pinned_bytes'), 0)
    t.ok(peakBytes < 1.5 * BUDGET, `${peakBytes} bytes`)
  },
)

t.test('a slow reader keeps its reply while other data churns under a quota', SLOW, async t => {
  const { client, stat, churn, reader, diskMib } = await started(t, `--max-disk-bytes ${QUOTA_MIB}mb`)
  await run(client, [...adding('archive', 1, ARCHIVED), 'SAVE'])
  const slow = await reader('XRANGE archive - +')
  await until(async () => (await stat('long_replies_running')) === 1)
  await run(client, adding('archive', ARCHIVED + 1, ARCHIVED + 100))
  t.same(await churn(FEED, 2 * QUOTA_MIB), [])
  t.ok(diskMib() < QUOTA_MIB, `${diskMib()} MiB`)
  t.ok((await slow.read(entries(1, ARCHIVED).length)) === entries(1, ARCHIVED))
  t.equal(await stat('slow_reader_disconnections'), 0)
})

for (const change of ['XDEL archive 2800-1', 'XTRIM archive MAXLEN 10', 'FLUSHALL']) {
  t.test(`after ${change}, a reply copies the little that it still needs, and frees the disk`, SLOW, async t => {
    const { client, stat, churn, reader, diskMib } = await started(t, `--max-disk-bytes ${QUOTA_MIB}mb`)
    await run(client, [...adding('archive', 1, 3000), 'SAVE'])
    const slow = await reader('XRANGE archive - +')
    await until(async () => (await stat('long_replies_running')) === 1)
    await run(client, [change, ...adding('archive', 3001, 3100)])
    t.same(await churn(FEED, (4 * QUOTA_MIB) / 3), [])
    t.ok(diskMib() < QUOTA_MIB, `${diskMib()} MiB`)
    t.ok((await slow.read(entries(1, 3000).length)) === entries(1, 3000))
    t.equal(await stat('slow_reader_disconnections'), 0)
  })
}

t.test('a view that needs much of what was deleted ends before it fills the disk', SLOW, async t => {
  const { server, client, stat, churn, reader, diskMib } = await started(t, `--max-disk-bytes ${QUOTA_MIB}mb`)
  await run(client, [...adding('archive', 1, 9000), 'SAVE'])
  const slow = await reader('XRANGE archive - +')
  await until(async () => (await stat('long_replies_running')) === 1)
  await run(client, ['XTRIM archive MAXLEN 10'])
  t.same(await churn(FEED, (4 * QUOTA_MIB) / 3), [])
  t.ok(diskMib() < QUOTA_MIB, `${diskMib()} MiB`)
  t.equal(await stat('slow_reader_disconnections'), 1)
  t.match(server.output(), /is closed, because the old data that its reply needs fills the disk/)
  t.ok(entries(1, 9000).startsWith(await slow.toEnd()))
})

t.test('a slow reader gets a string that is larger than the bound, also just after it was written', SLOW, async t => {
  const { client, stat, reader } = await started(t)
  const value = Buffer.concat(Array(sized(38, 48)).fill(NOISE))
  await client.text('SET', 'large', value)
  const slow = await reader('GET large')
  await client.text('SAVE')
  await until('the reply keeps no copy', async () => (await stat('long_replies_pinned_bytes')) === 0)
  t.ok((await stat('reply_kept_bytes')) < BUDGET / 4)
  const reply = `$${value.length}\r\n${value.latin1Slice()}\r\n`
  t.ok((await slow.read(reply.length)) === reply)
  t.equal(await stat('slow_reader_disconnections'), 0)
})

t.test('every command that returns a string sends a large one in parts', SLOW, async t => {
  const { client, stat, reader } = await started(t)
  // The three values that the commands replace or delete exceed the bound together.
  const value = Buffer.concat(Array(sized(14, 40)).fill(NOISE))
  const bulk = `$${value.length}\r\n${value.latin1Slice()}\r\n`
  const replies = {
    'MGET small a none small b small': `*6\r\n$1\r\ns\r\n${bulk}$-1\r\n$1\r\ns\r\n${bulk}$1\r\ns\r\n`,
    'GETEX a EX 1000': bulk,
    'GETSET b new': bulk,
    'SET c new GET': bulk,
    'GETDEL d': bulk,
  }
  for (const key of ['a', 'b', 'c', 'd']) await client.text('SET', key, value)
  await run(client, ['SET small s', 'SAVE'])
  const readers = []
  for (const line of Object.keys(replies)) {
    readers.push(await reader(line))
    await until(async () => (await stat('long_replies_running')) === readers.length)
  }
  await run(client, ['SET small t', 'SAVE'])
  for (const [i, [line, reply]] of Object.entries(replies).entries()) {
    t.ok((await readers[i].read(reply.length)) === reply, line)
  }
  t.equal(await client.text('MGET', 'b', 'c', 'd'), '*3\r\n$3\r\nnew\r\n$3\r\nnew\r\n$-1\r\n')
  t.match(await client.text('TTL', 'a'), /^:\d{3,4}\r/)
  t.match(await client.text('MGET', ...Array(1000).fill('a')), /^-OOM/)
  t.ok((await client.command('GETSET', 'a', value.subarray(1))).latin1Slice() === bulk, 'with a large new value')
  t.equal(await stat('slow_reader_disconnections'), 0)
})

t.test('a pipeline waits while its replies are unread, and then finishes', SLOW, async t => {
  const { client, stat, reader } = await started(t)
  await run(client, adding('s', 1, 300))
  const count = sized(40, 200)
  const slow = await reader('XRANGE s - +')
  for (let i = 1; i < count; i++) slow.send('XRANGE', 's', '-', '+')
  slow.send('SET', 'finished', '1')
  await until(async () => (await stat('reply_kept_bytes')) > 0)
  await sleep(300)
  t.equal(await client.text('EXISTS', 'finished'), ':0\r\n')
  t.ok((await stat('reply_kept_bytes')) < 8 * MIB)
  const wanted = entries(1, 300)
  for (let i = 0; i < count; i++) if ((await slow.read(wanted.length)) !== wanted) return void t.fail(`reply ${i}`)
  t.equal(await slow.read(5), '+OK\r\n')
})

t.test('the commands behind replies that are never read run in the end', SLOW, async t => {
  const { client, stat, reader } = await started(t, '--reply-stall-timeout 1')
  await run(client, adding('s', 1, 100))
  const slow = await reader('XRANGE s - +')
  for (let i = 1; i < 100; i++) slow.send('XRANGE', 's', '-', '+')
  slow.send('SET', 'finished', '1')
  await until(async () => (await client.text('EXISTS', 'finished')) === ':1\r\n')
  t.equal(await stat('slow_reader_disconnections'), 1)
})

for (const first of ['PING', 'XRANGE s - +']) {
  t.test(`a client that writes more than the bound behind ${first} before it reads finishes`, SLOW, async t => {
    const { client, reader } = await started(t)
    await run(client, adding('s', 1, ARCHIVED))
    const slow = await reader(first)
    const text = 'x'.repeat(10_000)
    const part = Buffer.concat(
      Array(100)
        .fill([encodeCommand(['SET', 'k', text]), encodeCommand(['GET', 'k'])])
        .flat(),
    )
    for (let i = 0; i < 80; i++) await new Promise(resolve => slow.socket.write(part, () => setTimeout(resolve, 30)))
    const wanted = (first === 'PING' ? '+PONG\r\n' : entries(1, ARCHIVED)) + `+OK\r\n$10000\r\n${text}\r\n`.repeat(8000)
    t.ok((await slow.read(wanted.length)) === wanted)
  })
}

t.test(
  'a prompt reader and small reads go on while stopped readers, subscribed or not, keep their replies',
  SLOW,
  async t => {
    const { server, client, stat, reader } = await started(t)
    await run(client, adding('s', 1, 300))
    const range = () => client.text('XRANGE', 's', '-', '+', 'COUNT', 20)
    await range()
    for (let i = 0; i < 200; i++) {
      const slow = await reader('HELLO 3')
      slow.send('SUBSCRIBE', 'news')
      for (let n = 0; n < 10; n++) slow.send('XRANGE', 's', '-', '+')
    }
    await until('the memory is short', async () => (await stat('replies_waiting')) > 100)
    const fresh = await RespClient.connect(server.port)
    t.teardown(() => fresh.close())
    t.same([await fresh.text('XLEN', 's'), await range()], [':300\r\n', entries(1, 20)])
    t.same([await stat('slow_reader_disconnections'), (await stat('reply_kept_bytes')) <= BUDGET / 4], [0, true])
  },
)

t.test('only a reader that takes nothing counts as stalled', SLOW, async t => {
  const { client, stat, reader } = await started(t, '--reply-stall-timeout 4')
  await run(client, adding('s', 1, 8000))
  const [steady] = [await reader('XRANGE s - +'), await reader('XRANGE s - +')]
  // This frees less of the kernel's send buffer than would make the socket writable again.
  const timer = setInterval(() => steady.socket.read(15_000), 50)
  await until('the stopped reader is closed', async () => (await stat('slow_reader_disconnections')) > 0)
  await sleep(5000)
  clearInterval(timer)
  t.equal(await stat('slow_reader_disconnections'), 1)
  t.ok((await steady.read(entries(1, 8000).length)) === entries(1, 8000))
})

t.test('a stepped read finishes beside more than a thousand slow replies', SLOW, async t => {
  // Over TCP, the kernel would take megabytes of each reply.
  const path = join(tempDir(t), 'socket')
  const flags = `--memory-budget 8gb --stream-step-entries 100 --unixsocket ${path}`
  const { client, stat, reader } = await started(t, flags, await reservePort())
  const delivery = 'XREADGROUP GROUP g c COUNT 1500 STREAMS s >'
  await run(client, [...adding('s', 1, 3000), 'XGROUP CREATE s g 0', delivery, delivery, 'SAVE'])
  // A Unix socket refuses connections beyond its backlog.
  for (let running = 50; running <= 1050; running += 50) {
    for (let i = 0; i < 50; i++) await reader('XRANGE s - +', path)
    await until(async () => (await stat('long_replies_running')) === running)
  }
  const reply = await client.text(...'XREADGROUP GROUP g c STREAMS s 0'.split(' '))
  t.ok(reply === `*1\r\n*2\r\n$1\r\ns\r\n${entries(1, 3000)}`)
})

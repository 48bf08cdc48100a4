// A stream whose first entries are far larger than its mean entry. They do not fit in the server's memory together, so
// every read of them is streamed, shortened or refused.

import { spawnSync } from 'node:child_process'
import { connect } from 'node:net'
import t from 'tap'
import { dataLimit } from '../../support/data-limit.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const DATA_LIMIT = dataLimit(512 << 20)
const LARGE_BYTES = 1 << 20
/**
 * A reply that is built needs the large entries twice, in their pages and in its buffers, which the limit does not
 * allow. By the mean entry, their number would make a short reply.
 */
const [LARGE, SMALL] = sized([240, 80_000], [600, 500_000])
const ALL = `COUNT ${LARGE}`

/** Sends the lines, and gives the size and the beginning of their replies without keeping the rest. */
function drain(port: number, lines: string): Promise<{ bytes: number; head: string }> {
  return new Promise((resolve, reject) => {
    const replies = { bytes: 0, head: '' }
    const socket = connect(port, '127.0.0.1', () => socket.write(`${lines.replaceAll('; ', '\r\n')}\r\nQUIT\r\n`))
    socket.on('data', chunk => {
      if (replies.bytes < 200) replies.head += chunk.latin1Slice(0, Math.min(chunk.length, 200))
      replies.bytes += chunk.length
    })
    socket.on('error', reject).on('close', () => resolve(replies))
  })
}

t.test('ranges beside, around and between large entries', async t => {
  const client = await (await startInProcess(t, tempDir(t))).connect()
  const ids = [2, 4, 6]
  for (const id of ids) {
    await client.text('XADD', 's', `${id}-0`, 'f', 'v'.repeat(id === 4 ? 1 : LARGE_BYTES + 1))
    for (const [from, to] of [0, 2, 3, 5, 7].flatMap(from => [0, 1, 3, 6, 9].map(to => [from, to]))) {
      const head = `*${ids.filter(one => one <= id && one >= from && one <= to).length}\r\n`
      t.equal((await client.text('XRANGE', 's', from, to)).slice(0, 4), head)
      t.equal((await client.text('XREVRANGE', 's', to, from)).slice(0, 4), head)
    }
    t.equal(await client.text('XREAD', 'STREAMS', 's', id), '*-1\r\n')
  }
})

t.test('reads are sized by the entries that they take', { ...SLOW, timeout: 600_000 }, async t => {
  if (spawnSync('prlimit', [DATA_LIMIT, 'true']).status !== 0) return t.skip('prlimit cannot limit memory here')
  const args = ['--memory-budget', '256mb', '--appendfsync', 'no']
  const server = await startServer({ dir: tempDir(t), args, through: ['prlimit', DATA_LIMIT] })
  t.teardown(() => server.kill9())
  const client = await RespClient.connect(server.port)
  t.teardown(() => client.close())
  const large = Buffer.alloc(LARGE_BYTES, 'v')
  for (let i = 1; i <= LARGE; i++) await client.text('XADD', 's', `${i}-0`, 'f', large)
  const addSmall = "for i = 1, 10000 do redis.call('XADD', 's', '*', 'f', 'v') end"
  for (let i = 0; i < SMALL; i += 10_000) await client.text('EVAL', addSmall, 0)
  await client.lines(['XGROUP CREATE s g 0', 'XGROUP CREATE s other 0', 'XGROUP CREATE s fair 0', 'SAVE'])

  const ranges = [`XRANGE s - + ${ALL}`, `XREVRANGE s ${LARGE} - ${ALL}`, `XREAD ${ALL} STREAMS s 0`]
  const unread = `XREADGROUP GROUP other ann ${ALL} STREAMS s >`
  const history = `XREADGROUP GROUP g ann ${ALL} STREAMS s 0`
  const listing = `XINFO STREAM s FULL ${ALL}`
  const streamed = async () => Number(/long_replies_started:(\d+)/.exec(await client.text('INFO', 'all'))![1])
  for (let left = LARGE; left > 0; left -= 7) {
    const { bytes } = await drain(server.port, `XREADGROUP GROUP g ann COUNT ${left} STREAMS s >`)
    t.equal(Math.floor(bytes / LARGE_BYTES), Math.min(left, 7), 'a delivery stops below 8 MiB')
  }
  for (const line of [...ranges, listing, history]) {
    const before = await streamed()
    t.ok((await drain(server.port, line)).bytes > LARGE * LARGE_BYTES, `${line} sends all`)
    t.ok((await streamed()) > before, `${line} is streamed`)
  }

  const manyKeys = `XREAD COUNT 1 MAXCOUNT ${LARGE} STREAMS ${'s '.repeat(LARGE)}${'0 '.repeat(LARGE)}`
  for (const line of ranges) {
    t.ok(
      (await drain(server.port, `MULTI; ${line}; EXEC`)).bytes > LARGE * LARGE_BYTES,
      `a transaction streams ${line}`,
    )
  }
  const atomic = [unread, history].map(line => `MULTI; ${line}; EXEC`)
  for (const line of [...atomic, `XREAD MAXCOUNT ${LARGE} STREAMS s 0`, manyKeys]) {
    t.match((await drain(server.port, line)).head, /-OOM /, `${line.slice(0, 60)} is refused`)
  }
  t.match(await client.text('XPENDING', 's', 'other'), /^\*4\r\n:0\r\n/, 'the refused read has delivered nothing')

  await client.lines(['XGROUP CREATE s limited 0', 'XCFGSET s GROUP limited MAXPENDING 2'])
  const limited = await drain(server.port, `MULTI; XREADGROUP GROUP limited ann ${ALL} STREAMS s >; EXEC`)
  t.equal(Math.floor(limited.bytes / LARGE_BYTES), 2, 'a policy keeps its read small')

  /** The garbage of earlier replies can leave no memory for even one entry. A collection must end that refusal. */
  const served = async (line: string): Promise<number> => {
    for (let attempt = 1; ; attempt++) {
      await client.text('MEMORY', 'PURGE')
      const { bytes, head } = await drain(server.port, line)
      if (!head.startsWith('-OOM') || attempt === 5) return bytes
    }
  }

  // Each of these reads is small, and together they are not.
  const manyTimes = `STREAMS ${'s '.repeat(LARGE / 3)}${'> '.repeat(LARGE / 3)}`
  const claimed = await served(`XREADGROUP GROUP g carl COUNT 3 CLAIM 0 ${manyTimes}`)
  t.ok(claimed > LARGE_BYTES && claimed < LARGE * LARGE_BYTES, `many claims get some entries: ${claimed} bytes`)

  await client.text('XCFGSET', 's', 'GROUP', 'fair', 'FAIRBY', 'tenant')
  for (const read of ['g bob CLAIM 0', 'other bob CLAIM 0', 'fair bob']) {
    const bytes = await served(`XREADGROUP GROUP ${read} ${ALL} STREAMS s >`)
    t.ok(bytes > LARGE_BYTES && bytes < LARGE * LARGE_BYTES, `${read} gets some entries: ${bytes} bytes`)
  }
  t.equal(await client.text('XLEN', 's'), `:${LARGE + SMALL}\r\n`)
})

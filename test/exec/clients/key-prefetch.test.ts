import t from 'tap'
import { KEYS_MIN, prefetchKeys, REST_COMMANDS } from '../../../src/exec/clients/key-prefetch.js'
import { hashName } from '../../../src/keyspace/key-table.js'
import { Stream } from '../../../src/types/stream/stream.js'
import { startInProcess } from '../../support/in-process.js'
import { encodeCommand } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'

const pipeline = (lines: string[]) => Buffer.concat(lines.map(line => Buffer.from(encodeCommand(line.split(' ')))))
const times = (length: number, line: (i: number) => string) => Array.from({ length }, (_, i) => line(i))

function look(bytes: Buffer, size = KEYS_MIN) {
  const hashes: number[] = []
  const prefetch = (all: Int32Array, count: number) => void hashes.push(...all.subarray(0, count))
  return { commands: prefetchKeys({ size, prefetch }, bytes, 0, bytes.length), hashes }
}

t.test('the first arguments of the next whole commands are asked for', async t => {
  const bytes = pipeline(['GET a', 'PING', 'SET b 1', 'GET b', 'GET c'])
  t.same(look(bytes), { commands: 5, hashes: ['a', 'b', 'c'].map(hashName) })
  t.same(look(bytes.subarray(0, -1)), { commands: 4, hashes: ['a', 'b'].map(hashName) })
  t.same(look(Buffer.from('GET a\r\nGET b\r\n')), { commands: 0, hashes: [] })
  t.equal(look(pipeline(times(40, i => `GET ${i}`))).hashes.length, 16)
})

t.test('it rests among few keys, and where one key comes again and again', async t => {
  const rest = { commands: REST_COMMANDS, hashes: [] }
  t.same(look(pipeline(['GET a', 'GET b']), KEYS_MIN - 1), rest)
  t.same(look(pipeline(times(9, () => 'GET a'))), rest)
})

t.test('a pipeline over values of any state is looked ahead in, and answers and counts as ever', async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const ask = async (lines: string[]) => {
    const client = await connect()
    client.send(pipeline(lines))
    const replies: string[] = []
    while (replies.length < lines.length) replies.push(String(await client.reply()))
    return replies
  }
  await ask([...times(KEYS_MIN, i => `SET k${i} v`), ...times(40, i => `XADD s${i} 1 f v`), 'HSET h f v'])
  await ask(['DEBUG RELOAD', 'XGROUP CREATE empty g 0 MKSTREAM', 'CONFIG RESETSTAT'])
  const prefetches = t.capture(Stream.prototype, 'prefetch', Stream.prototype.prefetch)
  for (const id of [2, 3, 4]) {
    const adds = times(40, i => `XADD s${i} ${id} f v`)
    const replies = await ask([...adds, 'GET k1', 'GET none', 'HLEN h', 'XLEN empty'])
    t.same(replies, [...times(40, () => `$3\r\n${id}-0\r\n`), '$1\r\nv\r\n', '$-1\r\n', ':1\r\n', ':0\r\n'])
  }
  t.ok(prefetches().length > 100)
  t.match((await ask(['INFO stats']))[0], /keyspace_hits:9\r\nkeyspace_misses:3\r/)
})

// A replica against a primary that sends seeded mutations of a valid stream. It must stay up, keep a directory that
// reopens, and apply nothing that failed a checksum. REPLICATION_MUTATIONS sets the number per reader.

import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { crc32c } from '../../../src/native/crc32c.js'
import { updateCrc64 } from '../../../src/native/rdb.js'
import { RECORD } from '../../../src/native/journal-write.js'
import { CHUNK_BYTES, encodeFrame, FrameType } from '../../../src/replication/frames.js'
import type { Store } from '../../../src/storage/store.js'
import { newEpoch } from '../../../src/storage/wal/history.js'
import { RecordBuffer } from '../../../src/storage/wal/journal-record.js'
import { encodeSegmentHeader } from '../../../src/storage/wal/journal-segment.js'
import { encodeCommand } from '../../support/resp-client.js'
import { seeded, sized } from '../../support/seeded.js'
import '../../support/slow-setup.js'
import { info, startNode, until } from './harness.js'

const MUTATIONS = Number(process.env.REPLICATION_MUTATIONS ?? sized(12, 30))
const rng = seeded()
t.comment(`SEED=${rng.seed}`)

const replica = await startNode(t)
const journal = () => (replica.server.durability as Store).sink.journal

/** Has the replica take `stream` as the answer to PSYNC. Returns why the link ended. */
async function feed(stream: Buffer, isMillrace = true): Promise<string> {
  // Each stream has its own listener, which answers only its first connection: a retry must not take another's.
  let connections = 0
  const primary = createServer({ allowHalfOpen: true }, socket => {
    const isFirst = connections++ === 0
    socket.on('error', () => undefined).on('end', () => socket.destroy())
    socket.on('data', bytes => {
      if (!isFirst || socket.writableEnded) return
      if (bytes.includes('PSYNC')) socket.end(stream)
      else socket.write(bytes.includes('millrace') && !isMillrace ? '-ERR unknown\r\n' : '+OK\r\n')
    })
  })
  await once(primary.listen(0, '127.0.0.1').unref(), 'listening')
  await replica.say(`REPLICAOF 127.0.0.1 ${(primary.address() as AddressInfo).port}`)
  let error: string | undefined
  await until('the link ends', async () => (error = (await info(replica.client)).master_link_last_error) !== undefined)
  await replica.say('REPLICAOF NO ONE')
  primary.close()
  return error!
}

function mutated(bytes: Buffer): Buffer {
  const at = rng.below(bytes.length)
  const flipped = Buffer.of(bytes[at] ^ (1 << rng.below(8)))
  const inserted = rng.pick([
    flipped,
    flipped,
    Buffer.alloc(0),
    rng.bytes(rng.between(1, 8)),
    Buffer.from('99999999999'),
  ])
  return Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + rng.pick([1, 1, 1, 4, bytes.length]))])
}

const COMMANDS = [
  'XADD s 1-1 f v',
  'XGROUP CREATE s g 0',
  'XCLAIM s g c 0 1-1 FORCE',
  'HSET h f v',
  'STAGE 1 0 abc',
  'STAGED 1 1 2 SET k ',
  'XNODELIMITS 10 100',
  'ZADD z 1 m',
].map(line => line.split(' '))

/** One record for each command, with valid checksums over whatever `alter` makes of its effects. */
function journalStream(commands: readonly string[][], alter = (body: Buffer) => body): Buffer {
  const { nextSequence, epoch } = journal()
  const frames = commands.map((command, i) => {
    const records = new RecordBuffer()
    records.begin(nextSequence + i, 1)
    records.add(0, command)
    records.end()
    const bytes = Buffer.concat([
      records.bytes.subarray(0, RECORD.EFFECTS),
      alter(records.bytes.subarray(RECORD.EFFECTS, records.used)),
    ])
    bytes.writeUInt32LE(bytes.length, RECORD.LENGTH)
    bytes.writeUInt32LE(crc32c(bytes, RECORD.SEQUENCE, bytes.length), RECORD.CRC)
    return encodeFrame(FrameType.Records, bytes)
  })
  const header = encodeFrame(FrameType.Epoch, encodeSegmentHeader(nextSequence, newEpoch(epoch)))
  return Buffer.concat([Buffer.from('+CONTINUE\r\n'), header, ...frames])
}

function checkpointStream(file: Buffer): Buffer {
  const frames: Buffer[] = [Buffer.from(`+CHECKPOINT ${file.length}\r\n`)]
  for (let at = 0; at < file.length; at += CHUNK_BYTES)
    frames.push(encodeFrame(FrameType.File, file.subarray(at, at + CHUNK_BYTES)))
  return Buffer.concat(frames)
}

async function reopens(): Promise<boolean> {
  const digest = await replica.say('DEBUG DIGEST')
  return (await replica.say('DEBUG LOADAOF', 'DEBUG DIGEST')) === `OK ${digest}` && replica.stopped.length === 0
}

t.test('damaged frames: only the records before the damage are applied', async t => {
  const seen = new Set<string>()
  for (let i = 0; i < MUTATIONS; i++) {
    await replica.say('SET k a')
    const stream = journalStream([...'bcde'].map(letter => ['APPEND', 'k', letter]))
    await feed(i === 0 ? stream : mutated(stream))
    seen.add(await replica.say('GET k'))
  }
  t.same(
    [...seen].filter(value => !'abcde'.startsWith(value)),
    [],
  )
  t.ok(seen.has('abcde') && seen.size > 1)
})

t.test('malformed effects under valid checksums', async t => {
  for (let i = 0; i < MUTATIONS; i++) {
    await replica.say('FLUSHALL')
    await feed(journalStream(COMMANDS, body => (i > 0 && rng.chance(0.2) ? mutated(body) : body)))
    if (i === 0) t.equal(await replica.say('DBSIZE', 'GET k'), '4 abc')
  }
  t.match(await feed(journalStream([['SHUTDOWN']])), /unsupported command 'SHUTDOWN'/)
  t.ok(await reopens())
})

t.test('a damaged command stream of a Redis primary', async t => {
  const lines = [
    'SELECT 0',
    'SET k v',
    'PING',
    'MULTI',
    'XADD s 1-1 f v',
    'RPUSH l a',
    'EXEC',
    'REPLCONF GETACK *',
    'PUBLISH c m',
  ]
  const stream = Buffer.concat([Buffer.from('+CONTINUE\r\n'), ...lines.map(line => encodeCommand(line.split(' ')))])
  const run = async (bytes: Buffer): Promise<string> => {
    await replica.say('FLUSHALL')
    replica.server.replication.reached({ id: 'a'.repeat(40), offset: 0, database: 0 }, journal().nextSequence - 1)
    await feed(bytes, false)
    return replica.say('DBSIZE')
  }
  t.equal(await run(stream), '3')
  t.equal(await run(stream.subarray(0, stream.indexOf('EXEC'))), '1', 'half a transaction is not applied')
  for (let i = 0; i < MUTATIONS; i++) await run(mutated(stream))
  t.ok(await reopens())
})

t.test('a full sync that fails, in transit or while loading, leaves the old data', async t => {
  await replica.say('FLUSHALL', 'SET theirs 1', 'PEXPIREAT theirs 99999999999999', 'SAVE')
  const file = readFileSync(join(replica.dir, 'store/data.mdb'))
  await replica.say('FLUSHALL', 'SET stored 1', 'SAVE', 'SET journaled 2')
  const stream = checkpointStream(file)
  for (let i = 0; i < MUTATIONS / 4; i++) {
    const bytes = mutated(stream)
    if (!bytes.includes(stream.subarray(stream.indexOf('\n')))) await feed(bytes)
  }
  t.match(await feed(checkpointStream(rng.bytes(20_000))), /damaged/)
  t.match(await feed(Buffer.from('+CHECKPOINT 999999999999999\r\n')), /bytes of disk/)
  const unloadable = Buffer.from(file)
  for (let at = 0; (at = file.indexOf('theirs', at + 1)) > 0;) unloadable[at + 'theirs'.length + 2] ^= 1
  t.match(await feed(checkpointStream(unloadable)), /checksum/)
  t.equal(await replica.say('MGET stored journaled theirs'), '1 2 nil')
  t.notOk(existsSync(join(replica.dir, 'store/incoming')))
  t.ok(await reopens())
  await feed(stream)
  t.equal(await replica.say('MGET stored journaled theirs'), 'nil nil 1')
})

t.test('a corrupt or truncated RDB file leaves the old data', async t => {
  await replica.say('FLUSHALL', 'SET stored 1', 'SAVE', 'SET journaled 2')
  const body = Buffer.from('REDIS0009\xfe\x00\x00\x06theirs\x01x\xff', 'latin1')
  const sync = (file: Buffer) =>
    feed(Buffer.concat([Buffer.from(`+FULLRESYNC ${'a'.repeat(40)} 0\r\n$${file.length}\r\n`), file]), false)
  const checksum = Buffer.alloc(8)
  updateCrc64(body, checksum)
  const corrupt = Buffer.from(body).fill('y', body.length - 2, body.length - 1)
  for (const file of [Buffer.concat([corrupt, checksum]), body.subarray(0, -1)]) {
    await sync(file)
    t.equal(await replica.say('MGET stored journaled theirs'), '1 2 nil')
  }
  t.ok(await reopens())
})

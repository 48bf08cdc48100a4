// From effects to the command stream that Redis replicas get.

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ChangeFeed } from '../../../src/replication/change-feed.js'
import { CommandStream } from '../../../src/replication/command-stream.js'
import { Spool } from '../../../src/replication/spool.js'
import { requestOf } from '../../../src/resp/request.js'
import { JournalSink } from '../../../src/storage/wal/journal-sink.js'
import { openJournal } from '../../unit/storage/wal/journal-fixture.js'
import { tempDir } from '../../support/temp-dir.js'
import { words } from './harness.js'

const dir = tempDir(t)
mkdirSync(join(dir, 'journal'))

function setUp() {
  const sink = new JournalSink({ enabled: true })
  sink.opened = openJournal(tempDir(t))
  const stream = (new ChangeFeed(sink).listener = new CommandStream(new Spool(dir), {
    addReplica: () => undefined,
    translate: (_database, effect) => (effect.is(0, 'XNODELIMITS') ? [] : [effect.buffer]),
  }))
  t.teardown(() => stream.spool.close())
  const sentBy = (addEffects: () => void): string => {
    const { offset } = stream
    sink.begin(1, true)
    addEffects()
    sink.end()
    stream.flush()
    const bytes = Buffer.alloc(stream.offset - offset)
    stream.spool.read(bytes, offset)
    return words(bytes)
  }
  /** One record of effects, each a database and a command. */
  const record = (...effects: string[]): string =>
    sentBy(() => effects.forEach(effect => sink.add(Number(effect[0]), effect.split(' ').slice(1))))
  return { sink, stream, sentBy, record }
}

t.test('SELECT precedes another database, and MULTI and EXEC enclose a record', async t => {
  const { stream, record } = setUp()
  t.equal(record('1 SET a 1', '1 SET b 1', '2 SET c 1'), 'SELECT 1 MULTI SET a 1 SET b 1 SELECT 2 SET c 1 EXEC')
  t.equal(record('2 DEL a'), 'DEL a')
  stream.mark()
  t.equal(record('2 DEL a'), 'SELECT 2 DEL a', 'a new replica is told the database')
})

t.test('a record without commands for Redis sends nothing', async t => {
  const { record } = setUp()
  t.equal(record('0 XNODELIMITS 1 2', '0 SET a 1'), 'SELECT 0 SET a 1')
  t.equal(record('0 XNODELIMITS 1 2'), '')
})

t.test('deletions that no client sent need no transaction', async t => {
  const { sink, sentBy, record } = setUp()
  t.equal(record('0 DEL a', '0 DEL b'), 'SELECT 0 DEL a DEL b')
  const request = requestOf(['DEL', 'a'])
  t.equal(
    sentBy(() => [1, 2].forEach(() => sink.add(0, [request.encoded()]))),
    'MULTI DEL a DEL a EXEC',
  )
})

t.test('effects made of parts arrive whole, and an abandoned record ends the stream', async t => {
  const { sink, stream, sentBy, record } = setUp()
  const request = requestOf(['XADD', 's', '*', 'f', 'v'])
  const sent = sentBy(() => sink.add(0, [request.encoded(0, 2), '1-1', request.encoded(3)]))
  t.equal(sent, 'SELECT 0 XADD s 1-1 f v')
  sink.begin(1)
  sink.add(0, ['DEL', 'a'])
  sink.abandon()
  t.equal(record('0 DEL b'), '')
  t.ok(stream.failure)
})

t.test('a spool keeps what was not discarded', async t => {
  const spool = new Spool(dir, 100)
  t.teardown(() => spool.close())
  for (let i = 0; i < 5; i++) spool.append(Buffer.alloc(600_000, i))
  spool.discardBefore(1_800_100)
  const bytes = Buffer.alloc(2)
  t.same([spool.start, spool.read(bytes, 1_800_099), ...bytes], [1_200_100, 2, 2, 3])
  t.throws(() => spool.read(bytes, 100), /not in the backlog/)
})

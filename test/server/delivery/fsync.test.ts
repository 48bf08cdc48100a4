import t from 'tap'
import { systemFiles } from '../../../src/storage/wal/journal-segment.js'
import type { JournalFiles } from '../../../src/storage/wal/journal-segment.js'
import { TimerFixture } from './timer-fixture.js'

t.test('FSYNC ALWAYS holds back the replies to writes of its stream, and no others', async t => {
  let held: (() => void)[] | undefined
  const journalFiles: JournalFiles = {
    ...systemFiles,
    sync: (_fd, done) => void (held === undefined ? setImmediate(done, null) : held.push(() => done(null))),
  }
  const f = await TimerFixture.start(t, { appendfsync: 'no' }, { journalFiles })
  const other = f.connect()
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s FSYNC ALWAYS')

  const waitsForSync = async (name: string, send: () => Promise<unknown>) => {
    const syncs: (() => void)[] = (held = [])
    const reply = { arrived: false }
    const sent = send().then(() => (reply.arrived = true))
    while (syncs.length === 0 && !reply.arrived) await other.ping()
    await other.xadd('plain', '*', 'n', '1')
    await other.xlen('s')
    t.notOk(reply.arrived, name)
    held = undefined
    for (const done of syncs) done()
    await sent
  }

  const read = f.connect().xreadgroup('GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 's', '>')
  while (f.server.blockedCount === 0) await other.ping()
  await f.run('WAITAOF 1 0 0')
  await waitsForSync('XADD, and the reader that it wakes', () => Promise.race([read, f.run('XADD s 1 n 1')]))
  for (const commands of [
    'XADD s 2 n 1; PING',
    'XREADGROUP GROUP g c STREAMS s >',
    'XCLAIM s g d 0 1',
    'XEXTEND s g d IDS 1 1',
    'XNACK s g FAIL IDS 1 2',
    'XCANCEL s g IDS 1 1',
    'XACK s g 1',
    'XACK s g 2',
    'XSCHEDULE s IN 5 n 1',
    'MULTI; XADD s * n 1; SET k v; EXEC',
    "EVAL return(redis.call('XADD','s','*','n',1)) 0",
    "EVAL return(redis.call('EXPIRE','s',1000)) 0",
    'PERSIST s',
    'COPY s c',
    'RENAME c r',
    'DEL r',
    // From here on the stream is in pages.
    'XSCHEDULE s IDMP p i IN 5 n 1',
    'XSCHEDULE s IDMP p i IN 5 n again',
    'MULTI; XADD s IDMP p i * n 1; SET k v; EXEC',
    'XADD s IDMP p i * n 1',
    "EVAL return(redis.call('XTRIM','s','MAXLEN',0)) 0",
    'EXPIRE s 1000',
    'PERSIST s',
    'RENAME s r',
    'DEL r',
  ]) {
    await waitsForSync(commands, () => f.run(commands))
  }
})

// Deliveries, claims and trims are journaled as outcomes: replay and a SYNC follower both arrive at the same streams.

import { join } from 'node:path'
import t from 'tap'
import { effectAsCommands } from '../../../src/commands/queue/redis-effects.js'
import { argumentsOf } from '../../../src/exec/staged-arguments.js'
import { viewCommand } from '../../../src/recovery/replay.js'
import { Request } from '../../../src/resp/request.js'
import { SLOW } from '../../support/slow.js'
import { recover } from '../storage/wal/journal-fixture.js'
import { startInProcess } from '../../support/in-process.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { encodeCommand, RespClient } from '../../support/resp-client.js'
import { seeded } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'

const rng = seeded()
t.comment(`SEED=${rng.seed}`)
const one = <T>(...choices: T[]): T => choices[rng.below(choices.length)]
const KEYS = Array.from({ length: 30 }, (_, i) => `s${i}`)

function* commandsOn(key: string): Generator<string> {
  for (const group of ['g', 'h']) yield `XGROUP CREATE ${key} ${group} 0 MKSTREAM`
  let last = 0
  for (let step = 0; step < 150; step++) {
    const id = () => rng.between(1, last + 2)
    const [group, consumer] = [one('g', 'h'), one('x', 'y', 'z')]
    const read = `XREADGROUP GROUP ${group} ${consumer} COUNT ${rng.between(1, 6)}`
    const trim = `${one(`MAXLEN ${id()}`, 'MAXLEN ~ 0 LIMIT 3', `MINID ~ ${id()}`)} ${one('ACKED', 'ACKED', 'KEEPREF')}`
    yield rng.chance(0.3)
      ? `XADD ${key} ${one('', '', `${trim} `)}${++last} f v`
      : one(
          `${read} ${one('', 'NOACK ', 'CLAIM 0 ', 'CLAIM 1 NOACK ')}STREAMS ${key} >`,
          `${read} STREAMS ${key} ${one('>', '0')}`,
          `XACK ${key} ${group} ${id()} ${id()} ${id()} ${id()}`,
          `XCLAIM ${key} ${group} ${consumer} 0 ${id()} ${id()} ${one('FORCE', 'JUSTID', 'IDLE 50', `LASTID ${id()}`)}`,
          `XAUTOCLAIM ${key} ${group} ${consumer} ${one(0, 20)} ${id()} COUNT 3`,
          one(`XDEL ${key} ${id()}`, `XGROUP SETID ${key} ${group} ${id()}`),
          `XTRIM ${key} ${trim}`,
        )
  }
}

/** A poll that finds nothing is not journaled, so a consumer's seen time may differ. */
async function fullState(client: RespClient): Promise<string[]> {
  const replies = await client.lines(KEYS.map(key => `XINFO STREAM ${key} FULL COUNT 0`))
  return replies.map(reply => reply.replaceAll(/seen-time\r\n:\d+/g, ''))
}

/** Entries and pending entries, without idle times. */
async function portableState(client: RespClient): Promise<string[]> {
  const reads = KEYS.flatMap(key => [`XRANGE ${key} - +`, `XPENDING ${key} g - + 999`, `XPENDING ${key} h - + 999`])
  return (await client.lines(reads)).map(reply => reply.replaceAll(/:\d+\r\n:/g, ':'))
}

const dir = tempDir(t)
const first = await startInProcess(t, dir, { streamNodeMaxEntries: 4, checkpointReplayRecords: 0 })
const client = await first.connect()
const replies = await client.lines(KEYS.flatMap(key => [...commandsOn(key)]))
const [full, portable] = [await fullState(client), await portableState(client)]
await first.server.close({ save: false })
const effects = recover(join(dir, 'journal')).records.flatMap(record => record.effects.map(({ bytes }) => bytes))

t.test('replay repeats no search and gives the same streams', async t => {
  t.same(
    replies.filter(reply => reply.startsWith('-')),
    [],
  )
  const journal = Buffer.concat(effects).latin1Slice()
  t.same(journal.match(/\n(XREADGROUP|XCLAIM|XAUTOCLAIM|ACKED|~)\r/g), null)
  const second = await startInProcess(t, dir)
  t.ok(effects.length > 1000 && second.server.dataset.replayedRecords > 0)
  t.same(await fullState(await second.connect()), full)
})

t.test('Redis applies the translated outcomes', { skip: !findRedisServer() && 'no redis-server' }, async t => {
  const redis = await startRedisServer()
  t.teardown(() => redis.stop())
  const follower = await RespClient.connect(redis.port)
  t.teardown(() => follower.close())
  const request = new Request()
  const commands = effects.slice(1).flatMap(bytes => {
    viewCommand(request, bytes)
    // Redis 7.0 lacks the word for the default policy.
    return (effectAsCommands(request) ?? [argumentsOf(request)]).map(args => args.join(' ').replace(' KEEPREF', ''))
  })
  t.same(
    (await follower.lines(commands)).filter(reply => reply.startsWith('-')),
    [],
  )
  t.same(await portableState(follower), portable)
})

t.test('more arguments than fit on the call stack are journaled and replayed', SLOW, async t => {
  const dir = tempDir(t)
  const { server, connect } = await startInProcess(t, dir)
  const client = await connect()
  const many = (word: string) => ` ${word}`.repeat(150_000)
  const send = (line: string) => {
    client.send(encodeCommand(line.split(' ')))
    return client.reply().then(String)
  }
  await send('XGROUP CREATE s g 0 MKSTREAM')
  t.equal(await send(`XREADGROUP GROUP g c BLOCK 1 CLAIM 5 STREAMS${many('s')}${many('>')}`), '*-1\r\n')
  t.equal(await send(`XADD s${many('NOMKSTREAM')} MAXLEN ~ 5 1${many('f')}`), '$3\r\n1-0\r\n')
  await server.close({ save: false })
  t.equal(await (await (await startInProcess(t, dir)).connect()).text('XLEN', 's'), ':1\r\n')
})

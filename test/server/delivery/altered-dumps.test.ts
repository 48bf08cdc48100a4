// RESTORE takes every state that a scheduler can be in, and no altered one that would stop the server.

import t from 'tap'
import { crc32c } from '../../../src/native/crc32c.js'
import { sealed } from '../../../src/rdb/dump-payload.js'
import { RDB_VERSION } from '../../../src/rdb/rdb-dialect.js'
import { RdbWriter } from '../../../src/rdb/rdb-writer.js'
import { encodePart } from '../../../src/rdb/stream-export.js'
import { requestOf } from '../../../src/resp/request.js'
import { decodePolicy, encodePolicy } from '../../../src/types/queue/policy/policy-codec.js'
import { TREE } from '../../../src/types/queue/scheduler/keys.js'
import { partsOf } from '../../../src/types/stream/stream-parts.js'
import type { StreamValue } from '../../../src/types/stream/stream-value.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { TimerFixture } from './timer-fixture.js'

type Words = Parameters<typeof requestOf>[0][number][]
const ROUNDS = sized(2, 4)
const ALTERATIONS = 15
const POLICY = 'FAIRBY t ORDERBY k MAXPENDINGPER 20 RATEPER 30 1000 ACKWAIT 900 MAXDELIVER 3 BACKOFF 50 500'

function payloadOf(head: Buffer, parts: readonly Words[]): Buffer {
  const writer = new RdbWriter(Infinity)
  writer.needsVersion(RDB_VERSION.OWN)
  writer.raw(head)
  for (const { buffer } of parts.map(requestOf)) {
    writer.length(buffer.length)
    writer.length(crc32c(buffer, 0, buffer.length))
    writer.raw(buffer)
  }
  writer.length(0)
  return sealed(writer)
}

/** The dump of `s`: the bytes of its entries, and the parts that follow them. */
async function dissect(f: TimerFixture): Promise<{ head: Buffer; parts: Words[] }> {
  const dump = await f.client.dumpBuffer('s')
  const all = [...partsOf(f.server.keyspace.database(0).peek('s')!.value as StreamValue)]
  const parts = all.flatMap(part => (part.kind === 'entries' ? [] : [...encodePart(part)])) as Words[]
  const copies = parts.map(words => words.map(word => (Buffer.isBuffer(word) ? Buffer.from(word) : word)))
  return { head: dump.subarray(0, dump.length - payloadOf(Buffer.alloc(0), parts).length), parts: copies }
}

/** Changes a value in the state of a policy, or an item of a tree. */
function alter(words: Words, random: ReturnType<typeof seeded>): Words {
  if (words[0] === 'POLICY') {
    const policy = decodePolicy(words.at(-1) as Buffer, 'a test')
    const name = random.pick([...Object.keys(policy.state), 'gap-to', 'purge-from', 'indexed-to', 'origins'])
    const state = { ...policy.state, [name]: random.pick([0, 1, -1, 0.5, 2 ** 50, 'x', '7-0']) }
    return words.with(-1, encodePolicy({ ...policy, state }))
  }
  const at = random.between(words[1] === 'GROUP' ? 4 : 2, words.length - 1)
  if (random.chance(0.3)) return words.toSpliced(at - (at % 2), 2)
  const bytes = Buffer.from(words[at] as Buffer)
  if (random.chance(0.2)) return words.with(at, bytes.subarray(0, random.below(bytes.length + 1)))
  bytes[random.below(bytes.length + 1)] ^= 1 << random.below(8)
  return words.with(at, bytes)
}

t.test('a large group that lacks an item of its scheduler is refused, also while it is reindexed', async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  await f.run(`XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ${POLICY}`)
  await f.repeat(400, 'XADD s # t t# k k#')
  await f.run('XREADGROUP GROUP g c COUNT 300 STREAMS s >; XNACK s g FAIL IDS 2 1 2')
  for (const change of ['PING', 'XCFGSET s GROUP g PRIORITYBY p']) {
    await f.run(change)
    const { head, parts } = await dissect(f)
    t.equal(await f.client.restore('copy', 0, payloadOf(head, parts), 'REPLACE'), 'OK')
    const trees = [0, TREE.HOLDS, TREE.LANES, TREE.TENANTS]
    for (const tree of change === 'PING' ? [...trees, TREE.UNREAD, TREE.SUB_QUEUES, TREE.READY] : trees.slice(1)) {
      const altered = parts.map(words => (words[0] === 'ITEMS' && words[3] === tree ? words.toSpliced(4, 2) : words))
      await t.rejects(f.client.restore('s', 0, payloadOf(head, altered), 'REPLACE'), /Bad data format/, `tree ${tree}`)
    }
  }
})

t.test('random states are restored, and random alterations are refused or harmless', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  let last = 0
  const id = () => random.between(Math.max(last - 60, 1), last + 1)
  const add = (key: string) =>
    `XADD ${key} ${++last} job j${last} t t${random.below(4)} k k${random.below(9)} p ${last % 2}`
  const command = (key: string): string =>
    random.pick([
      () => Array.from({ length: random.pick([1, 5, 20]) }, () => add(key)).join(';'),
      () => `XREADGROUP GROUP g c${random.below(2)} COUNT ${random.between(1, 15)} STREAMS ${key} >`,
      () => `XREADGROUP GROUP g c0 COUNT 5 STREAMS ${key} >`,
      () => `XNACK ${key} g ${random.pick(['FAIL', 'FAIL', 'SILENT', 'FATAL'])} IDS 3 ${id()} ${id()} ${id()} FORCE`,
      () => `XACK ${key} g ${id()} ${id()} ${id()}; XDEL ${key} ${id()}; XCANCEL ${key} g IDS 2 ${id()} ${id()}`,
      () => `XCLAIM ${key} g c1 0 ${id()} ${id()} FORCE; XEXTEND ${key} g c1 IDS 1 ${id()}; XREDRIVE ${key} g`,
      () => `XCFGSET ${key} GROUP g ${random.pick([POLICY, 'ORDERBY NONE', 'PRIORITYBY p', 'FAIRBY k', 'ORDERBY t'])}`,
      () => `XTENANT ${random.pick([`PURGE ${key} g t1`, `SET ${key} g t2 PAUSE 700`, `SET ${key} g t0 RATE 1 500`])}`,
      () => random.pick([`XGROUP SETID ${key} g ${id()}`, `XTRIM ${key} MAXLEN 70`, `XGROUP DELCONSUMER ${key} g c1`]),
    ])()
  const work = async (key: string, count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      await f.run(command(key)).catch(() => undefined)
      if (random.chance(0.2)) f.pass(random.pick([10, 600]))
    }
  }
  for (let round = 0; round < ROUNDS; round++) {
    await f.run(`FLUSHALL; XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ${POLICY} DEADLETTER dead`)
    if (round % 2 === 1) await f.run('XJOBSET s g job')
    await work('s', 40)
    const { head, parts } = await dissect(f)
    t.equal(await f.client.restore('copy', 0, payloadOf(head, parts), 'REPLACE'), 'OK')
    const candidates = parts.filter(([kind]) => kind === 'ITEMS' || kind === 'POLICY')
    for (let i = 0; i < ALTERATIONS; i++) {
      const chosen = random.pick(candidates)
      const payload = payloadOf(head, parts.with(parts.indexOf(chosen), alter(chosen, random)))
      const reply = await f.client.restore('copy', 0, payload, 'REPLACE').catch(String)
      if (reply === 'OK') await work('copy', 10)
      t.match([reply, await f.run('PING')], [/^OK$|Bad data format/, 'PONG'])
    }
  }
})

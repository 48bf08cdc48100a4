// The mailbox commands as any client sees them, and where they meet the journal, cold data, replicas and archives.

import t from 'tap'
import type { Test } from 'tap'
import { Mailbox } from '../../../../src/commands/mailbox/mailbox.js'
import { JournalSink } from '../../../../src/storage/wal/journal-sink.js'
import { archived, askAt, moment } from '../../../server/archive/support.js'
import { differences, REDIS7, startRedis } from '../../../compatibility/migration/peers.js'
import { caughtUp, info, startNode, until, words } from '../../../server/replication/harness.js'
import type { Node } from '../../../server/replication/harness.js'
import { emptyKernelCache } from '../../../support/cold-device.js'
import { SEED, Seeded } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'
import { unloadEverything } from '../../../support/unload.js'

const DAY_S = 86_400
const TODAY = Math.floor(Date.now() / 1000 / DAY_S)
const WEEK_S = 7 * DAY_S
const LATER = `AHEAD ${8 * DAY_S}`

const idOf = (offset: number, ordinal = 0) => `${2 ** 48 + offset}-${ordinal}`
const event = (offset: number, body = `e${offset}`, day = TODAY) => `${idOf(offset)} ${day} ${body}`
const append = (offset: number, body = `e${offset}`, day = TODAY, keys = 'state box', options = '') =>
  `MBAPPEND 2 ${keys} 1 ${WEEK_S} ${options} GROUPS ${offset} 1 0 ${day} ${body}`

const SHARD = 'wm claims earlier periods ids0 ids1'

/** @param records each an offset and a dispatch id, for the mailbox `s<id> b<id>` */
function materialize(previous: number, records: string, epoch = 1): string {
  const pairs = records.split(', ').map(record => record.split(' '))
  const keys = pairs.map(([, id]) => `s${id} b${id}`).join(' ')
  const words = pairs.map(([offset, id]) => `${id} ${offset} 1 0 ${TODAY} e${offset}`).join(' ')
  return `MBMATERIALIZE ${6 + 2 * pairs.length} ${SHARD} ${keys} ${epoch} ${previous} ${WEEK_S} RECORDS ${words}`
}

/** All lanes at one offset, unless `lanes` gives others. */
async function setWatermark({ client }: Node, offset: number, epoch = 1, lanes?: number[]): Promise<void> {
  const records = (lanes ?? [offset]).map(w => {
    const record = Buffer.alloc(19)
    record[0] = 1
    for (const at of [1, 13]) record.writeUIntBE(w, at, 6)
    return record
  })
  await client.text('HSET', 'wm', 'wm_layout', 'packed-v2', 'wm_epoch', epoch, 'wm_blob', Buffer.concat(records))
}

async function blockedRead(node: Node, after: number, blockMs = 0) {
  const reader = await node.connect()
  const before = Number((await clients(node)).blocked_clients)
  const reply = reader.text('MBREAD', 'state', 'box', 'wm', 'registry', 1, 5, after, 'BLOCK', blockMs).then(words)
  await until('it waits', async () => Number((await clients(node)).blocked_clients) > before)
  return { reply }
}

async function clients(node: Node): Promise<Record<string, string>> {
  return Object.fromEntries(Array.from((await node.say('INFO clients')).matchAll(/(\w+):(\S*)/g), m => m.slice(1)))
}

/** Appends, an expiry, a replacement, a truncation and a mailbox that empties. */
const HISTORY = [
  append(1, 'old', TODAY - 3),
  `MBAPPEND 4 state box s2 b2 1 ${WEEK_S} GROUPS 2 2 0 ${TODAY} a 5 ${TODAY} b 2 1 0 ${TODAY} c`,
  ...[3, 4, 5].map(offset => append(offset)),
  append(4, 'new'),
  append(6, 'late', TODAY - 20),
  append(7, 'e7', TODAY + 5, 'state box', `AHEAD ${5 * DAY_S}`),
  `MBTRIM state box 1 BEFORE 3 AHEAD ${5 * DAY_S}`,
  'MBTRIM s2 b2 1 BEFORE 9',
]

function inBothForms(name: string, run: (t: Test, node: Node) => Promise<void>): void {
  t.test(`${name}, packed`, SLOW, async t => run(t, await startNode(t)))
  t.test(`${name}, paged`, SLOW, async t => run(t, await startNode(t, { packedMaxBytes: 0 })))
}

inBothForms('a batch answers for each group, and STOP ends it at a refusal', async (t, { say }) => {
  await say('SET text 1')
  const groups = `GROUPS 1 1 0 ${TODAY} a 2 1 0 ${TODAY} b 3 1 0 ${TODAY} c`
  const batch = (option: string) => say(`MBAPPEND 6 state box text b2 s3 b3 1 ${WEEK_S} ${option} ${groups}`)
  t.match(await batch('STOP'), /^appended -WRONGTYPE [^-]*$/)
  t.equal(await say('EXISTS b2 s3 b3'), '0')
  t.match(await batch(''), /^replayed -WRONGTYPE .* appended$/)
  t.equal(await say('MBRANGE state box 1 -1 9', 'MBINFO s3 b3 1'), `9 ${event(1, 'a')} -1 -1 3 ${TODAY}`)
})

inBothForms('the stream expires with its last day, and the state keeps the gap', async (t, { say }) => {
  await say(append(1, 'a', TODAY + 1), append(2))
  t.equal(await say('EXPIRETIME box', 'EXPIRETIME state'), `${(TODAY + 8) * DAY_S} -1`)
  await say('DEL box')
  t.match(await say(`MBRANGE state box 1 1 9 ${LATER}`), /^-MBXEXPIRED 2 /)
  t.equal(await say(`MBRANGE state box 1 2 9 ${LATER}`), '9')
})

inBothForms('expired events leave the stream once no active day has an earlier one', async (t, { say }) => {
  await say(append(1, 'a', TODAY - 3), append(2, 'b', TODAY), append(3, 'c', TODAY - 3), append(4, 'd', TODAY + 3))
  t.equal(await say(`MBTRIM state box 1 AHEAD ${5 * DAY_S}`, 'XLEN box'), `3 -1 4 ${TODAY} ${TODAY + 3} 3`)
  t.equal(await say(`MBTRIM state box 1 ${LATER}`, 'XLEN box'), `3 -1 4 ${TODAY + 3} 1`)
  t.equal(await say(`MBTRIM state box 1 AHEAD ${20 * DAY_S}`, 'EXISTS box'), '4 -1 4 0')
})

inBothForms('what other commands do to the keys is reported, never passed over', async (t, { say }) => {
  for (const damage of [
    'DEL box',
    'DEL state',
    `XDEL box ${idOf(2)}`,
    'XTRIM box MAXLEN 2',
    `XADD box ${idOf(3, 1)} a b`,
    `XSETID box ${idOf(50)}`,
    'HDEL state days',
    'HDEL state highest_seq',
    'HSET state days short',
    'HSET state highest_seq 0002000000000003',
    'HSET state trim_watermark x',
  ]) {
    await say('FLUSHALL', append(1), append(2), append(3), damage)
    for (const command of ['MBRANGE state box 1 -1 9', 'MBINFO state box 1', 'MBTRIM state box 1', append(4)]) {
      t.match(await say(command), /^-MBXCORRUPT /, `${damage}: ${command}`)
    }
  }
})

async function copyOf({ client }: Node, key: string): Promise<() => Promise<unknown>> {
  const dump = await client.command('DUMP', key)
  const payload = Buffer.from(dump.subarray(dump.indexOf('\n') + 1, -2))
  return () => client.text('RESTORE', key, 0, payload, 'REPLACE')
}

inBothForms('a key from an earlier copy is reported, also when the length is right', async (t, node) => {
  await node.say(append(1), append(2))
  const restoreStream = await copyOf(node, 'box')
  await node.say(append(3), 'MBTRIM state box 1 BEFORE 2')
  await restoreStream()
  await setWatermark(node, 3)
  const reads = ['MBRANGE state box 1 2 9', 'MBREAD state box wm registry 1 0 2', 'MBINFO state box 1']
  for (const command of [...reads, 'MBTRIM state box 1', append(2), append(4)]) {
    t.match(await node.say(command), /^-MBXCORRUPT the stream ends before /, command)
  }
  await node.say('DEL state box', append(1))
  const restoreState = await copyOf(node, 'state')
  await node.say(append(2, 'later', TODAY + 5))
  await restoreState()
  t.match(await node.say(`MBRANGE state box 1 1 9 ${LATER}`), /^-MBXCORRUPT /, 'a state whose days have all expired')
})

inBothForms('a replay gives the stream its expiry back, also in the journal', async (t, { say }) => {
  await say(append(1, 'a', TODAY + 1), append(2), 'PERSIST box')
  t.equal(await say(append(2), 'DEBUG LOADAOF', 'EXPIRETIME box'), `replayed OK ${(TODAY + 8) * DAY_S}`)
})

t.test('the limit of a replacement counts the bytes after the group', SLOW, async t => {
  const { say, client } = await startNode(t)
  const group = (count: number, body: Buffer) => Array.from({ length: count }, (_, i) => [i, TODAY, body]).flat()
  const put = (offset: number, count: number, bytes: number) =>
    client.text('MBAPPEND', 2, 'state', 'box', 1, WEEK_S, 'GROUPS', offset, count, ...group(count, Buffer.alloc(bytes)))
  await put(1, 1000, 1)
  await say(append(2))
  await put(3, 65, 1 << 20)
  await say(append(4))
  await put(5, 1000, 1)
  t.match(await say(append(2, 'new')), /^-MBXCONFLICT .* too far back/)
  t.equal(await say(append(4, 'new')), 'replaced')
})

inBothForms(`appends, replacements and trims over many stream nodes follow a model (SEED=${SEED})`, async (t, node) => {
  const random = new Seeded(SEED)
  const bodies = new Map<number, string>()
  let [lowest, highest] = [1, 0]
  await node.say('CONFIG SET stream-node-max-entries 16')
  for (let round = 0; round < 40; round++) {
    const commands: string[] = []
    const write = (offset: number) => commands.push(append(offset, bodies.set(offset, `r${round}`).get(offset)))
    for (let i = random.below(20); i >= 0; i--) write(++highest)
    for (let i = random.below(3); i >= 0; i--) write(lowest + random.below(highest - lowest + 1))
    lowest += random.below(Math.ceil((highest - lowest + 1) / 3))
    await node.say(...commands, `MBTRIM state box 1 BEFORE ${lowest}`)
    const events = [...bodies].flatMap(([offset, body]) => (offset < lowest ? [] : event(offset, body)))
    if (!t.equal(await node.say('XRANGE box - +'), events.join(' '), `round ${round}`)) return
  }
  t.equal(
    await node.say('DEBUG RELOAD', `MBRANGE state box 1 ${highest - 1} ${highest}`),
    `OK ${highest} ${event(highest, 'r39')}`,
  )
})

inBothForms('XTRIM MINID is exact on a stream whose last ID was lowered below deleted entries', async (t, { say }) => {
  const add = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => `XADD s ${from + i} f v`)
  await say(...add(1, 100), `XDEL s ${Array.from({ length: 99 }, (_, i) => i + 2).join(' ')}`)
  t.equal(await say('XSETID s 100 MAXDELETEDID 0-1', 'XSETID s 1'), 'OK OK')
  await say(...add(2, 5))
  t.equal(await say('XTRIM s MINID 4', 'XRANGE s - +', 'XTRIM s MAXLEN 1'), '3 4-0 f v 5-0 f v 1')
})

t.test('bad arguments are refused, and nothing is written', SLOW, async t => {
  const { say } = await startNode(t)
  const head = `MBAPPEND 2 state box 1 ${WEEK_S} GROUPS`
  for (const [command, error] of [
    [`MBAPPEND 3 state box c 1 ${WEEK_S} GROUPS 1 1 0 ${TODAY} a`, /must be even/],
    [`MBAPPEND 4000 state box 1 ${WEEK_S} GROUPS 1 1 0 ${TODAY} a`, /numkeys must be between 2 and 2048/],
    [`MBAPPEND 2 state box 0 ${WEEK_S} GROUPS 1 1 0 ${TODAY} a`, /epoch must be between 1 and 65535/],
    [`MBAPPEND 2 state box 1 0 GROUPS 1 1 0 ${TODAY} a`, /retention must be between/],
    [`${head} ${2 ** 48} 1 0 ${TODAY} a`, /offset must be between/],
    [`${head} 1 2 0 ${TODAY} a`, /syntax error/],
    [`${head} 1 1 0 ${TODAY} a extra`, /syntax error/],
    [`${head} 1 2 3 ${TODAY} a 3 ${TODAY} b`, /must ascend/],
    [`${head} 1 2 0 ${TODAY} a 1 ${TODAY - 1} b`, /same day/],
    [`${head} 1 1 0 0${TODAY} a`, /not an integer/],
    [`MBAPPEND 4 state box s2 b2 1 ${WEEK_S} GROUPS 1 1 0 ${TODAY} a 2 1 -1 ${TODAY} b`, /ordinal must be between/],
    [append(1, 'a', TODAY, 'same same'), /different keys/],
    [materialize(-2, '1 a'), /previous must be between/],
    [materialize(0, '1 a').replace('ids1', 'sa'), /named twice/],
    [materialize(0, '1 a').replace('RECORDS', 'GROUPS'), /syntax error/],
    [materialize(0, '1 a').replace(' 8 ', ' 6 '), /numkeys must be between 8 and 2054/],
    [materialize(0, '1 a'), /MBXNOTOPEN/],
    ['MBRANGE same same 1 -1 9', /different keys/],
    ['MBRANGE state box 1 -2 9', /after must be between/],
    ['MBRANGE state box 1 -1 9 COUNT 10001', /COUNT must be between/],
    ['MBREAD state box wm registry 1 64 -1', /lane must be between/],
    ['MBREAD state box wm registry 1 0 -1', /MBXNOTOPEN/],
    [`MBREPLACED 2 state box 1 ${WEEK_S} GROUPS 1 1 0 ${TODAY} a`, /unknown command/],
  ] as const) {
    t.match(await say(command), error, command)
  }
  t.equal(await say('DBSIZE'), '0')
})

t.test('a stream with a policy, or under a prefix, takes no event', SLOW, async t => {
  const { say } = await startNode(t)
  await say(append(1), 'XCFGSET box MAXLEN 100', 'XPREFIXSET jobs: MAXLEN 1')
  t.match(await say(append(2)), /^-MBXMALFORMED .* policy/)
  t.match(await say(append(2, 'a', TODAY, 's2 jobs:box')), /^-MBXMALFORMED .* prefix/)
  t.equal(await say('MBRANGE state box 1 -1 9', 'EXISTS s2 jobs:box'), `9 ${event(1)} 0`)
})

t.test('a mailbox takes events again once its policy is removed, in either form', SLOW, async t => {
  const cases = [
    ['XCFGSET box MAXLEN 100', 'XCFGSET box MAXLEN NONE'],
    ['XCFGSET box GROUP g ACKWAIT 5000', 'XCFGSET box GROUP g ACKWAIT NONE'],
    ['XCFGSET box GROUP g FAIRBY tenant', 'XGROUP DESTROY box g'],
    ['XSCHEDULE box NAME n IN 100000 f v', 'XUNSCHEDULE box NAME n'],
    [`XNACK box g FAIL IDS 1 ${idOf(1)} DELAY 100000`, `XACK box g ${idOf(1)}`],
    ['XPREFIXSET bo MAXLEN 100', 'XPREFIXDEL bo'],
    ['XPREFIXSET bo GROUP g ACKWAIT 5000', 'XPREFIXDEL bo GROUP g'],
  ]
  const { say } = await startNode(t)
  for (const bound of [8192, 0]) {
    for (const [set, remove] of cases) {
      await say('FLUSHALL', `CONFIG SET packed-max-bytes ${bound}`, append(1), append(2))
      await say('XGROUP CREATE box g 0', 'XREADGROUP GROUP g c STREAMS box >')
      t.notMatch(await say(set), /^-/, set)
      t.match(await say(append(3)), /^-MBXMALFORMED .* policy/, set)
      await say(remove)
      t.equal(await say(append(3), append(2, 'new')), 'appended replaced', remove)
      t.equal(await say('MBRANGE state box 1 -1 9'), `9 ${event(1)} ${event(2, 'new')} ${event(3)}`)
    }
  }
})

t.test('a mailbox grows out of its packed form, and a long page is whole', SLOW, async t => {
  const { say, client } = await startNode(t)
  const body = 'x'.repeat(3000)
  await say(...Array.from({ length: 600 }, (_, offset) => append(offset, body)))
  t.equal(await say(append(100, 'short'), append(600)), 'replaced appended')
  const expected = Array.from({ length: 601 }, (_, n) => event(n, { 100: 'short', 600: 'e600' }[n] ?? body))
  t.ok(words(await client.text('MBRANGE', 'state', 'box', 1, -1, 999, 'COUNT', 1000)) === `999 ${expected.join(' ')}`)
})

inBothForms('MBMATERIALIZE passes each record once, in the journal and on a replica too', async (t, node) => {
  const { say } = node
  const replica = await startNode(t)
  await replica.follow(node)
  await setWatermark(node, 0, 2)
  t.match(await say(materialize(0, '1 a'), materialize(0, '1 a', 3)), /^-MBXFENCED .* -MBXNOTOPEN /)
  await setWatermark(node, 0)
  await say('ZADD claims 0 claimed 5 begun', 'ZADD earlier 9 old', 'SET sx text', 'SET ids1 text')
  t.match(await say(materialize(0, '1 a'), 'EXISTS sa', 'DEL ids1'), /^-WRONGTYPE .* 0 1$/)
  t.equal(
    await say(materialize(0, '1 a, 2 a, 3 claimed, 4 old, 5 begun')),
    'appended duplicate duplicate duplicate appended',
  )
  t.match(await say(materialize(4, '5 begun, 6 a, 7 b, 8 x, 9 c')), /^past duplicate appended -WRONGTYPE .* gap$/)
  t.equal(await say(materialize(8, '9 c'), 'MBREAD sb bb wm registry 1 63 -1'), `gap 1 7 7 ${event(7)}`)
  t.equal(await say('HMGET ids0 a b x c', 'EXISTS sc'), '1 7 nil nil 0')
  await setWatermark(node, 0, 1, [8, ...Array<number>(63).fill(7)])
  t.equal(await say(materialize(7, '8 c')), 'diverged')
  await setWatermark(node, 0, 1, Array<number>(64).fill(7))
  t.equal(await say(materialize(7, '8 c'), 'HSTRLEN wm wm_blob'), 'appended 19')
  await caughtUp(node.client, replica.client)
  const digest = await say('DEBUG DIGEST')
  t.same([await replica.say('DEBUG DIGEST'), await say('DEBUG LOADAOF', 'DEBUG DIGEST')], [digest, `OK ${digest}`])
})

t.test('MBREAD gives nothing above the watermark of its lane', SLOW, async t => {
  const node = await startNode(t)
  await node.say(append(1), append(2), append(3))
  await setWatermark(node, 0, 1, [3, 1, ...Array<number>(62).fill(0)])
  const read = (lane: number) => node.say(`MBREAD state box wm registry 1 ${lane} -1`)
  t.same(
    [await read(0), await read(1), await read(2)],
    [`1 3 3 ${event(1)} ${event(2)} ${event(3)}`, `1 1 1 ${event(1)}`, '1 0 0'],
  )
  await node.say('HSET wm wm_blob 1234567890123456789')
  t.match(await read(0), /^-MBXWATERMARK/)
})

t.test('MBREAD waits until the watermark passes an event', SLOW, async t => {
  const node = await startNode(t)
  await setWatermark(node, 0)
  const { reply } = await blockedRead(node, 0)
  await setWatermark(node, 1)
  await node.say(append(3))
  await setWatermark(node, 2)
  t.equal((await clients(node)).blocked_clients, '1', 'neither an event nor the watermark alone ends the wait')
  await setWatermark(node, 4)
  t.equal(await reply, `1 4 4 ${event(3)}`)
  t.match(await clients(node), { blocked_clients: '0', total_blocking_keys: '0' })
})

inBothForms('an advance of the watermark runs only the reads that it serves', async (t, node) => {
  await setWatermark(node, 0)
  const offsets = [15, 12, 17, 11, 13, 16, 14, 18]
  const replies: Promise<string>[] = []
  for (const [n, offset] of offsets.entries()) {
    await node.say(append(offset, 'e', TODAY, `s${n} b${n}`), append(99, 'e', TODAY, `s${n} b${n}`))
    const reader = await node.connect()
    replies.push(reader.text('MBREAD', `s${n}`, `b${n}`, 'wm', 'registry', 1, n % 2, 0, 'BLOCK', 0).then(words))
  }
  await until('they wait', async () => Number((await clients(node)).blocked_clients) === offsets.length)
  const idle = await blockedRead(node, 0)
  const reads = t.capture(Mailbox, 'toRead', Mailbox.toRead)
  const runAt = async (even: number, odd: number) => {
    await setWatermark(node, 0, 1, [even, odd, ...Array<number>(62).fill(50 + even + odd)])
    return reads()
      .map(({ args }) => args[1].stateKey)
      .sort()
      .join(' ')
  }
  t.same(
    [await runAt(10, 10), await runAt(12, 10), await runAt(14, 12), await runAt(14, 15), await runAt(18, 18)],
    ['', '', 's1 s3 s4 s6', '', 's0 s2 s5 s7'],
  )
  t.same(
    (await Promise.all(replies)).map(reply => reply.split(' ').slice(3).join(' ')),
    offsets.map(offset => event(offset, 'e')),
  )
  await node.say('HSET wm wm_blob damaged')
  t.match(await idle.reply, /^-MBXWATERMARK/)
})

t.test('a wait for events that are gone ends when the watermark passes its position', SLOW, async t => {
  const node = await startNode(t)
  await setWatermark(node, 0)
  await node.say(append(5), append(9))
  const { reply } = await blockedRead(node, 2)
  await node.say('MBTRIM state box 1 BEFORE 6')
  await setWatermark(node, 3)
  t.match(await reply, /^-MBXEXPIRED 5 /)
})

t.test(
  'a wait ends with a new epoch, a timeout or the loss of access, and never begins in a transaction',
  SLOW,
  async t => {
    const node = await startNode(t)
    await setWatermark(node, 0)
    t.equal(await node.say('MULTI', 'MBREAD state box wm registry 1 0 0 BLOCK 0', 'EXEC'), 'OK QUEUED 1 0 0')
    t.equal(await node.say('MBREAD state box wm registry 1 0 0 BLOCK 1'), 'nil')
    const denied = await blockedRead(node, 0)
    await node.say('ACL SETUSER default -mbread')
    await setWatermark(node, 1)
    await node.say(append(1), 'ACL SETUSER default +mbread')
    t.match(await denied.reply, /^-NOPERM/)
    const overtaken = await blockedRead(node, 1)
    await setWatermark(node, 1, 2)
    await node.say('HSET registry epoch 2')
    t.equal(await overtaken.reply, '2 1 1')
  },
)

inBothForms('the journal, a replica and an export have the same mailboxes', async (t, primary) => {
  const replica = await startNode(t)
  await replica.follow(primary)
  await primary.say(...HISTORY)
  await caughtUp(primary.client, replica.client)
  const look = [`MBRANGE state box 1 6 9 AHEAD ${5 * DAY_S}`, 'MBINFO state box 1', 'MBINFO s2 b2 1', 'XLEN box']
  const expected = `9 ${event(7, 'e7', TODAY + 5)} 6 2 7 ${TODAY} ${TODAY + 5} -1 2 2 4`
  const digest = await primary.say('DEBUG DIGEST')
  t.same([await primary.say(...look), await replica.say(...look)], [expected, expected])
  t.same(
    [await replica.say('DEBUG DIGEST'), await primary.say('DEBUG LOADAOF', 'DEBUG DIGEST')],
    [digest, `OK ${digest}`],
  )
  for (const key of ['state', 'box', 's2']) {
    const dump = await primary.client.command('DUMP', key)
    await primary.client.text('RESTORE', key, 0, dump.subarray(dump.indexOf('\n') + 1, -2), 'REPLACE')
  }
  t.equal(await primary.say(...look, append(8)), `${expected} appended`)
})

t.test('a new group is one effect, and a replayed one is none', SLOW, async t => {
  const { say } = await startNode(t)
  await say(append(1))
  const add = t.capture(JournalSink.prototype, 'add', JournalSink.prototype.add)
  await say(`MBAPPEND 4 state box state box 1 ${WEEK_S} GROUPS 1 1 0 ${TODAY} e1 2 2 0 ${TODAY} a 1 ${TODAY} b`)
  t.same(
    add().map(({ args }) => args[1][0]),
    ['MBAPPEND'],
  )
})

t.test('a Redis replica gets the same keys', { ...SLOW, skip: REDIS7.skip }, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startRedis(t, REDIS7)])
  await replica.client.text('REPLICAOF', '127.0.0.1', primary.port)
  await until('the link is up', async () => (await info(replica.client)).master_link_status === 'up')
  const [active, expiring] = [append(1, 'a', TODAY, 's3 b3'), append(2, 'b', TODAY - 5, 's3 b3')]
  const expiredReplay = append(2, 'b', TODAY - 5, 's3 b3', `AHEAD ${3 * DAY_S}`)
  await setWatermark(primary, 0)
  await primary.say(materialize(0, '1 a, 2 b, 3 a'))
  await primary.say(...HISTORY, active, expiring, expiredReplay, 'PERSIST b3', active, 'SET mark 1')
  await until('it has caught up', async () => words(await replica.client.text('GET', 'mark')) === '1')
  t.notMatch(await replica.client.text('INFO', 'errorstats'), /errorstat_/)
  t.same(await differences(primary, replica), [])
})

t.test('an archive restores a mailbox to a moment', SLOW, async t => {
  const archiveDir = tempDir(t)
  const node = await startNode(t, { archiveDir })
  await archived(node.client)
  await node.say(append(1), append(2))
  const before = await moment()
  await node.say('MBTRIM state box 1 BEFORE 9')
  await archived(node.client)
  t.equal(await askAt(t, archiveDir, before, 'MBRANGE state box 1 -1 9'), `9 ${event(1)} ${event(2)}`)
})

inBothForms('cold mailboxes are fetched off the main thread, a batch at once', async (t, node) => {
  const users = Array.from({ length: 20 }, (_, n) => `s${n} b${n}`)
  const batch = (offset: number) =>
    `MBAPPEND 40 ${users.join(' ')} 1 ${WEEK_S} GROUPS${` ${offset} 1 0 ${TODAY} e${offset}`.repeat(20)}`
  await setWatermark(node, 0)
  await node.say(batch(1), materialize(0, '1 a, 2 b'))
  const device = emptyKernelCache(t)
  for (const [command, expected, inFlight] of [
    [batch(2), users.map(() => 'appended').join(' '), 20],
    [materialize(2, '3 a, 4 3, 5 4'), 'duplicate appended appended', 4],
    ['MBRANGE s7 b7 1 -1 9', `9 ${event(1)} ${event(2)}`, 2],
  ] as const) {
    await unloadEverything(node.server)
    device.clear()
    t.equal(await node.say(command), expected)
    t.same(device.blocking, [])
    t.ok(device.inFlightMax >= inFlight, `${device.inFlightMax} reads at once`)
  }
})

// The checks of the mailbox commands against a state that somebody else has changed, and against a moved clock. No case
// waits for a reply that a missing check would withhold.

import t from 'tap'
import type { Test } from 'tap'
import { encodeRecipients } from '../../../../client/src/mailbox/dispatch-record.js'
import { encodeLane } from '../../../../client/test/mailbox/contract/blobs.js'
import { caughtUp, startNode, until, words } from '../../../server/replication/harness.js'

const DAY_S = 86_400
const TODAY = Math.floor(Date.now() / 1000 / DAY_S)
const SHARD = 'wm claims earlier periods ids0 ids1'
const FOLLOW = 'MBFOLLOW 3 wm s:u b:u 1 POSITIONS 0 -1'

const append = (offset: number, option = '') =>
  `MBAPPEND 2 s:u b:u 1 ${7 * DAY_S} ${option} GROUPS ${offset} 1 0 ${TODAY} e${offset}`
const drain = (previous: number) => `MBDRAIN ${SHARD} log s: b: 1 ${previous} ${7 * DAY_S}`

const node = await startNode(t)
const { say } = node

/** One offset for all lanes, or one for each. */
function setWatermarks(...offsets: number[]): Promise<string> {
  const blob = Buffer.concat(offsets.map(w => encodeLane({ w, floor: 0 })))
  return node.client.text('HSET', 'wm', 'wm_layout', 'packed-v2', 'wm_epoch', 1, 'wm_blob', blob)
}

/** The watermarks stand at 1, and the log has a record for `u` at each offset. Returns a second connection's `say`. */
async function setUp(t: Test, ...offsets: number[]) {
  await say('FLUSHALL', 'ACL SETUSER ann reset on nopass +@all ~*')
  await setWatermarks(1)
  const body = encodeRecipients([{ user: 'u', events: [{ ordinal: 0, messageId: 'm', payload: Buffer.alloc(1) }] }])
  for (const n of offsets) await node.client.text('XADD', 'log', n, 'd', `d${n}`, 't', Date.now(), 'b', body)
  const client = await node.connect()
  t.teardown(() => client.close())
  await client.text('AUTH', 'ann', 'any')
  return async (...commands: string[]) => words((await client.lines(commands)).join(''))
}

t.test('MBDRAIN writes nothing where the lanes have diverged', async t => {
  // Without a new record, a missing check shows in the reply, and does not stop the server.
  await setUp(t)
  await setWatermarks(2, ...Array<number>(63).fill(1))
  if (!t.equal(await say(drain(1)), 'stuck 0 0 0 0 0')) return
  await setUp(t, 2)
  await setWatermarks(2, ...Array<number>(63).fill(1))
  t.equal(await say(drain(1), 'EXISTS b:u'), 'stuck 0 0 0 0 0 0')
})

t.test('MBDRAIN writes nothing where the watermark has gone back', async t => {
  await setUp(t, 2, 3)
  t.equal(await say(drain(2), 'EXISTS b:u'), 'stuck 0 0 0 0 0 0')
})

t.test('MBDRAIN stops at a record that was deleted', async t => {
  await setUp(t, 2, 4)
  t.equal(await say(drain(1)), 'stuck 1 1 0 0 0')
})

t.test('MBDRAIN refuses an owner who has lost the right to the mailboxes', async t => {
  const ann = await setUp(t, 2)
  await say('ACL SETUSER ann resetkeys ~*[^u]')
  t.match(await ann(drain(1), 'EXISTS ids0'), /^-NOPERM .* 0$/)
})

t.test('MBWAIT goes on waiting after a write that adds no later record', async t => {
  const ann = await setUp(t)
  const reply = ann('MBWAIT log 5 0')
  const id = await until('it waits', async () => /id=(\d+) [^\n]*flags=b /.exec(await say('CLIENT LIST'))?.[1])
  await say('XADD log 5 a b')
  await say(`CLIENT UNBLOCK ${id}`)
  t.equal(await reply, '0')
})

t.test('MBREAD refuses an epoch that has got another id', async t => {
  await setUp(t)
  await say(append(1), 'HSET registry id:1 new')
  t.match(await say('MBREAD s:u b:u wm registry 1 0 -1 ID old'), /^-MBXNOTOPEN epoch 1 has another id/)
})

t.test('a follower who has lost the right to the state gets no event', async t => {
  const ann = await setUp(t)
  await ann(FOLLOW, 'XREADFOLLOWED')
  await say('ACL SETUSER ann resetkeys ~wm ~b:*', append(1))
  t.equal(await ann('XREADFOLLOWED'), 'b:u 1 NOPERM No permissions to access a key')
})

t.test('a follower gets no event from other data with the same epoch', async t => {
  const ann = await setUp(t)
  await ann(FOLLOW, 'XREADFOLLOWED')
  await say('FLUSHALL', append(1))
  await setWatermarks(1)
  t.match(await ann('XREADFOLLOWED'), /b:u 1 MBXNOTOPEN the data of the shard has been replaced/)
})

t.test('a follower is told of a rebuild', async t => {
  const ann = await setUp(t)
  await ann(FOLLOW)
  await say(append(1), `HSET s:u rebuild_until ${2 ** 48}`)
  t.match(await ann('XREADFOLLOWED'), /^b:u 1 MBXREBUILDING/)
})

t.test('a follower gets a held event once the watermark has passed it', async t => {
  const ann = await setUp(t)
  await say(append(2))
  t.equal(await ann(FOLLOW, 'XREADFOLLOWED'), '2 nil')
  await setWatermarks(2)
  t.match(await ann('XREADFOLLOWED'), /^b:u \S+ \d+ e2 0$/)
})

t.test('a connection cannot follow a new epoch before it has read the end of the last', async t => {
  const ann = await setUp(t)
  await ann(FOLLOW)
  await say('HSET wm wm_epoch 2')
  t.match(await ann('MBFOLLOW 3 wm s:v b:v 2 POSITIONS 0 -1'), /^-MBXFENCED the connection has yet to read/)
})

t.test("only those who may use DEBUG can move the clock, but a replica follows its primary's", async t => {
  const [primary, replica] = [
    await startNode(t, { enableDebugCommand: 'local' }),
    await startNode(t, { enableDebugCommand: 'no' }),
  ]
  const later = `AHEAD ${8 * DAY_S}`
  t.equal(await replica.say(append(1, 'AHEAD 0')), 'appended')
  for (const command of [
    append(2, later),
    append(2, 'AHEAD -1'),
    `MBMATERIALIZE 8 ${SHARD} s:u b:u 1 1 ${DAY_S} ${later} RECORDS d 2 1 0 ${TODAY} e`,
    FOLLOW.replace('POSITIONS', `${later} POSITIONS`),
    ...['MBTRIM s:u b:u 1', 'MBINFO s:u b:u 1', 'MBRANGE s:u b:u 1 -1 9', 'MBREAD s:u b:u wm r 1 0 -1', drain(1)].map(
      start => `${start} ${later}`,
    ),
  ]) {
    t.match(await replica.say(command, 'XLEN b:u'), /^-ERR AHEAD .*enable-debug-command.* 1$/, command)
  }
  await replica.follow(primary)
  t.equal(await primary.say(append(1), append(2, later), `MBTRIM s:u b:u 1 ${later}`), 'appended expired 2 -1 2')
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('MBINFO s:u b:u 1'), '2 -1 2')
})

// WITHDELIVERY, DELIVERY and REASON: each delivery has a number, and a dead letter tells why it failed.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { listDeadLetters } from '../../../client/src/worker/dead-letters.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { halfOf } from '../matrix.js'
import { QUIET, TimerFixture } from './timer-fixture.js'

type Numbered = [id: string, fields: string[], number: number, flags: number]
type Read = [key: string, entries: Numbered[]][] | null

const READ = 'XREADGROUP GROUP g c WITHDELIVERY STREAMS s >'
const FORMS = { packed: {}, paged: { packedMaxBytes: 0 } }

/** For example '1#2/3': entry 1-0 in its second delivery, with the flags 3. */
function shown(reply: unknown): string {
  const entries = ((reply as Read) ?? []).flatMap(([, some]) => some)
  const texts = entries.map(([id, , number, flags]) => `${parseInt(id)}#${number}/${flags}`)
  return texts.sort().join(' ')
}

async function queue(t: Test, policy: string, entries = 1, values = {}): Promise<TimerFixture> {
  const f = await TimerFixture.start(t, values)
  await f.run(`XGROUP CREATE s g 0 MKSTREAM${policy && `; XCFGSET s GROUP g ${policy}`}`)
  await f.repeat(entries, 'XADD s # k v#')
  return f
}

/** What follows the seven fields that every letter has. */
async function letters(f: TimerFixture): Promise<string[][]> {
  return (await f.client.xrange('dead', '-', '+')).map(([, words]) => words.slice(14))
}

async function reload(f: TimerFixture): Promise<void> {
  const file = join(tempDir(f.t), 'stream')
  await f.run('SAVE')
  await dumpStreamTool([f.dir, 's', file], QUIET)
  await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
}

for (const [form, values] of Object.entries(FORMS)) {
  for (const routing of halfOf(['', ' ORDERBY k', ' FAIRBY k', 'prefix'], form === 'packed')) {
    t.test(`${form}, ${routing}: numbers and flags follow timeouts, answers and refunds`, SLOW, async t => {
      const f = await TimerFixture.start(t, values)
      const policy = 'GROUP g ACKWAIT 100 MAXDELIVER 4'
      const isPrefix = routing === 'prefix'
      await f.run(isPrefix ? `XPREFIXSET s ${policy}` : `XGROUP CREATE s g 0 MKSTREAM; XCFGSET s ${policy}${routing}`)
      const read = async () => shown(await f.run(isPrefix ? 'XREADPREFIX s g c WITHDELIVERY' : READ))
      await f.run('XADD s 1 k a')
      t.equal(await read(), '1#1/0')
      await unloadEverything(f.server)
      f.pass(200)
      await unloadEverything(f.server)
      t.equal(await read(), '1#2/2')
      await f.run('XNACK s g SILENT IDS 1 1 DELIVERY 2')
      await f.replay()
      t.equal(await read(), '1#2/2', 'a refund repeats the number and the flags')
      await f.run('XNACK s g FAIL IDS 1 1; XADD s 2 k b')
      t.equal(await read(), '1#3/0 2#1/0')
      await f.run('XACK s g 2')
      f.pass(200)
      t.equal(await read(), '1#4/3')
      await f.run('XACK s g 1; XGROUP SETID s g 0')
      t.equal(await read(), '1#1/0 2#1/0')
      await f.run('XCLAIM s g c 0 1 RETRYCOUNT 3; XNACK s g SILENT IDS 1 1 RETRYCOUNT 3')
      t.equal(await read(), '1#4/1', 'an acknowledgement has forgotten the timeout')
    })
  }

  t.test(`${form}: a waiting letter keeps its error through a restart, COPY and a stream file`, async t => {
    const f = await queue(t, 'DEADLETTER dead ACKWAIT 100', 2, values)
    await f.run(`SET dead x; ${READ}; XNACK s g FATAL IDS 1 1 REASON broken`)
    f.pass(200)
    await f.replay()
    await f.run('COPY s t; RENAME t s')
    await reload(f)
    await f.run('DEL dead')
    f.pass(1000)
    t.same(await letters(f), [['dead.error', 'broken', 'k', 'v1']])
    t.equal(shown(await f.run(READ)), '2#2/2')
  })
}

t.test('an expired consumer gave no answer, and the only attempt is the last', async t => {
  const f = await queue(t, 'CONSUMERTTL 100')
  await f.run(READ)
  for (let i = 0; i < 3; i++) f.pass(100)
  t.equal(shown(await f.run(READ.replace('WITH', 'NOACK WITH'))), '1#2/2')
  t.equal(shown(await f.run(`XCFGSET s GROUP g MAXDELIVER 1; XADD s 2 k v; XADD s 3 k v; ${READ}`)), '2#1/1')
})

t.test('the reply has one shape without a policy, in RESP3, in scripts, in transactions and after a wait', async t => {
  const f = await queue(t, '', 4)
  const one = READ.replace('WITH', 'COUNT 1 WITH')
  const entry = (n: number): Numbered => [`${n}-0`, ['k', `v${n}`], 1, 0]
  t.same(await f.run(one), [['s', [entry(1)]]])
  t.same(await f.run(`MULTI; ${one}; EXEC`), [[['s', [entry(2)]]]])
  t.same(await f.client.eval('return redis.call(unpack(ARGV))', 0, ...one.split(' ')), [['s', [entry(3)]]])
  const resp3 = await RespClient.connect(f.server.tcpPort)
  t.teardown(() => resp3.close())
  await resp3.text('HELLO', 3)
  t.equal((await resp3.text(...one.split(' '))).replaceAll('\r\n', ' '), '%1 $1 s *1 *4 $3 4-0 *2 $1 k $2 v4 :1 :0 ')
  const waiting = f.connect().call('XREADGROUP', 'GROUP g c BLOCK 0 WITHDELIVERY STREAMS s >'.split(' '))
  while (f.server.blockedCount === 0) await f.run('PING')
  await f.run('XADD s 5 k v5')
  t.same(await waiting, [['s', [entry(5)]]])
})

t.test('a long reply is numbered too, whatever its values look like', async t => {
  const f = await queue(t, 'ACKWAIT 100 MAXDELIVER 3')
  const fields = ['*2\r\n', '', 'k', '*2\r\n$1\r\n'.repeat(2000)]
  for (let i = 2; i <= 100; i++) await f.client.xadd('s', String(i), ...fields)
  const [[, entries]] = (await f.run(READ)) as NonNullable<Read>
  t.same(
    entries.slice(1),
    Array.from({ length: 99 }, (_, i) => [`${i + 2}-0`, fields, 1, 0]),
  )
})

t.test('a read under a policy takes at most 8 MiB, and the next read goes on from there', async t => {
  const f = await queue(t, 'ACKWAIT 100 MAXDELIVER 3')
  for (let i = 2; i <= 12; i++) await f.client.xadd('s', String(i), 'k', 'x'.repeat(1 << 20))
  const read = async () => ((await f.run(READ)) as NonNullable<Read>)[0][1].map(([id]) => parseInt(id))
  const [first, second] = [await read(), await read()]
  t.ok(first.length >= 8 && first.length <= 9, `${first.length} entries`)
  t.same(
    [...first, ...second],
    Array.from({ length: 12 }, (_, i) => i + 1),
  )
  await f.replay()
})

t.test('DELIVERY leaves another delivery alone, also one to the same consumer', async t => {
  const f = await queue(t, 'ACKWAIT 100')
  await f.run(READ)
  f.pass(200)
  t.equal(await f.run('XNACK s g FATAL IDS 1 1 DELIVERY 1'), 0, 'a retry that waits has no delivery')
  await f.run(READ)
  t.same(await f.run('XEXTEND s g c IDS 1 1 DELIVERY 1'), [0])
  t.equal(await f.run('XNACK s g FAIL IDS 1 1 OWNER c DELIVERY 1'), 0)
  t.same(await f.run('XEXTEND s g c IDS 2 1 9 DELIVERY 2'), [1, 0])
  t.equal(await f.run('XNACK s g SILENT IDS 2 1 1 DELIVERY 2'), 1)
  await f.run(`XGROUP CREATE s plain 0; XREADGROUP GROUP plain c STREAMS s >`)
  t.equal(await f.run('XNACK s plain FAIL IDS 1 1 DELIVERY 2'), 0)
  t.equal(await f.run('XNACK s plain FAIL IDS 1 1 DELIVERY 1 REASON x'), 1)
  t.equal(await f.run('XADD s 2 k v; XNACK s plain FAIL IDS 1 2 FORCE REASON x'), 1)
  await f.replay()
})

t.test('options that cannot work are refused', async t => {
  const { client } = await queue(t, '')
  for (const [line, error] of [
    ['XREADGROUP GROUP g c WITHDELIVERY STREAMS s 0', /WITHDELIVERY needs the ID '>'/],
    ['XREADGROUP GROUP g c CLAIM 1 WITHDELIVERY STREAMS s >', /does not go with CLAIM/],
    ['XREAD WITHDELIVERY STREAMS s 0', /syntax error/],
    ['XNACK s g FAIL IDS 1 1 DELIVERY 1 FORCE', /DELIVERY contradicts FORCE/],
    ['XNACK s g FAIL IDS 1 1 DELIVERY 0', /DELIVERY must be a positive integer/],
    ['XEXTEND s g c IDS 1 1 DELIVERY x', /DELIVERY must be a positive integer/],
  ] as const) {
    const [name, ...args] = line.split(' ')
    await t.rejects(client.call(name, args), error, line)
  }
})

t.test('only the REASON of the last failure reaches the letter, cut between characters', async t => {
  const f = await queue(t, 'MAXDELIVER 2 ACKWAIT 100 DEADLETTER dead', 3)
  await f.run(`${READ}; XNACK s g FAIL IDS 2 2 3 REASON first; XNACK s g FATAL IDS 1 1 REASON a${'😀'.repeat(300)}`)
  await f.run(`${READ}; XNACK s g FAIL IDS 1 2 REASON ${'é'.repeat(600_000)}; ${READ}`)
  f.pass(200)
  t.same(await letters(f), [
    ['dead.error', `a${'😀'.repeat(255)}`, 'k', 'v1'],
    ['dead.error', 'é'.repeat(512), 'k', 'v2'],
    ['k', 'v3'],
  ])
  const listed = []
  for await (const { fields } of listDeadLetters(f.client, 'dead')) listed.push({ ...fields })
  t.same(listed, [{ k: 'v1' }, { k: 'v2' }, { k: 'v3' }])
  await f.replay()
})

t.test("a redrive strips the error, and keeps the entry's own field of that name", async t => {
  const f = await queue(t, 'MAXDELIVER 1 ACKWAIT 100 DEADLETTER dead')
  await f.repeat(3, 'XADD s 1# dead.error own k v; XADD s 1#-1 dead.error only')
  const entries = await f.client.xrange('s', '-', '+')
  await f.repeat(7, READ)
  await f.run('XNACK s g FAIL IDS 3 1 11 11-1 REASON why; XNACK s g FAIL IDS 2 12 12-1')
  f.pass(200)
  t.equal(await f.run('XREDRIVE s g'), 7)
  for (const entry of entries) t.same(await f.run(READ), [['s', [[...entry, 1, 1]]]])
})

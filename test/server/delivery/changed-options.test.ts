// Limits hold while options change, and the work of a command does not grow with what it has no business with.

import t from 'tap'
import type { Test } from 'tap'
import { LetterIndex } from '../../../src/commands/queue/delivery/letter-index.js'
import { BlockedClients } from '../../../src/exec/clients/blocked-clients.js'
import { Router } from '../../../src/types/queue/scheduler/route.js'
import { Stream } from '../../../src/types/stream/stream-api.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'

const READ = 'XREADGROUP GROUP g c STREAMS s >'

async function queue(t: Test, packedMaxBytes: number, policy: string, values: string) {
  const f = await PrefixFixture.start(t, { packedMaxBytes })
  await f.run(`XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ${policy}`)
  for (const [i, value] of [...values].entries()) await f.run(`XADD s ${i + 1} n ${i + 1} k ${value} o ${value}`)
  const read = async (): Promise<string> => {
    const reply = (await f.run(READ)) as [[string, [string][]]] | null
    return reply?.[0][1].map(([id]) => parseInt(id)).join() ?? ''
  }
  return { f, read }
}

for (const [form, bytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  t.test(`${form}: an entry that is deleted in flight keeps what a change leaves true`, async t => {
    const { f, read } = await queue(t, bytes, 'ORDERBY o', 'aa')
    t.equal(await read(), '1')
    await f.run('XTRIM s MAXLEN 1')
    for (const change of ['FAIRBY k', 'MAXPENDINGPER 5', 'PRIORITYBY n', 'FAIRBY NONE PRIORITYBY NONE']) {
      await f.run(`XCFGSET s GROUP g ${change}`)
      t.equal(await read(), '', change)
    }
    await f.replay()
    await f.run('XCFGSET s GROUP g ORDERBY k')
    t.equal(await read(), '2', 'its value of another field is unknown')

    await f.run('XCFGSET s GROUP g FAIRBY k MAXPENDINGPER 1; XDEL s 2; XADD s 3 k a; XADD s 4 k a')
    for (const change of ['XCFGSET s GROUP g ORDERBY NONE', 'XGROUP SETID s g 0']) {
      await f.run(change)
      t.equal(await read(), '', change)
    }
    await f.run('XACK s g 2')
    t.equal(await read(), '3')
    await f.replay()
  })

  t.test(`${form}: only a change of FAIRBY fills the tenants' buckets`, async t => {
    const { f, read } = await queue(t, bytes, 'FAIRBY k RATEPER 1 1000', 'aaab')
    t.equal(await read(), '1,4')
    for (const change of ['XGROUP SETID s g 1', 'XCFGSET s GROUP g PRIORITYBY p', 'XCFGSET s GROUP g FILTER k 1 a']) {
      await f.run(change)
      t.equal(await read(), '', change)
    }
    await f.replay()
    f.pass(1000)
    t.equal(await read(), '2')
    t.has(await f.config('s GROUP g'), { tenants: 2, 'tenants-at-rateper': 1 })
    await f.run('XCFGSET s GROUP g FAIRBY o')
    t.equal(await read(), '3')
  })

  t.test(`${form}: FILTER covers retries, set-aside entries and dead letters`, async t => {
    const { f, read } = await queue(t, bytes, 'ORDERBY o DEADLETTER dead', 'aabcd')
    t.equal(await read(), '1,3,4,5')
    await f.run('XNACK s g FAIL IDS 1 3; XNACK s g FATAL IDS 1 4; XNACK s g FAIL IDS 1 5')
    await f.run('XCFGSET s GROUP g FILTER k 1 d; XNACK s g FAIL IDS 1 1')
    t.same([await f.run('XREDRIVE s g'), await read()], [0, '5'])
    t.has(await f.config('s GROUP g'), { filtered: 3, 'in-flight': 1, retrying: 0 })
    t.equal(await f.run('XCFGSET s GROUP g FILTER NONE; XREDRIVE s g'), 1)
    await f.replay()
  })
}

t.test('every pause of nested prefixes holds', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g PAUSE 1000; XPREFIXSET h:eu: GROUP g PAUSE 50; XADD h:eu:1 1 k a')
  f.pass(999)
  t.equal(await f.read('ann', 'h:eu:'), '')
  f.pass(1)
  t.equal(await f.read('ann', 'h:eu:'), 'h:eu:1=a')
})

t.test('a stream that waits for RATEPER counts as waiting', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g FAIRBY k RATEPER 1 1000; XADD h:1 1 k a; XADD h:1 2 k a')
  const totals = () => f.fields('XPREFIXGET h: GROUP g')
  t.equal(await f.read(), 'h:1=a')
  t.has(await totals(), { 'ready-streams': 0, 'waiting-streams': 1 })
  await f.run('XACK h:1 g 1')
  t.has(await totals(), { 'ready-streams': 0, 'waiting-streams': 1 })
  f.clock.advance(1000)
  t.equal(await f.read(), 'h:1=a')
})

t.test("an XADD asks one of a group's idle workers, which keeps the time for the others", async t => {
  const { f, read } = await queue(t, 0, 'FAIRBY k MAXPENDINGPER 1', 'a')
  await read()
  const added = t.capture(BlockedClients.prototype, 'add', BlockedClients.prototype.add)
  const readers = []
  for (let i = 0; i < 20; i++) readers.push(await f.block(`XREADGROUP GROUP g w${i} BLOCK 0 STREAMS s >`))
  const { wait } = added()[0].args[0]
  const serve = t.capture(Object.getPrototypeOf(wait), 'serve', wait.serve)
  await f.run('XADD s 2 k a')
  t.ok(serve().length <= 2, 'once for the entry, and once for its indexing')
  await f.run('XADD s 3 k b; XNACK s g FAIL IDS 1 3 DELAY 1000; XADD s 4 k c')
  t.same(await Promise.all(readers.slice(0, 2).map(({ reply }) => reply)), ['s=b', 's=c'])
  await f.run('XNACK s g FAIL IDS 1 4 DELAY 5')
  const [, first] = /^id=(\d+).* flags=b /m.exec((await f.run('CLIENT LIST')) as string)!
  t.equal(await f.run(`CLIENT UNBLOCK ${first}`), 1)
  f.clock.advance(5)
  t.equal(await readers[3].reply, 's=c')
  t.equal(((await f.run('XPENDING s g 4 4 1')) as unknown[][])[0][3], 2, 'another has got the retry')
})

t.test('an entry is matched once for each waiting group that excludes it, and is not indexed by itself', async t => {
  const { f } = await queue(t, 0, 'FILTER k 1 z', '')
  await f.run('XCFGSET s MAXBACKLOG 2')
  const { reply } = await f.block('XREADGROUP GROUP g c BLOCK 0 STREAMS s >')
  const matches = t.capture(Router.prototype, 'routeIfAccepted', Router.prototype.routeIfAccepted)
  await f.repeat(100, 'XADD s # k a')
  t.equal(matches().length, 100)
  t.has(await f.config('s GROUP g'), { filtered: 0, unindexed: 100 })
  await f.run('XADD s * k z')
  t.equal(await reply, 's=z')
})

t.test('XREDRIVE passes the letters of other streams once', async t => {
  const f = await PrefixFixture.start(t, { packedMaxBytes: 0 })
  await f.run('XPREFIXSET h: GROUP g DEADLETTER dead')
  await f.repeat(60, 'XADD h:# 1 k a; XADD h:# 2 k b; XREADPREFIX h: g c; XNACK h:# g FATAL IDS 2 1 2')
  t.equal(await f.run('XREDRIVE h:1 g'), 2)
  const scans = t.capture(LetterIndex.prototype, 'append', LetterIndex.prototype.append)
  const lookups = t.capture(Stream.prototype, 'get', Stream.prototype.get)
  t.equal(await f.run('XREDRIVE h:2 g COUNT 1; XREDRIVE h:2 g'), 1)
  t.equal(scans().length, 0)
  t.ok(lookups().length <= 4)
  const letter = ((await f.run('XRANGE dead - + COUNT 1')) as [string, string[]][])[0][1].with(3, '9-0').join(' ')
  t.equal(await f.run(`XADD dead * ${letter}; XREDRIVE h:3 g`), 3, 'later letters are found')
  await f.run(`XTRIM dead MAXLEN 0; XSETID dead ${2 ** 53} MAXDELETEDID 1`)
  await f.run(`XSETID dead 1; XADD dead 2 ${letter.replace('9-0', '8-0')}`)
  t.equal(await f.run('XREDRIVE h:3 g'), 1, 'and so is one below those that were passed')
})

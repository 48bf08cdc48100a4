// Groups and claims read cold pages without caching them, and woken readers share what they find.

import t from 'tap'
import type { Test } from 'tap'
import { startInProcess } from '../support/in-process.js'
import { seeded } from '../support/seeded.js'
import { tempDir } from '../support/temp-dir.js'
import { unloadEverything } from '../support/unload.js'
import { until } from '../support/until.js'

const ENTRIES = 400
const body = (n: number): string => String(n).padEnd(1000, 'v')

async function filled(t: Test) {
  const node = await startInProcess(t, tempDir(t), { packedMaxBytes: 0, appendfsync: 'no' })
  const client = await node.connect()
  const adds = Array.from({ length: ENTRIES }, (_, i) => `XADD s ${i + 1}-0 f ${body(i + 1)}`)
  await client.lines([...adds, 'XGROUP CREATE s g 0'])
  return { ...node, client, ask: (line: string) => client.text(...line.split(' ')) }
}

const PASSES = {
  'a group': (n: number) => `XREADGROUP GROUP late w${n % 3} COUNT 1 STREAMS s >`,
  'a take-over': (n: number) => `XAUTOCLAIM s g bob 0 ${n} COUNT 1`,
  'a history read': (n: number) => `XREADGROUP GROUP g ann COUNT 1 STREAMS s ${n - 1}`,
}

for (const [name, read] of Object.entries(PASSES)) {
  t.test(`${name} passes cold pages without caching them`, async t => {
    const { server, client } = await filled(t)
    await client.lines(['XREADGROUP GROUP g ann STREAMS s >', 'XGROUP CREATE s late 0'])
    await unloadEverything(server)
    const wrong = []
    for (let n = 1; n <= ENTRIES; n++) if (!(await client.text(...read(n).split(' '))).includes(body(n))) wrong.push(n)
    t.same(wrong, [])
    const { bytesUsed } = server.keyspace.rows.cache
    t.ok(bytesUsed < (ENTRIES * 1000) / 4, `${bytesUsed} bytes are cached`)
  })
}

t.test('a page that readers are passing shows each later change', async t => {
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const [warm, cold] = [await filled(t), await filled(t)]
  for (let step = 0, at = 1; step < 400; step++, at += Number(rng.chance(0.5))) {
    const id = at + rng.below(12)
    const line = rng.pick([
      `XREADGROUP GROUP g ann COUNT ${1 + rng.below(3)} STREAMS s >`,
      `XREADGROUP GROUP g bob COUNT 20 STREAMS s ${at}`,
      `XCLAIM s g bob 0 ${id} ${at} FORCE`,
      `XAUTOCLAIM s g bob 0 ${at} COUNT 4`,
      `XRANGE s ${at} ${id}`,
      `XDEL s ${id}`,
      `XTRIM s MINID ${at}`,
    ])
    const [got, wanted] = [await cold.ask(line), await warm.ask(line)]
    if (got !== wanted) return void t.equal(got, wanted, `step ${step}: ${line}`)
    if (rng.chance(0.1)) await unloadEverything(cold.server)
  }
  t.equal(await cold.ask('XRANGE s - +'), await warm.ask('XRANGE s - +'))
})

for (const packedMaxBytes of [0, 16_384]) {
  t.test(`a trim that removes only an emptied node succeeds, with packed-max-bytes ${packedMaxBytes}`, async t => {
    const client = await (await startInProcess(t, tempDir(t), { packedMaxBytes, streamNodeMaxEntries: 2 })).connect()
    const adds = [1, 2, 3].map(n => `XADD s ${n} f v`)
    const replies = await client.lines([...adds, 'XDEL s 2', 'XTRIM s MINID 2', 'XTRIM s MINID 3', 'XLEN s'])
    t.same(replies.slice(-3), [':1\r\n', ':0\r\n', ':1\r\n'])
  })
}

t.test('readers that are woken together each get their own entries', async t => {
  const node = await startInProcess(t, tempDir(t))
  const writer = await node.connect()
  const reads: [string, string[]][] = [
    ['XREAD BLOCK 0 STREAMS s 0', ['s1', 's2']],
    ['HELLO 3; XREAD BLOCK 0 STREAMS s 0', ['s1', 's2']],
    ['XREAD BLOCK 0 COUNT 1 STREAMS s 0', ['s1']],
    ['XREAD BLOCK 0 COUNT 1 STREAMS s 1', ['s2']],
    ['XREAD BLOCK 0 MAXCOUNT 1 STREAMS s 0', ['s1']],
    ['XREAD BLOCK 0 STREAMS s 0', ['s1', 's2']],
    ['XREAD BLOCK 0 STREAMS t 0', ['t1']],
    ['SELECT 1; XREAD BLOCK 0 STREAMS t 0', ['u1']],
  ]
  const replies: Promise<string>[] = []
  for (const [lines] of reads) {
    const [reader, all] = [await node.connect(), lines.split('; ')]
    await reader.lines(all.slice(0, -1))
    replies.push(reader.text(...all.at(-1)!.split(' ')))
    await until('it waits', async () =>
      (await writer.text('INFO', 'clients')).includes(`ked_clients:${replies.length}\r`),
    )
  }
  const adds = ['XADD s 1 f s1', 'XADD s 2 f s2', 'XADD t 1 f t1', 'SELECT 1', 'XADD t 1 f u1']
  await writer.lines(['MULTI', ...adds, 'EXEC'])
  const texts = await Promise.all(replies)
  t.same(
    texts.map(text => text.match(/\b[stu]\d\b/g)),
    reads.map(([, values]) => values),
  )
  t.same([texts[0][0], texts[1][0]], ['*', '%'], 'each in its own protocol')
})

t.test('groups that are woken together get what each would read alone', async t => {
  const reads = [
    'a w STREAMS s >',
    'b w STREAMS s >',
    'b v STREAMS s >',
    'c w NOACK STREAMS s >',
    'd w COUNT 1 STREAMS s >',
    'e w COUNT 1 STREAMS s >',
    'e v COUNT 1 STREAMS s >',
    'f w MAXCOUNT 2 STREAMS s >',
    'g w WITHDELIVERY STREAMS s >',
    'ahead w STREAMS s >',
    'h w STREAMS t >',
    'i w STREAMS s >',
  ]
  const groups = reads.map(read => `${read.split(' ').at(-2)} ${read.split(' ')[0]}`)
  const adds = ['MULTI', 'XADD s 1 f s1', 'XADD s 2 f s2', 'XADD s 3 f s3', 'XADD t 1 f t1', 'EXEC']
  const outcome = async (blocks: boolean) => {
    const node = await startInProcess(t, tempDir(t), { packedMaxBytes: 0 })
    const writer = await node.connect()
    await writer.lines(groups.map(group => `XGROUP CREATE ${group} ${group.endsWith('ahead') ? 1 : 0} MKSTREAM`))
    if (!blocks) await writer.lines(adds)
    const replies: Promise<string>[] = []
    for (const read of reads) {
      const [group, consumer, ...rest] = read.split(' ')
      const reply = (await node.connect()).text('XREADGROUP', 'GROUP', group, consumer, 'BLOCK', 0, ...rest)
      replies.push(reply)
      const waiting = blocks ? replies.length : Number(replies.length > 2)
      if (!blocks && consumer + group !== 'vb') await reply
      await until('it waits', async () => (await writer.text('INFO', 'clients')).includes(`ked_clients:${waiting}\r`))
    }
    if (blocks) await writer.lines(adds)
    await writer.lines(['XADD s 4 f s4'])
    const texts = await Promise.all(replies)
    return [texts, await writer.lines(['XINFO GROUPS s', ...groups.map(group => `XPENDING ${group}`)])]
  }
  const woken = await outcome(true)
  t.same(woken, await outcome(false))
  t.equal(woken[0].map(text => text.match(/\b[st]\d\b/g)!.length).join(''), '331311123213')
})

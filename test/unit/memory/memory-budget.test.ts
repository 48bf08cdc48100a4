// memory-budget from outside: RssAnon of a server process. MILLRACE_BUDGET_STREAMS sets the number of streams.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { startServer as startEmbedded } from '../../../src/index.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import type { StartOptions } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const MIB = 1 << 20
const BUDGET = 256 * MIB
/** Kept open, these take more than the budget allows for data. */
const STREAMS = Number(process.env.MILLRACE_BUDGET_STREAMS ?? 36_000)
const BATCH = 250
const BODY = 'b'.repeat(900)

const deliver = (key: string) => [
  `XGROUP CREATE ${key} g 0 MKSTREAM`,
  `XADD ${key} 1-1 b ${BODY}`,
  `XREADGROUP GROUP g c STREAMS ${key} >`,
]
const pending = (key: string) => [`XPENDING ${key} g`]

async function start(t: Test, options: StartOptions) {
  const server = await startServer(options)
  t.teardown(() => server.kill9())
  const client = await RespClient.connect(server.port)
  let peakBytes = server.residentBytes()
  const sample = () => (peakBytes = Math.max(peakBytes, server.residentBytes()))
  const info = async (): Promise<Record<string, number>> => {
    const fields = (await client.text('INFO', 'memory', 'stats')).matchAll(/^(\w+):(\d+)\r/gm)
    return Object.fromEntries(Array.from(fields, ([, name, value]) => [name, Number(value)]))
  }
  /** Each key must answer once with its entry, and nothing may fail. */
  const visit = async (streams: number, commands: (key: string) => string[]) => {
    for (let from = 0; from < streams; from += BATCH) {
      const replies = await client.lines(Array.from({ length: BATCH }, (_, i) => commands(`s:${from + i}`)).flat())
      const found = replies.filter(reply => reply.startsWith('*') && reply.includes('1-1')).length
      if (found !== BATCH) throw new Error(`${found} entries: ${replies.find(reply => reply.startsWith('-'))}`)
      sample()
    }
  }
  const assertWithinBudget = (when: string) =>
    t.ok(sample() <= BUDGET + STREAMS * 80, `${when}: a peak of ${Math.round(peakBytes / MIB)} MiB`)
  return { server, client, info, visit, sample, assertWithinBudget }
}

t.test('memory stays within the budget as the number of streams grows', SLOW, async t => {
  const options = { dir: tempDir(t), args: ['--memory-budget', '256mb'] }
  const { client, info, visit, sample, assertWithinBudget } = await start(t, options)
  await visit(STREAMS, deliver)
  assertWithinBudget('writing')
  await visit(STREAMS, pending)
  assertWithinBudget('reading')
  const fields = await info()
  t.ok(fields.open_keys < STREAMS, `${fields.open_keys} keys are open`)
  const parts = Object.keys(fields).filter(name => name.startsWith('anon_') && name !== 'anon_other')
  const explained = parts.reduce((sum, name) => sum + fields[name], 0) / fields.used_memory_anon
  t.ok(Math.abs(explained - 1) < 0.15, `INFO explains ${explained.toFixed(2)} of the memory`)
  t.match(await client.text('MEMORY', 'STATS'), /used\.memory\.anon.*anon\.open\.values/s)
  await client.text('FLUSHALL')
  while ((await info()).lazyfree_pending_objects > 0) await sleep(20).then(sample)
  assertWithinBudget('after FLUSHALL')
})

t.test('a journal written under a large budget is replayed within a small heap', SLOW, async t => {
  const dir = tempDir(t)
  const large = await start(t, { dir, args: ['--memory-budget', '8gb'] })
  await large.visit(STREAMS / 3, deliver)
  await large.server.kill9()
  const through = [process.execPath, '--max-old-space-size=64']
  const small = await start(t, { dir, args: ['--memory-budget', '8gb'], through })
  await small.visit(STREAMS / 3, pending)
  small.assertWithinBudget('after recovery')
})

t.test('maxmemory unloads streams instead of evicting them or refusing writes', SLOW, async t => {
  for (const policy of ['noeviction', 'allkeys-lru']) {
    const args = ['--maxmemory', '8mb', '--maxmemory-policy', policy]
    const { info, visit } = await start(t, { dir: tempDir(t), args })
    await visit(3000, deliver)
    await visit(3000, pending)
    t.equal((await info()).evicted_keys, 0, policy)
  }
})

t.test('the budget has a minimum, and changes at run time', SLOW, async t => {
  for (const memoryBudget of [0, BUDGET - 1, NaN]) {
    await t.rejects(startEmbedded({ port: 0, dir: tempDir(t), memoryBudget }), /option memoryBudget/)
  }
  const server = await startEmbedded({ port: 0, bind: ['127.0.0.1'], dir: tempDir(t), memoryBudget: 4 * BUDGET })
  t.teardown(() => server.close({ save: false }))
  const client = await RespClient.connect(server.port)
  t.match(await client.text('CONFIG', 'SET', 'memory-budget', '255mb'), /must be between 268435456 and/)
  t.equal(await client.text('CONFIG', 'SET', 'memory-budget', '512mb'), '+OK\r\n')
  t.match(await client.text('INFO', 'memory'), `memory_budget_effective:${2 * BUDGET}\r\n`)
})

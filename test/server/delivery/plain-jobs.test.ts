// Jobs without a tenant, priority or order key stay out of the index, and mixed queues keep their order.

import { deepEqual, equal, ok } from 'node:assert/strict'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { deliveryOf } from '../../../src/types/queue/accessors.js'
import { Seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { jobRig, objectOf } from './job-rig.js'
import { QUIET } from './timer-fixture.js'

const SEEDS = Number(process.env.PLAIN_SEEDS ?? sized(1, 3))
const entryIds = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => `${from + i}-0`)

async function withBacklog(t: Test, count: number) {
  const rig = await jobRig(t, 'FAIRBY tenant PRIORITYBY priority ORDERBY order')
  const { f } = rig
  await f.run('XCFGSET s GROUP g MAXDELIVER NONE ACKWAIT NONE')
  await f.repeat(count, 'XADD s # job j# same 1')
  return {
    ...rig,
    scheduler: () => deliveryOf((f.server.keyspace.database(0).peek('s')!.value as Stream).group('g')!)!.scheduler,
    lag: async () => objectOf(((await f.run('XINFO GROUPS s')) as unknown[])[0])!.lag,
    async drain(): Promise<string[]> {
      const all: string[] = []
      for (let ids; (ids = await rig.read(700)).length > 0;) all.push(...ids)
      return all
    },
  }
}

async function withGap(t: Test) {
  const rig = await withBacklog(t, 2500)
  await rig.f.run('XJOBCANCEL s j2000; XADD s 2501 job x; XADD s 2502 job y priority 1; XADD s 2503 job z same 1')
  t.same(await rig.read(2), ['2502-0', '1-0'])
  t.ok(rig.scheduler().backlog.gapCount > 1000)
  return rig
}

t.test('a backlog and its retries use no index, and are reported as before', async t => {
  const { f, read, scheduler } = await withBacklog(t, 1500)
  t.same(await read(2), ['1-0', '2-0'])
  await f.run('XNACK s g FAIL IDS 1 2')
  f.pass(1000)
  await f.replay()
  t.has(await f.config('s GROUP g'), { indexed: 1498, unindexed: 0, reindexing: 0, tenants: 1 })
  t.has(objectOf(((await f.run('XTENANTS s g')) as unknown[])[0]), { value: null, waiting: 1499 })
  t.same([scheduler().backlog.count, scheduler().tenants.count, scheduler().hasRoutes], [0, 0, false])
  t.same(await read(2), ['2-0', '3-0'])
})

t.test('a tenant takes turns with plain jobs, and the index empties although a backlog stays', async t => {
  const { f, read, scheduler } = await withBacklog(t, 5)
  await f.run(`XNACK s g FAIL IDS 1 ${await read()} DELAY 0; XADD s 6 job a tenant t; XADD s 7 job b tenant t`)
  t.same(await read(4), ['1-0', '6-0', '2-0', '7-0'])
  await f.repeat(9, 'XADD s 1# job k#')
  f.pass(1000)
  t.same(await read(5), ['3-0', '4-0', '5-0', '11-0', '12-0'])
  t.equal(scheduler().backlog.indexedTo, undefined)
})

t.test('a gap keeps its entries through cancellations, trims, a restart and a stream file', async t => {
  const { f, lag, drain, counts } = await withGap(t)
  t.equal(await f.run('XDEL s 1800; XTRIM s MAXLEN 0 ACKED'), 0)
  t.same(await f.run('XSTATUS s g IDS 2 1999 2000'), ['waiting', 'cancelled'])
  t.equal(await lag(), 2499)
  t.has(await counts(), { waiting: 2499, running: 2 })
  await f.replay()
  const file = join(tempDir(t), 'stream')
  await f.run('SAVE')
  await dumpStreamTool([f.dir, 's', file], QUIET)
  const rest = entryIds(2, 2503).filter(id => !['1800-0', '2000-0', '2502-0'].includes(id))
  t.same(await drain(), rest)
  await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
  t.same(await drain(), rest)
})

t.test('a new ORDERBY applies to the entries of a gap, in their order', async t => {
  const { f, drain } = await withGap(t)
  await f.run('XACK s g 1 2502; XTRIM s MINID 1500; XCFGSET s GROUP g ORDERBY same')
  t.same(await drain(), ['1500-0', '2501-0'])
  await f.replay()
})

for (let seed = 1; seed <= SEEDS; seed++) {
  t.test(`a mixed queue keeps priorities and the order within each tenant, seed ${seed}`, SLOW, async t => {
    const { f, read, lag, counts, drain } = await withBacklog(t, 1)
    const random = new Seeded(seed)
    const waiting = new Map([['1-0', 'k 1']])
    let last = 1
    const add = (count: number, route: string) => {
      const ids = entryIds(last + 1, (last += count))
      for (const id of ids) waiting.set(id, route)
      return f.run(ids.map(id => `XADD s ${id} job j${parseInt(id)} ${route}`).join(';'))
    }
    const work = async (count: number) => {
      const ids = await read(count)
      ok(ids.length > 0 || waiting.size === 0)
      const left = [...waiting]
      const urgent = left.filter(([, route]) => route === 'priority 1').slice(0, ids.length)
      deepEqual(
        ids.slice(0, urgent.length),
        urgent.map(([id]) => id),
      )
      for (const route of ['k 1', 'tenant a']) {
        const own = ids.filter(id => waiting.get(id) === route)
        deepEqual(own, left.flatMap(([id, other]) => (other === route ? id : [])).slice(0, own.length))
      }
      if (ids.length > 0 && random.below(4) === 0)
        return f.run(`XNACK s g FAIL IDS ${ids.length} ${ids.join(' ')} DELAY 0`)
      for (const id of ids) ok(waiting.delete(id))
      return f.run(`XACK s g ${['0', ...ids].join(' ')}`)
    }
    for (let step = 0; step < 120; step++) {
      const kind = random.below(20)
      const id = `${last - random.below(Math.min(last, 900))}-0`
      if (kind < 2) await add([3, 200, 1800][random.below(3)], 'k 1')
      else if (kind < 4) await add(1 + random.below(3), kind === 2 ? 'tenant a' : 'priority 1')
      else if (kind < 7) {
        await f.run([`XCANCEL s g IDS 1 ${id}`, `XDEL s ${id}`, `XJOBREMOVE s IDS 1 j${parseInt(id)}`][kind - 4])
        waiting.delete(id)
      } else if (kind === 7) await (random.below(2) === 0 ? f.replay() : f.run('SAVE'))
      else if (kind === 8) await f.run('XTRIM s MAXLEN 0 ACKED')
      else await work([1, 30, 500][random.below(3)])
      equal(Number(await lag()) + ((await f.run('XPENDING s g')) as number[])[0], waiting.size)
    }
    f.pass(1000)
    t.has(await counts(), { waiting: waiting.size })
    t.same((await drain()).sort(), [...waiting.keys()].sort())
  })
}

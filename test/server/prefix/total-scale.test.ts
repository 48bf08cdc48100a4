// MAXTOTALBYTES over many streams, on a server of its own with a small budget. TOTAL_STREAMS sets their number.

import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import t from 'tap'
import { pairsOf } from '../../../client/src/common/replies.js'
import { SLOW } from '../../support/slow.js'
import { MEASURES_MEMORY, startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { ENTRY_BYTES, range } from './total-fixture.js'

const STREAMS = Number(process.env.TOTAL_STREAMS ?? 1000)
const BATCH = 1000
const BUDGET_MIB = 256
const FIRST_MS = 1_700_000_000_000
const VALUE = 'x'.repeat(ENTRY_BYTES - 44)
const POLL_MS = 50

t.test(
  `${STREAMS} streams keep to their total, and stay on disk`,
  { ...SLOW, timeout: 600_000 + 3 * STREAMS },
  async t => {
    const dir = tempDir(t)
    const start = async () => {
      const args = ['--bind', '127.0.0.1', '--memory-budget', `${BUDGET_MIB}mb`, '--latency-monitor-threshold', '5']
      const server = await startServer({ dir, args })
      const redis = new Redis(server.port, '127.0.0.1', { protocol: 2, retryStrategy: () => null })
      t.teardown(() => (redis.disconnect(), server.kill9()))
      return { server, redis }
    }
    let { server, redis } = await start()
    /** The entry `n` goes to the stream `n % STREAMS`. */
    const add = (from: number, to: number) =>
      redis.pipeline(range(from, to).map(n => ['xadd', `t:${n % STREAMS}`, `${FIRST_MS + n}-0`, 'n', VALUE])).exec()
    const limit = 1.5 * STREAMS * ENTRY_BYTES
    let peakBytes = 0
    const fits = async (): Promise<boolean> => {
      peakBytes = Math.max(peakBytes, server.residentBytes())
      const fields = Object.fromEntries(pairsOf((await redis.call('XPREFIXGET', 't:')) as string[]))
      return fields.adopting === 0 && fields['total-bytes'] === limit
    }
    const lengths = (...streams: number[]) => Promise.all(streams.map(i => redis.xlen(`t:${i}`)))
    const reads = async () =>
      (await redis.info('storage'))
        .matchAll(/^cold_reads_(?:fetched|blocking|at_once):(\d+)/gm)
        .reduce((sum, [, count]) => sum + Number(count), 0)

    for (let n = 0; n < 3 * STREAMS; n += BATCH) await add(n, n + BATCH)
    await redis.call('LATENCY', 'RESET')
    await redis.call('XPREFIXSET', 't:', 'MAXTOTALBYTES', limit)
    while (!(await fits())) await sleep(POLL_MS)
    t.same(await lengths(0, STREAMS / 2 - 1, STREAMS / 2, STREAMS - 1), [1, 1, 2, 2])
    t.comment(`peak ${peakBytes >> 20} MiB; pauses in ms: ${JSON.stringify(await redis.call('LATENCY', 'LATEST'))}`)
    t.ok(peakBytes < (BUDGET_MIB << 20) + 150 * STREAMS, 'memory is the budget and the names', MEASURES_MEMORY)

    await redis.save()
    redis.disconnect()
    await server.kill9()
    ;({ server, redis } = await start())
    const before = await reads()
    await add(3 * STREAMS, 3 * STREAMS + 10)
    while (!(await fits())) await sleep(POLL_MS)
    t.ok((await reads()) - before < 100, 'only the oldest streams are read')
    t.same(await lengths(0, STREAMS / 2 + 9, STREAMS / 2 + 10), [2, 1, 2])
  },
)

// A policy's outcomes bring both kinds of replica to the primary's pending entries and dead letters.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { groupRig } from './group-rig.js'

t.setTimeout(600_000)

const SCRIPT = `local rows = redis.call('XPENDING', 's', 'g', '-', '+', 99)
  for _, row in ipairs(rows) do row[3] = 0 end
  return { rows, redis.call('XRANGE', 'dead', '-', '+') }`

for (const [name, binary] of [
  ['Millrace', ''],
  ['Redis 8', process.env.REDIS8_SERVER],
]) {
  t.test(`a ${name} replica`, { ...SLOW, skip: binary === undefined && 'needs REDIS8_SERVER' }, async t => {
    const { port, call, read, pass } = await groupRig(t, '', 'aabbcc')
    const redis = binary === '' ? undefined : await startRedisServer([], binary)
    t.teardown(() => redis?.stop())
    const replica = await RespClient.connect((redis ?? (await groupRig(t, '', ''))).port)
    const primary = await RespClient.connect(port)
    t.teardown(() => [replica, primary].forEach(client => client.close()))
    const caughtUp = async (mark: string): Promise<void> => {
      await call(`SET ${mark} 1`)
      while ((await replica.text('EXISTS', mark)) !== ':1\r\n') await sleep(20)
    }
    await call('CONFIG SET repl-allow-loss yes')
    await replica.text('REPLICAOF', '127.0.0.1', port)
    await caughtUp('before')
    await read('zoe COUNT 3')
    t.same(await call('XEXTEND s g zoe IDS 2 1 4'), [1, 0])
    t.equal(await call('XNACK s g SILENT IDS 3 2 3 4 OWNER zoe'), 2)
    t.equal(await call('XNACK s g FAIL IDS 1 1 REASON why'), 1)
    t.same(await call('XCANCEL s g IDS 2 2 5'), [1, 1])
    t.same(await read('zoe'), [4, 6])
    t.same([await call('XCANCEL s g IDS 2 4 6'), await call('XNACK s g FAIL IDS 2 3 4')], [[2, 2], 2])
    await call('XSCHEDULE s IDMP p 1 IN 99999 k z')
    await caughtUp('owned')
    t.equal(await replica.text('EVAL', SCRIPT, 0), await primary.text('EVAL', SCRIPT, 0))
    await call('XACK s g 1 2 3 6')
    await call('XGROUP SETID s g 0')
    await call('XCFGSET s GROUP g ACKWAIT 10 MAXDELIVER 2 DEADLETTER dead ORDERBY k CONSUMERTTL 25')
    for (const consumer of ['ann', 'bob', 'bob']) {
      await read(consumer)
      pass(10)
    }
    t.equal(await call('XREDRIVE s g COUNT 1'), 1)
    t.same(await read('bob'), [5])
    await caughtUp('after')
    t.equal(await replica.text('EVAL', SCRIPT, 0), await primary.text('EVAL', SCRIPT, 0))
    const counters = ['XCFGGET', 's', 'GROUP', 'g']
    if (redis === undefined) t.equal(await replica.text(...counters), await primary.text(...counters))
    await replica.text('REPLICAOF', 'NO', 'ONE')
  })
}

// A log gathers its appends, and a program that does not await them cannot tell.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { StreamDispatchLog } from '../../src/mailbox/index.js'
import type { StreamDispatchLogOptions } from '../../src/mailbox/index.js'
import { startNode, until } from '../../../test/server/replication/harness.js'
import { callsDuring } from './contract/service.js'

const node = await startNode(t)
let serial = 0

/** The log has one record. */
async function setUp(t: Test, options?: StreamDispatchLogOptions) {
  const redis = new Redis(node.port, '127.0.0.1')
  t.teardown(() => redis.disconnect())
  const log = new StreamDispatchLog(redis, `p${++serial}:`, options)
  const append = () => log.append({ partition: 0 }, { dispatchId: 'd', committedAtMs: Date.now(), recipients: [] })
  await append()
  return { redis, append, key: log.streamKey(0) }
}

t.test('appends share a call, unless batchAppends is false', async t => {
  const calls: number[] = []
  for (const options of [undefined, { batchAppends: false }]) {
    const { redis, append } = await setUp(t, options)
    calls.push((await callsDuring(redis, () => Promise.all([append(), append(), append()]))).evalsha)
  }
  t.same(calls, [1, 3])
})

t.test('an append precedes the later commands of its client', async t => {
  const { redis, append, key } = await setUp(t)
  t.same(await Promise.all([append(), redis.xlen(key)]), [2, 2])
  t.same(await Promise.all([append(), redis.multi().xlen(key).exec()]), [3, [[null, 3]]])
  t.same(await Promise.all([append(), redis.select(1), append()]), [4, 'OK', 1])
  t.same(await Promise.all([append(), append(), redis.quit()]), [2, 3, 'OK'])
  await t.rejects(append(), { message: 'Connection is closed.' })
})

t.test('an append is sent before its client disconnects', async t => {
  const { redis, append, key } = await setUp(t)
  const sent = append().catch(() => undefined)
  redis.disconnect()
  await sent
  t.ok(await until('the log has it', async () => (await node.say(`XLEN ${key}`)) === '2'))
})

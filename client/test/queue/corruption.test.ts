// A corrupt page costs the queue library no message and leaves it no refused one, with its commands or its scripts.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { MessageStorage, RedisBackend } from '../../src/queue/index.js'
import { startInProcess } from '../../../test/support/in-process.js'
import { tempDir } from '../../../test/support/temp-dir.js'

const BODIES = Array.from({ length: 1000 }, (_, n) => Buffer.from(String(n)))
/** The pages to destroy are found by the bytes of a time, so that time is the same in every run. */
const clock = Object.assign(Object.create(systemClock), { nowUs: () => 1_800_000_000_123_456 })

async function open(t: Test, dir: string, rules = '+@all') {
  const { server, port, connect } = await startInProcess(t, dir, {}, undefined, { clock })
  await (await connect()).command('ACL', 'SETUSER', 'default', ...rules.split(' '))
  const backend = new RedisBackend({ host: '127.0.0.1', port })
  t.teardown(() => backend.dispose())
  const storage = await MessageStorage.open('s', backend)
  const queue = await storage.declareQueue('q', { leaseMs: 3_600_000 })
  /** Stops the server, and destroys the pages that order a sorted set by scores with these first bytes. */
  const corrupt = async (score: number, length = 8): Promise<void> => {
    await backend.dispose()
    await server.close({ save: true })
    const path = join(dir, 'store', 'data.mdb')
    const [store, bytes] = [readFileSync(path), Buffer.alloc(8)]
    bytes.writeDoubleBE(score)
    const mark = bytes.subarray(0, length)
    for (let at = store.indexOf(mark); at >= 0; at = store.indexOf(mark, at)) store.fill(0, at, at + mark.length)
    writeFileSync(path, store, { flag: 'r+' })
  }
  return { backend, storage, queue, corrupt }
}

for (const rules of ['+@all', '-mqstore -mqfetch']) {
  t.test(`a failed fetch leaves its messages idle, with ${rules}`, async t => {
    const dir = tempDir(t)
    const { backend, queue, corrupt } = await open(t, dir)
    await backend.store('s', 'p', 1, BODIES, [{ queue: 'q' }])
    await backend.store('s', 'p', 2, BODIES.slice(0, 5), [{ queue: 'q' }])
    await corrupt((await queue.fetch(1000))[0].receiptUs)
    const later = await open(t, dir, rules)
    await t.rejects(later.queue.fetch(5), /CORRUPT/)
    t.has(await later.queue.counts(), { total: 1005, idle: 5, consuming: 1000 })
  })

  t.test(`a refused message is not stored, with ${rules}`, async t => {
    const dir = tempDir(t)
    const { storage, corrupt } = await open(t, dir)
    await corrupt((await storage.publishMany(BODIES))[0].publishedUs, 5)
    const later = await open(t, dir, rules)
    await t.rejects(later.storage.publish('refused'), { message: /CORRUPT/, uncertain: false })
    t.same([await later.storage.messageCount(), await later.backend.lastUid('s')], [1000, 1000])
  })
}

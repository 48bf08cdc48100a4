// Compares the ready sets and totals of all prefix groups with the streams themselves.

import assert from 'node:assert/strict'
import type { Database, Keyspace } from '../../../src/keyspace/keyspace.js'
import { HOLDS_LETTERS } from '../../../src/types/queue/prefix/letter-origins.js'
import { PARKED } from '../../../src/types/queue/prefix/ready-queue.js'
import type { ReadyQueue } from '../../../src/types/queue/prefix/ready-queue.js'
import type { StreamGroup, StreamValue } from '../../../src/types/stream/stream-api.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { deliveryOf, letterOriginsOf, policyRecordOf } from '../../../src/types/queue/accessors.js'

export function assertPrefixesRight(keyspace: Keyspace): void {
  for (const db of keyspace.databases) {
    if (queuesOf(db).prefixes?.adoption.isAdopting === false)
      for (const queue of queuesOf(db).prefixes.queues) assertQueueRight(db, queue)
  }
}

function assertQueueRight(db: Database, queue: ReadyQueue): void {
  const what = `${queue.prefix} ${queue.group}`
  const tickets = queue.next(PARKED - 1, Infinity).map(({ key }) => key)
  const strangers = new Set(tickets)
  assert.equal(strangers.size, tickets.length, `${what}: a stream has two tickets`)
  const totals = { streams: 0, lag: 0, pending: 0 }
  for (const key of db.scanner.scanAll(0n, db.size + 1).entries) {
    if (key.type !== 'stream' || !key.name.startsWith(queue.prefix)) continue
    const stream = key.value as StreamValue
    if (!queuesOf(db).prefixes!.queuesOf(key.name, letterOriginsOf(stream)).includes(queue)) {
      key.release()
      continue
    }
    const group = stream.group(queue.group)
    assert.ok(group !== undefined, `${what}: ${key.name} lacks the group`)
    totals.streams++
    const hasTicket = strangers.delete(key.name)
    if (policyRecordOf(group)?.value(HOLDS_LETTERS) === undefined) {
      totals.lag += group.lag()
      totals.pending += group.pendingCount
      assert.ok(hasTicket || !surelyDelivers(group), `${what}: ${key.name} is not in the ready set`)
    }
    key.release()
  }
  assert.deepEqual({ what, streams: queue.streams, lag: queue.lag, pending: queue.pending }, { what, ...totals })
  assert.deepEqual([...strangers], [], `${what}: tickets without a stream`)
}

/** Now, or when its time has come. */
function surelyDelivers(group: StreamGroup): boolean {
  const delivery = deliveryOf(group)!
  if (delivery.reindexFrom !== undefined || delivery.isIndexed || delivery.policy.orderBy !== undefined) return false
  return delivery.scheduler.retryCount > 0 || (group.hasNew() && delivery.pendingRoom > 0)
}

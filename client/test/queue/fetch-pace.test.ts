// When a work loop delays a fetch, and what the delay does to its requests.

import t from 'tap'
import { FetchPace } from '../../src/queue/fetch-pace.js'
import type { FetchedBatch } from '../../src/queue/prefetcher.js'
import type { SettleOutcome } from '../../src/queue/queue-backend.js'
import { StorageFailure } from '../../src/queue/queue-errors.js'
import { WorkRequests } from '../../src/queue/work-requests.js'
import { until } from '../../../test/support/until.js'

/** Messages that had waited for `ageUs` when they were fetched. */
const taken = (length: number, ageUs = 0) =>
  Array.from({ length }, () => ({ message: { receiptUs: ageUs, enqueuedUs: 0 } })) as FetchedBatch['deliveries']

t.test('only a fetch that took several new messages and left none delays the next', async t => {
  const isBusyAfter = (asked: number, count: number, ageUs = 0): boolean => {
    const pace = new FetchPace(1000, () => 0)
    pace.fetched(asked, taken(count, ageUs))
    return pace.isBusy
  }
  t.equal(isBusyAfter(16, 2), true)
  t.same([isBusyAfter(16, 0), isBusyAfter(16, 1)], [false, false], 'no message, or a lone one')
  t.same([isBusyAfter(16, 16), isBusyAfter(5000, 1000)], [false, false], 'a backlog')
  t.equal(isBusyAfter(16, 5, 5000), false, 'a flow that has ended')
})

t.test('pauses become rare while they gather nothing, and return with the flow', async t => {
  const pace = new FetchPace(1000, () => 0)
  const pausesOf = async (fetches: number, ageAfterPauseUs: number): Promise<number> => {
    let pauses = 0
    for (let i = 0; i < fetches; i++) {
      const { isBusy } = pace
      if (isBusy) await pace.pause().then(() => pauses++)
      pace.fetched(16, taken(2, isBusy ? ageAfterPauseUs : 0))
    }
    return pauses
  }
  t.equal(await pausesOf(1000, 1900), 11, 'the rests double from 1 to 256')
  await until(async () => (await pausesOf(100, 0)) > 0)
  t.equal(await pausesOf(10, 0), 10)
})

/** Work requests whose next fetch is delayed until `resume` is called. */
async function paused(fault?: Error) {
  const sent: unknown[] = []
  const outcomeOf = ({ uid }: { uid: number }): SettleOutcome =>
    uid === 2 ? { done: false, found: 'redelivered' } : { done: true, receiptUs: uid }
  const pace = new FetchPace(1000, () => 0)
  const gate: { resume?: () => void } = {}
  pace.pause = () => new Promise(resolve => (gate.resume = resolve))
  pace.fetched(16, taken(3))
  const requests = new WorkRequests(
    {
      confirm: async receipts => (sent.push(['confirm', receipts.length]), receipts.map(outcomeOf)),
      async fetch(count, confirms) {
        sent.push(['fetch', count, confirms.length])
        if (fault !== undefined) throw fault
        return { deliveries: [], leaseMs: 1, dueInMs: 1, version: 0, confirmed: confirms.map(outcomeOf) }
      },
    },
    1000,
    pace,
  )
  return { sent, gate, requests, confirm: (uid: number) => requests.confirm({ uid, receiptUs: 1 }) }
}

t.test('the confirms of a pause share its fetch, and each gets its own outcome', async t => {
  const { sent, gate, requests, confirm } = await paused()
  t.same([await confirm(9), sent.splice(0)], [{ done: true, receiptUs: 9 }, [['confirm', 1]]], 'no fetch, no pause')
  let free = 1
  const fetched = requests.fetch(() => free)
  await until(async () => gate.resume !== undefined)
  const confirms = [1, 2, 3].map(confirm)
  free = 4
  gate.resume!()
  await fetched
  t.same(sent, [['fetch', 4, 3]])
  t.same(
    (await Promise.all(confirms)).map(outcome => outcome.done || outcome.found),
    [true, 'redelivered', true],
  )
})

t.test('an outage after a pause reaches every caller', async t => {
  const fault = new StorageFailure('unreachable', 'fetch', new Error('the server is away'))
  const { gate, requests, confirm } = await paused(fault)
  const calls = Promise.allSettled([confirm(1), requests.fetch(() => 1), confirm(3)])
  await until(async () => gate.resume !== undefined)
  gate.resume!()
  t.same(
    (await calls).map(result => result.status === 'rejected' && result.reason === fault),
    [true, true, true],
  )
})

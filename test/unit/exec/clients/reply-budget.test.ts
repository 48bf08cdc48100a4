import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { systemClock } from 'millrace-client/shared/clock'
import { ReplyBudget } from '../../../../src/exec/clients/reply-budget.js'
import type { ClientSession } from '../../../../src/exec/clients/session.js'

const MIB = 1 << 20

function clientWith(replyBytes: number, more = {}): ClientSession {
  const transport = { unsentBytes: replyBytes, kernelOutputBytes: () => 0 }
  return { replyBytes, outputBytes: replyBytes, hadLargeReply: true, transport, ...more } as unknown as ClientSession
}

/** Its bound is 40 MiB, and each of the clients keeps one. */
function budgetWith(t: Test, count: number) {
  const host = { bytesMax: () => 40 * MIB, diskBytesMax: () => Infinity, pinnedBytes: () => 0 }
  const budget = new ReplyBudget({ ...host, clock: systemClock, closing: () => t.fail('nobody is slow yet') })
  t.teardown(() => budget.stop())
  const clients = Array.from({ length: count }, () => clientWith(MIB))
  for (const client of clients) budget.note(client)
  return { budget, clients }
}

t.test('at the bound, only a client that has taken all its large replies reads on', async t => {
  const { budget } = budgetWith(t, 41)
  const delays = (client: ClientSession) => budget.delays(client, () => () => undefined)
  const inKernel = { transport: { unsentBytes: 0, kernelOutputBytes: () => 1 } }
  t.ok(budget.isFull)
  t.same([clientWith(0), clientWith(1), clientWith(0, inKernel), clientWith(0, { hadLargeReply: false })].map(delays), [
    false,
    true,
    true,
    true,
  ])
})

t.test('far beyond the bound such a client waits too, and goes on first', async t => {
  const { budget, clients } = budgetWith(t, 51)
  const resumed: string[] = []
  t.ok(budget.delays(clientWith(0, { hadLargeReply: false }), () => () => resumed.push('new')))
  t.ok(budget.delays(clientWith(0), () => () => resumed.push('prompt')))
  for (const client of clients) budget.note(Object.assign(client, { replyBytes: 0 }))
  await turn()
  t.same(resumed, ['prompt', 'new'])
})

t.test("published messages do not count, but a subscriber's own large replies do", async t => {
  const { budget } = budgetWith(t, 0)
  budget.note(clientWith(MIB, { subscriber: true, hadLargeReply: false }))
  t.equal(budget.bytes, 0)
  budget.note(clientWith(MIB, { subscriber: true }))
  t.equal(budget.bytes, MIB)
})

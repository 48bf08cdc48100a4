import t from 'tap'
import { FREE_REPLY_BYTES, ReplyBudget } from '../../../../src/exec/clients/reply-budget.js'
import type { ReplyMemory } from '../../../../src/exec/clients/reply-budget.js'
import type { ClientSession } from '../../../../src/exec/clients/session.js'

const MIB = 1 << 20

/** Its bound is 40 MiB, of which large replies may take 25. */
function setUp() {
  const budget = new ReplyBudget({ bytesMax: () => 40 * MIB, pinnedBytes: () => 0 })
  const resumed: string[] = []
  const keep = (client: ClientSession, replyBytes: number): void =>
    budget.written(Object.assign(client, { replyBytes }))
  const clientWith = (replyBytes = 0): ClientSession => {
    const client = { transport: {} } as unknown as ClientSession
    keep(client, replyBytes)
    return client
  }
  const waiting = (name: string, bytes: number, memory: ReplyMemory = 'output'): ClientSession => {
    const client = clientWith()
    budget.wait(client, budget.take(client, memory, bytes)!, () => resumed.push(name))
    return client
  }
  return { budget, resumed, keep, clientWith, waiting }
}

t.test('large replies get their memory in turn', async t => {
  const { budget, resumed, keep, clientWith, waiting } = setUp()
  const holder = clientWith(20 * MIB)
  const first = waiting('first', 20 * MIB)
  waiting('would fit', MIB)
  waiting('third', 20 * MIB)
  keep(holder, 16 * MIB)
  t.same(resumed, [])
  keep(holder, 0)
  t.same([resumed, budget.bytes], [['first', 'would fit'], 21 * MIB])
  t.equal(budget.take(first, 'output', 20 * MIB), undefined)
  keep(first, 0)
  t.same([resumed.at(-1), budget.waiting], ['third', 0])
})

t.test('a small reply passes large ones, but only within the share of small ones', async t => {
  const { budget, resumed, keep, clientWith, waiting } = setUp()
  clientWith(100 * MIB)
  waiting('large', MIB)
  const small = Array.from({ length: 20 }, () => clientWith())
  t.ok(small.every(client => budget.take(client, 'output', MIB / 4) === undefined))
  waiting('small', MIB / 4)
  t.equal(budget.take(clientWith(), 'output', FREE_REPLY_BYTES), undefined)
  keep(small[0], 0)
  t.same(resumed, ['small'])
})

t.test('a reply that exceeds the bound goes alone', async t => {
  const { budget, resumed, keep, clientWith, waiting } = setUp()
  const holder = clientWith(MIB)
  waiting('huge', 100 * MIB)
  keep(holder, FREE_REPLY_BYTES)
  t.same([resumed, budget.bytes], [['huge'], 100 * MIB])
})

t.test('a client that leaves gives up its turn and its memory', async t => {
  const { budget, resumed, clientWith, waiting } = setUp()
  clientWith(20 * MIB)
  const gone = waiting('gone', 20 * MIB)
  waiting('next', MIB)
  budget.note(Object.assign(gone, { closed: true }))
  t.same([resumed, budget.bytes, gone.keeper], [['gone', 'next'], 21 * MIB, undefined])
})

t.test('snapshots take turns too, and leave room for the output that ends them', async t => {
  const { budget, resumed, clientWith, waiting } = setUp()
  const [one, other] = [clientWith(), clientWith()]
  for (const client of [one, other]) budget.note(Object.assign(client, { longReply: { cost: { ownBytes: 50 * MIB } } }))
  waiting('snapshot', MIB, 'snapshot')
  t.same([budget.take(one, 'output', 7 * MIB), budget.take(other, 'output', 7 * MIB)], [undefined, undefined])
  for (const client of [one, other]) budget.written(Object.assign(client, { longReply: undefined }))
  t.same(resumed, ['snapshot'])
})

t.test('what could be sent in pieces takes half of the bound at most, and nothing while others wait', async t => {
  const { budget, clientWith, waiting } = setUp()
  clientWith(15 * MIB)
  t.equal(budget.room, 5 * MIB)
  waiting('large', 30 * MIB)
  t.equal(budget.room, FREE_REPLY_BYTES)
})

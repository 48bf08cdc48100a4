import t from 'tap'
import { overruns } from '../../../bench/commands/budgets.js'
import { countAllocatedBytes, countFunctions } from '../../../bench/commands/request-costs.js'
import { SLOW } from '../../support/slow.js'

const costs = { ping: 50, add: 100, read: 200, ack: 100, iteration: 300 }

t.test('a figure may exceed its budget by the margin', async t => {
  const budgets = { instructions: costs, 'allocated bytes': costs }
  t.same(overruns(budgets, { instructions: { ...costs, add: 105, read: 1 } }), [])
  t.same(overruns(budgets, { instructions: { ...costs, add: 106 }, 'allocated bytes': { ...costs, ack: 200 } }), [
    'over budget: add takes 106 instructions; it took 100',
    'over budget: ack takes 200 allocated bytes; it took 100',
  ])
  t.same(overruns({}, budgets), [], 'what has no budget exceeds none')
})

t.test('the bytes that each request allocates are counted', SLOW, async t => {
  const counted = await countAllocatedBytes()
  t.same(Object.keys(counted), Object.keys(costs))
  for (const [name, bytes] of Object.entries(counted)) t.ok(bytes > 0, `${name}: ${bytes}`)
})

t.test('the functions that each request runs are counted', SLOW, async t => {
  const { ping, add, read, ack } = await countFunctions()
  t.ok(ping! > 0 && ping! < Math.min(add!, read!, ack!), `${ping}, ${add}, ${read}, ${ack}`)
})

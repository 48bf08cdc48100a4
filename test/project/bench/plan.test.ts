import t from 'tap'
import { rows } from '../../../bench/commands/rows/rows.js'
import { estimateSeconds, plan } from '../../../bench/suite/plan.js'
import type { Step } from '../../../bench/suite/plan.js'
import type { Server } from '../../../bench/suite/setup.js'

const [millrace, redis, valkey, kvrocks, rabbitmq] = (
  ['millrace', 'redis', 'valkey', 'kvrocks', 'rabbitmq'] as const
).map((kind): Server => ({ kind, label: kind, program: kind }))
const secondNode: Server = { ...millrace, label: 'second' }
const all = [millrace, secondNode, redis, valkey, kvrocks, rabbitmq]
const workloadScales = (steps: Step[]) => [...new Set(steps.filter(s => s.section === 'workloads').map(s => s.scale))]

t.test('a run fits its budget, and all servers get the same sizes', async t => {
  for (const servers of [[millrace], [millrace, kvrocks], [millrace, redis], all]) {
    const steps = plan(servers, { minutes: 10 })
    t.ok(estimateSeconds(steps) <= 600)
    t.equal(workloadScales(steps).length, 1)
  }
  t.same(workloadScales(plan([millrace, redis], { minutes: 24 })), [1])
  t.same(workloadScales(plan(all, { minutes: 0.001 })), [0.01])
  t.same(workloadScales(plan(all, { minutes: 10, scale: 2 })), [2])
})

t.test('the second Node.js runs the workloads only', async t => {
  const names = plan(all, { minutes: 10 }).flatMap(step => (step.server === secondNode ? step.name : []))
  t.equal(
    names.join(' '),
    'queue durable retries policy drain inboxes pool rooms jobs lifecycle bullmq capped scattered',
  )
})

t.test('RabbitMQ runs durable and retries only', async t => {
  const names = plan([millrace, rabbitmq], { minutes: 10 }).flatMap(step => (step.server === rabbitmq ? step.name : []))
  t.same(names, ['durable', 'retries'])
})

t.test('comparisons name existing cases, and fall back on Valkey', async t => {
  for (const { name, server } of plan([millrace, valkey, kvrocks], { minutes: 10, only: ['commands', 'libraries'] })) {
    t.ok(/^(queue|worker)-/.test(name) || rows.some(row => row.name === name), name)
    t.equal(server, valkey)
  }
  t.throws(() => plan(all, { minutes: 10, only: ['queue', 'typo'] }), /--only typo: .* choose from workloads, queue/)
})

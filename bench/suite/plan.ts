// The steps of a run, and the sizes at which they fit its time budget.

import type { QueueMode } from '../libraries/queue-process.js'
import type { WorkloadName } from '../workloads/workloads.js'
import type { Section } from './results.js'
import type { Server } from './setup.js'

export interface Step {
  readonly section: Section
  readonly name: string
  readonly server: Server
  /** 1 is the full size. */
  readonly scale: number
  /** The estimated time under load at full size, on two cores. */
  readonly loadSeconds: number
}

export interface PlanOptions {
  readonly only?: readonly string[]
  readonly minutes: number
  readonly scale?: number
}

const WORKLOAD_SECONDS: Record<WorkloadName, number> = {
  queue: 20,
  durable: 20,
  retries: 20,
  policy: 20,
  drain: 33,
  inboxes: 38,
  pool: 45,
  rooms: 45,
  jobs: 42,
  lifecycle: 40,
  bullmq: 45,
  capped: 18,
  scattered: 45,
}
const KVROCKS_SECONDS: Partial<Record<string, number>> = {
  drain: 55,
  inboxes: 120,
  pool: 120,
  jobs: 110,
  rooms: 120,
  lifecycle: 120,
  scattered: 120,
}
const QUEUE_SECONDS: Record<QueueMode, number> = {
  batched: 26,
  each: 36,
  work: 40,
  filter: 50,
  'body-filter': 40,
  single: 70,
}
const LIBRARY_SECONDS = {
  'worker-1': 40,
  'worker-16': 40,
  'worker-256': 40,
  'mailbox-materialize': 45,
  'mailbox-materialize-streams': 40,
  ...Object.fromEntries(Object.entries(QUEUE_SECONDS).map(([mode, seconds]) => [`queue-${mode}`, seconds])),
  'bullmq-add': 12,
  'bullmq-move': 25,
}
const COMMAND_SECONDS = {
  'xadd-p16': 10,
  'xadd-p1': 12,
  'xreadgroup-100-xack': 6,
  'xreadgroup-1000-xack': 6,
  'script-noop': 6,
  'script-watermark': 15,
  'script-text': 12,
  'zadd-1000': 8,
  'zadd-1000000': 15,
  'zrangebyscore-1000': 10,
  'zrangebyscore-1000000': 15,
}
/** Starting and stopping processes, whatever the size. */
const OVERHEAD_SECONDS = 2
/** The workloads shrink only if they would take more than this share of the budget. */
const WORKLOAD_SHARE = 0.65

function allSteps(servers: readonly Server[]): Step[] {
  const [millrace] = servers
  const resp = servers.filter(({ kind }) => kind !== 'rabbitmq')
  const peers = resp.filter(({ kind }) => kind !== 'millrace')
  const reference = peers.filter(({ kind }) => kind !== 'kvrocks').slice(0, 1)
  const cross = (section: Section, cases: Record<string, number>, on: readonly Server[]): Step[] =>
    Object.entries(cases).flatMap(([name, seconds]) =>
      on.map(server => {
        const loadSeconds = (server.kind === 'kvrocks' ? KVROCKS_SECONDS[name] : undefined) ?? seconds
        return { section, name, server, scale: 1, loadSeconds }
      }),
    )
  return [
    ...cross('workloads', WORKLOAD_SECONDS, servers).filter(
      ({ name, server }) => name === 'durable' || name === 'retries' || resp.includes(server),
    ),
    ...cross('latency', { latency: 60 }, [millrace, ...peers]),
    ...cross('libraries', LIBRARY_SECONDS, reference),
    ...cross('commands', COMMAND_SECONDS, reference),
  ]
}

export function estimateSeconds(steps: readonly Step[]): number {
  return steps.reduce((sum, step) => sum + OVERHEAD_SECONDS + step.scale * step.loadSeconds, 0)
}

/** All steps get the same scale, so that servers do equal work. */
function fit(steps: readonly Step[], seconds: number): Step[] {
  const overhead = steps.length * OVERHEAD_SECONDS
  const percent = Math.floor((100 * (seconds - overhead)) / (estimateSeconds(steps) - overhead))
  return steps.map(step => ({ ...step, scale: Math.min(Math.max(percent, 1), 100) / 100 }))
}

export function plan(servers: readonly Server[], { only, minutes, scale }: PlanOptions): Step[] {
  const all = allSteps(servers)
  const names = new Set(all.flatMap(({ section, name }) => [section, name]))
  const unknown = only?.find(name => !names.has(name))
  if (unknown !== undefined)
    throw new Error(`--only ${unknown}: with these servers, choose from ${[...names].join(', ')}`)
  const steps = all.filter(({ section, name }) => only === undefined || only.includes(section) || only.includes(name))
  if (scale !== undefined) return steps.map(step => ({ ...step, scale }))
  const budget = minutes * 60
  const others = steps.filter(({ section }) => section !== 'workloads')
  const workloadBudget = Math.max(budget * WORKLOAD_SHARE, budget - estimateSeconds(others))
  const workloads = fit(
    steps.filter(({ section }) => section === 'workloads'),
    workloadBudget,
  )
  return [...workloads, ...fit(others, budget - estimateSeconds(workloads))]
}

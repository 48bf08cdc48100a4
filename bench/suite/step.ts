// The process of one step. Takes a StepRequest as its argument and sends its parent the Outcome.

import { compare, joined } from '../commands/comparison.js'
import { alternate, PAIR } from '../harness/alternate.js'
import type { Figures } from '../harness/figures.js'
import { fromEmpty } from '../harness/passes.js'
import { Peer } from '../harness/peer.js'
import { RabbitMq } from '../harness/rabbitmq.js'
import type { QueueMode } from '../libraries/queue-process.js'
import type { WorkloadName } from '../workloads/workloads.js'
import type { Step } from './plan.js'
import type { Outcome, Section } from './results.js'

export interface StepRequest extends Step {
  readonly phaseSeconds: number
}

const CURVE_SECONDS = 10
const QUEUE_MESSAGES = 20_000
/** The modes with one caller take far longer per message. Those with a work loop have 5,000 messages. */
const QUEUE_SHARES: Record<QueueMode, number> = {
  batched: 1,
  each: 1,
  work: 0.25,
  filter: 0.25,
  'body-filter': 0.25,
  single: 0.15,
}
const QUEUE_PREFIX = 'queue-'
/** The concurrency follows it. */
const WORKER_PREFIX = 'worker-'
const ROW_ROUNDS = 5
/** At these fractions of a row's size, each turn is still a whole number of read batches. */
const ROW_SIZE_STEPS = 50

const { section, name, server, scale, phaseSeconds } = JSON.parse(process.argv[2]) as StepRequest
/** Warm-ups shrink last, or short runs would mostly measure JIT compilation. */
const warmUp = Math.min(1, 2 * scale)

function onServer<T>(work: (peer: Peer) => Promise<T>): Promise<T> {
  const { kind, program } = server
  return (kind === 'rabbitmq' ? new RabbitMq(program) : new Peer(kind, 'everysec', [], program)).use(work)
}

async function compareRow(): Promise<Figures[]> {
  const [{ rows }, { measure }] = await Promise.all([
    import('../commands/rows/rows.js'),
    import('../commands/sampling.js'),
  ])
  const effort = { turns: 2, manyTurns: 2, share: 1, redisWarmUp: warmUp / 10, warmUp }
  const row = rows.find(row => row.name === name)!
  const operations = (row.operations / ROW_SIZE_STEPS) * Math.ceil(scale * ROW_SIZE_STEPS)
  const [result] = await measure([{ ...row, operations }], 'redis', ROW_ROUNDS, effort)
  // Totals include the checkpoints and rewrites that medians would hide.
  const { millrace, peer } = compare({ peer: [joined(result.peer)], millrace: [joined(result.millrace)] })
  return [{ perS: millrace.perSecond, cpuUs: millrace.cpuUs, peerPerS: peer.perSecond, peerCpuUs: peer.cpuUs }]
}

async function compareQueueLibrary(): Promise<Figures[]> {
  const { measureQueueLibrary } = await import('../libraries/queue.js')
  const mode = name.slice(QUEUE_PREFIX.length) as QueueMode
  const share = QUEUE_SHARES[mode]
  const count = Math.ceil(QUEUE_MESSAGES * share * scale)
  const of = await alternate(PAIR, 1, side =>
    new Peer(side, 'everysec').use(peer => measureQueueLibrary(peer, mode, count, warmUp * share, scale)),
  )
  const ours = { perS: of('millrace', 'perS'), cpuUs: of('millrace', 'cpuUs') }
  return [{ ...ours, peerPerS: of('redis', 'perS'), peerCpuUs: of('redis', 'cpuUs') }]
}

async function compareWorkers(): Promise<Figures[]> {
  const { measureWorker } = await import('../libraries/delivery-worker.js')
  const concurrency = Number(name.slice(WORKER_PREFIX.length))
  const measure = (peer: Peer): Promise<Figures> =>
    fromEmpty({ peer, scale, phaseSeconds }, () => measureWorker(peer, concurrency, scale))
  const ours = await Peer.millrace().use(measure)
  const peer = await onServer(measure)
  return [{ perS: ours.steadyPerS, cpuUs: ours.steadyCpuUs, peerPerS: peer.steadyPerS, peerCpuUs: peer.steadyCpuUs }]
}

const SECTIONS: Record<Section, () => Promise<Figures[]>> = {
  async workloads() {
    const { measureWorkload } = await import('../workloads/workloads.js')
    return [await onServer(peer => measureWorkload(name as WorkloadName, { peer, scale, phaseSeconds }))]
  },
  async latency() {
    const { measureLatencyCurve } = await import('../workloads/workloads.js')
    return onServer(peer => measureLatencyCurve(peer, CURVE_SECONDS * scale))
  },
  libraries: name.startsWith(QUEUE_PREFIX)
    ? compareQueueLibrary
    : name.startsWith(WORKER_PREFIX)
      ? compareWorkers
      : compareRow,
  commands: compareRow,
}

function finish(outcome: Outcome): void {
  process.send!(outcome, () => process.exit())
}

function fail(error: Error & { stderr?: string }): void {
  // A failed child process has its command line as the message, and the reason in its output.
  const reason = /^\w*Error: (.+)/m.exec(error.stderr ?? '')?.[1] ?? error.message.split(/[\r\n]/, 1)[0]
  if (reason !== error.message) console.error(error.message.trim())
  finish({ points: [], error: reason })
}

process.on('uncaughtException', fail)
SECTIONS[section]().then(points => finish({ points }), fail)

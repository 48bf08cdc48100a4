// The script that a seed chooses: a few processes make calls on a few IDs, so that the calls meet each other.

import { Seeded } from '../../../support/seeded.js'
import { time } from '../virtual-time.js'
import type { CallName } from './calls.js'
import { isOpen, jobsOf, WHOLE_QUEUE } from './model.js'
import type { Filter, Life } from './model.js'
import type { NewJob, Process } from './process.js'
import type { Script, World } from './world.js'

const IDS = ['a', 'b', 'c', 'd', 'e', 'f']
const SCHEDULES = ['s', 't']
const TRIGGERS = [/^XJOBADD/, /^XREAD/, /^XJOBDONE/, /NACK/, /^XEXTEND/, /CANCEL|RETRY|REMOVE|SCHEDULE$/, /^XJOB/, /^X/]
const CALL_TRIGGERS = [/^XJOBADD/, /CANCEL/, /RETRY/, /PROMOTE/, /REMOVE/, /SCHEDULE$/, /^XCFGSET/]
const LATE_TRIGGERS = [...CALL_TRIGGERS, /^XREAD/, /^XREAD/, /^(XJOBDONE|XM?ACK)/, /NACK/, /NACK/, /^XEXTEND/]

type Action = (process: Process, world: World) => unknown

/** Each action with its weight. */
const ACTIONS: [number, Action][] = [
  [7, (process, { random }) => process.add(...newJob(random))],
  [1, (process, { random }) => process.addMany(Array.from({ length: random.between(2, 4) }, () => newJob(random)))],
  [2, callOn('get', isOpen)],
  [3, callOn('result', isOpen)],
  [2, callOn('cancel', isOpen)],
  [2, callOn('retry', ({ letters }) => letters.length > 0)],
  [1, callOn('deleteDead', ({ letters }) => letters.length > 0)],
  [1, (process, { random }) => process.call(random.pick(['deadJobs', 'deadJobs', 'schedules']))],
  [1, callOn('remove', life => jobsOf(life).length > 0)],
  [1, callOn('details', life => jobsOf(life).some(({ error }) => error))],
  [1, process => process.call('counts')],
  [1, (process, world) => process.call('jobs', { filter: newFilter(world) })],
  [1, (process, world) => process.call('removeMany', { filter: newFilter(world) })],
  [1, (process, world) => process.call('retryMany', { filter: { ...newFilter(world), state: 'dead' } })],
  [1, (process, { random }) => process.call(random.pick(['pause', 'resume', 'resume']), { id: WHOLE_QUEUE })],
  [1, changeSchedule],
  [1, replace],
]
const WEIGHTED = ACTIONS.flatMap(([weight, action]) => Array.from({ length: weight }, () => action))

export function randomScript(random: Seeded): Script {
  const faults = random.pick([0, 1, 1, 1, 3])
  return {
    topology: random.chance(0.8) ? 'single' : random.chance(0.7) ? 'sentinel' : 'cluster',
    policy: {
      maxDeliver: random.between(1, 3),
      keepMs: random.pick([1000, 3_600_000, 3_600_000]),
      keepDeadMs: random.pick([1500, undefined, undefined]),
    },
    isHarsh: faults > 1,
    reaches: [],
    async play(world) {
      // With a generator of its own, the operator leaves a seed's other choices as they are.
      const ofOperator = new Seeded(random.seed + 1)
      const hasSecondGroup = ofOperator.chance(0.3)
      const promotes = ofOperator.chance(0.4)
      for (let i = 0; i < faults; i++) arm(world)
      start(world, true)
      start(world, random.chance(0.4))
      for (let actions = random.between(10, 32); actions > 0; actions--) {
        random.pick(WEIGHTED)(random.pick(world.living), world)
        if (promotes && random.chance(0.5)) promote(random.pick(world.living), world)
        if (hasSecondGroup) world.operator[ofOperator.chance(0.9) ? 'addGroup' : 'readAsGroup']()
        if (random.chance(0.7)) await time.sleep(random.pick([1, 10, 50, 200, 700]))
      }
      if (faults === 0) await intervene(world)
    },
  }
}

/** The model follows these raw commands only while nothing fails. */
async function intervene(world: World): Promise<void> {
  const { operator, random, history } = world
  const jobs = ['x', 'y', 'z'].map(id => [id, { waitMs: 150, orderKey: random.pick(['k', undefined]) }] as const)
  if (random.chance(0.4)) await operator.restoreGroup().then(() => world.start().add('w'))
  if (random.chance(0.7)) await operator.rewind(() => world.living[0].addMany(jobs))
  if (random.chance(0.3)) return
  await operator.recreate()
  const process = world.start()
  for (const [id, { letters }] of history.states[history.step])
    if (letters.length > 0) await process.call(random.pick(['remove', 'deleteDead', 'counts']), { id })
}

function arm({ faults, random, policy: { ackWaitMs }, script: { isHarsh } }: World): void {
  const fault = random.pick(Object.keys(faults.kinds).filter(name => isHarsh || name !== 'partition'))
  if (fault === 'late requests')
    return faults.strike({ fault, trigger: random.pick(LATE_TRIGGERS), ms: random.between(10, 3000) })
  const longestMs =
    fault === 'restart' ? random.pick([500, 9000, 9000, 90_000]) : isHarsh ? 2 * ackWaitMs : ackWaitMs / 8
  const skips = random.below(random.pick([1, 2, 6]))
  faults.strike({ fault, trigger: random.pick(TRIGGERS), skips, ms: random.between(10, longestMs) })
}

function start(world: World, works: boolean): void {
  const { random } = world
  const process = world.start(random.chance(0.3))
  const limit = random.chance(0.2) && { timeoutMs: 1000 }
  if (works) void process.work({ concurrency: random.pick([1, 2, 16]), prefetch: random.pick([0, 1000]), ...limit })
}

function replace(process: Process, world: World): void {
  if (world.random.chance(0.3)) process.crash()
  else void process.close(world.random.pick([0, 500, undefined]))
  start(world, process.isWorking)
}

function newJob(random: Seeded): [string | undefined, NewJob] {
  const job = {
    delayMs: random.pick([0, 0, 0, 0, 30, 900]),
    waitMs: random.chance(0.03) ? 5000 : random.pick([0, 0, 0, 20, 300, 1600]),
    failures: random.pick([0, 0, 0, 1, 1, 3]),
    unique: random.pick(['unfinished', undefined] as const),
    name: random.pick(['mail', 'mail-eu', undefined]),
    maxDeliver: random.pick([1, 4, undefined, undefined]),
    laterMs: random.chance(0.1) ? 400 : 0,
    isFatal: random.chance(0.3),
    hasProgress: random.chance(0.5),
    ignoresSignal: random.chance(0.5),
    hasFollowUp: random.chance(0.1),
    hasLongResult: random.chance(0.2),
    ...random.pick([{}, {}, { tenant: 'ann' }, { tenant: 'bob', priority: 1 }, { orderKey: 'k' }]),
  }
  const id = random.chance(0.85) ? random.pick(IDS) : undefined
  // An ID serves only one tenant.
  return [id, id === undefined ? job : { ...job, tenant: ['ann', 'bob', undefined][IDS.indexOf(id) % 3] }]
}

/** A filter that mostly has the state of some job, and a time on the edge of that job's. */
function newFilter({ history, random }: World): Filter {
  const jobs = [...history.states[history.step].values()].flatMap(jobsOf)
  const { state, at } = random.pick([...jobs, { state: 'waiting', at: Date.now() } as const])
  const date = new Date(at + random.between(-1, 1))
  const parts = [{ name: 'mail' }, { tenant: 'ann' }, { since: date }, { until: date }, { error: 'of run' }]
  return Object.assign({ state }, ...parts.filter(() => random.chance(0.15)))
}

/** Nobody could tell which of two equal calls of one process has made a change, so the second is left out. */
function isBusy({ name, world }: Process, kind: CallName, id: string): boolean {
  return world.history.calls.some(call => call.isOpen && call.process === name && call.kind === kind && call.id === id)
}

/** A call that mostly goes to a job that `suits` it. */
function callOn(kind: CallName, suits: (life: Life) => boolean): Action {
  return (process, { history, random }) => {
    const suited = [...history.states[history.step]].filter(([, life]) => suits(life)).map(([id]) => id)
    const id = random.pick(suited.length > 0 && random.chance(0.7) ? suited : IDS)
    if (kind === 'result') return process.call(kind, { id, timeoutMs: random.pick([Infinity, Infinity, 800]) })
    return isBusy(process, kind, id) || process.call(kind, { id })
  }
}

function promote(process: Process, world: World): unknown {
  const { random } = world
  if (random.chance(0.6)) return callOn('promote', ({ record }) => record?.due !== undefined)(process, world)
  return process.call('promoteMany', { filter: { ...newFilter(world), state: random.pick(['scheduled', 'waiting']) } })
}

function changeSchedule(process: Process, world: World): unknown {
  const { random } = world
  const id = random.pick(SCHEDULES)
  if (random.chance(0.25)) return isBusy(process, 'deleteSchedule', id) || process.call('deleteSchedule', { id })
  const when = random.pick([{ everyMs: 1500 }, { everyMs: 2500 }, { at: Math.round(Date.now() / 2000) * 2000 }])
  const plan = id === 't' && 'everyMs' in when ? ({ overlap: 'skip', waitMs: 2000 } as const) : {}
  return process.call('setSchedule', { id, data: world.dataFor(plan), ...when })
}

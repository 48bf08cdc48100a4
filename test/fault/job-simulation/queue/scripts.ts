// Scripts that force each rare event in the life of a job once. The model does the checking, so a script only acts,
// and names the events that it must reach. A move's event has the form 'move: state before > state after'.

import type { Topology } from '../deployment.js'
import { time } from '../virtual-time.js'
import { WHOLE_QUEUE } from './model.js'
import type { NewJob, Process } from './process.js'
import type { Script, World } from './world.js'

const FATAL: NewJob = { failures: 1, isFatal: true }
const REUSING: NewJob = { unique: 'unfinished' }
const STATES = ['scheduled', 'waiting', 'running', 'done', 'dead', 'cancelled'] as const
const A = { id: 'a' }

/** Resolves with a process whose handler has begun the job `a`. */
async function running(world: World, job: NewJob, options?: Parameters<Process['work']>[0]): Promise<Process> {
  const worker = world.start()
  await worker.add('a', job)
  await worker.work(options)
  await world.until(() => world.history.deliveries.some(({ run }) => run))
  return worker
}

const LIVES: Record<string, Script> = {
  'retries and results': {
    policy: { maxDeliver: 4 },
    reaches: [
      'failure: running > waiting',
      'progress: running > running',
      'end of delay: scheduled > waiting',
      'dead event',
      'rejection with RequestTimeoutError',
    ],
    async play(world) {
      const process = await running(world, { failures: 1, hasProgress: true, waitMs: 1600 })
      await process.addMany([['a'], ['b', { failures: 4 }], ['c', { delayMs: 500, hasLongResult: true }], [undefined]])
      await process.call('result', { ...A, timeoutMs: 100 })
      for (const kind of ['get', 'result', 'get'] as const)
        await Promise.all(['a', 'b', 'c', 'unknown'].map(id => process.call(kind, { id })))
    },
  },
  promotions: {
    policy: { backoff: { minMs: 600_000, maxMs: 600_000 } },
    reaches: ['promote', 'promoteMany'].flatMap(kind => [`${kind}: scheduled > waiting`, `${kind}: waiting > waiting`]),
    async play(world) {
      const process = world.start()
      const jobs: NewJob[] = [{ failures: 1 }, { laterMs: 600_000 }, { delayMs: 600_000 }]
      await process.work()
      await process.addMany(
        jobs.flatMap((job, i) => ['one', 'many'].map(name => [name + i, { ...job, name }] as const)),
      )
      await time.sleep(1000)
      for (const id of ['one0', 'one1', 'one2', 'one2', 'unknown']) await process.call('promote', { id })
      for (const name of ['one', 'many'])
        for (const state of ['scheduled', 'waiting'] as const)
          await process.call('promoteMany', { filter: { state, name } })
    },
  },
  'order of first calls': {
    reaches: ['cancel: waiting > cancelled', 'cancel: scheduled > cancelled'],
    async play(world) {
      for (const [id, delayMs] of [
        ['a', 0],
        ['b', 9000],
      ] as const) {
        const process = world.start(id === 'b')
        const kinds = ['result', 'get', 'cancel', 'get'] as const
        await Promise.all([process.add(id, { delayMs }), ...kinds.map(kind => process.call(kind, { id }))])
      }
    },
  },
  'results around a change': {
    reaches: ['retry: dead > waiting', 'completed event'],
    async play(world) {
      const process = world.start()
      await process.work()
      for (const change of [() => process.add('a', FATAL), () => process.call('retry', A)])
        await Promise.all([process.call('result', A), change(), process.call('result', A)])
    },
  },
  'cancelled runs': {
    reaches: ['cancel: running > cancelled', 'abort with CancelledError'],
    async play(world) {
      const process = await running(world, { waitMs: 3000 })
      await process.call('cancel', A)
      // Two of each kind, because an extension may tell one of them of its cancellation.
      for (const [id, job] of Object.entries({ b: {}, c: {}, d: FATAL, e: FATAL })) {
        await process.add(id, { ...job, waitMs: 200, ignoresSignal: true })
        await world.reaches(id, 'running')
        await process.call('cancel', { id })
        await time.sleep(200)
      }
    },
  },
  'reused ID': {
    policy: { keepMs: 1000 },
    reaches: ['expiry: dead > none', 'retry: dead > waiting', 'retry: none > waiting', 'deleteDead: done > done'],
    async play(world) {
      const process = await running(world, { ...FATAL, failures: 3 })
      for (const state of ['dead', undefined] as const) {
        await world.reaches('a', state)
        await process.call('retry', A)
      }
      await world.reaches('a', undefined)
      await process.add('a')
      for (const kind of ['result', 'retry', 'deadJobs', 'deleteDead', 'deleteDead'] as const)
        await process.call(kind, A)
    },
  },
  'handler timeout': {
    reaches: ['abort with HandlerTimeoutError', 'dead event'],
    play: world => running(world, { waitMs: 5000 }, { timeoutMs: 300 }),
  },
  schedules: {
    reaches: ['repeat: none > none', 'restart', 'deleteSchedule: none > none'],
    async play(world) {
      const [process, data, at] = [await running(world, {}), world.dataFor({}), Date.now() + 300]
      for (let starts = 0; starts < 2; starts++) {
        await process.call('setSchedule', { id: 'once', data, at })
        await process.call('setSchedule', { id: 'often', data, everyMs: 700 })
        await process.call('schedules')
        await time.sleep(1000)
      }
      world.faults.strike({ fault: 'restart', trigger: /^X/, ms: 3000 })
      await time.sleep(6000)
    },
  },
}

const ADMINISTRATION: Record<string, Script> = {
  'every state': {
    reaches: [...STATES.map(state => `removeMany: ${state} > none`), 'pause: none > none', 'abort with CancelledError'],
    async play(world) {
      const process = await running(world, { waitMs: 5000, name: 'mail', tenant: 'ann' })
      await process.addMany([['b'], ['c', FATAL], ['d', { delayMs: 9000 }]])
      await world.reaches('c', 'dead')
      await process.call('pause', { id: WHOLE_QUEUE })
      await Promise.all([process.addMany([['e'], ['f']]), process.call('cancel', { id: 'f' })])
      for (const id of 'abcdefg') await process.call('details', { id })
      for (const state of STATES)
        for (const kind of ['counts', 'jobs', 'removeMany'] as const) await process.call(kind, { filter: { state } })
    },
  },
  'late answers of earlier jobs': {
    reaches: ['remove: running > none', 'add: cancelled > waiting', 'add: done > waiting'],
    async play(world) {
      const process = await running(world, {})
      await process.call('result', A)
      for (const kind of ['remove', 'cancel'] as const) {
        for (const job of [{}, FATAL]) {
          await process.add('a', { ...job, ...REUSING, waitMs: 200, ignoresSignal: true })
          await world.reaches('a', 'running')
          await Promise.all([
            process.call(kind, A),
            process.add('a', { ...REUSING, waitMs: 400 }),
            process.call('result', A),
          ])
        }
      }
    },
  },
  'dead jobs of one ID': {
    policy: { keepDeadMs: 5000 },
    reaches: [
      'add: dead > waiting',
      'retryMany: dead > waiting',
      'expiry of a dead job: dead > none',
      'postponement: running > waiting',
    ],
    async play(world) {
      const process = await running(world, { failures: 9, maxDeliver: 1, laterMs: 300 })
      await process.call('result', A)
      await process.add('a', { ...REUSING, failures: 9, maxDeliver: 3 })
      await process.call('result', A)
      for (const kind of ['jobs', 'retryMany'] as const) await process.call(kind, { filter: { state: 'dead' } })
      for (const kind of ['result', 'details', 'counts'] as const) await process.call(kind, A)
      await world.reaches('a', undefined)
    },
  },
  'overlapping runs': {
    reaches: ['skipped run'],
    async play(world) {
      const data = world.dataFor({ overlap: 'skip', waitMs: 1200 })
      await (await running(world, {})).call('setSchedule', { id: 's', data, everyMs: 500 })
      await time.sleep(3000)
    },
  },
}

/** A call loses its reply, and another process acts before the resend. */
function overtaken(
  trigger: RegExp,
  call: (process: Process) => Promise<void>,
  meanwhile: (other: Process) => Promise<void>,
): Script {
  return {
    reaches: ['lost replies'],
    async play(world) {
      const [process, other] = [world.start(true), world.start()]
      await process.call('counts')
      await other.add('a', { delayMs: 9000 })
      world.faults.strike({ fault: 'lost replies', trigger, ms: 4900 })
      await Promise.all([call(process), time.sleep(100).then(() => meanwhile(other))])
    },
  }
}

/** A process closes its queue and its client during a wait for a result, while another queue is still closing. */
function closeBeside(end: (worker: Process) => unknown, rejection: string): Script {
  return {
    reaches: [rejection],
    async play(world) {
      const [worker, caller] = [await running(world, { waitMs: 5000, ignoresSignal: true }), world.start(true)]
      const result = caller.call('result', A)
      await time.sleep(200)
      const ended = end(worker)
      await caller.close()
      await Promise.all([world.start().call('cancel', A), result, ended])
    },
  }
}

const ENDS: Record<string, Script> = {
  'close beside unconfirmed outcomes': closeBeside(worker => worker.crash(), 'rejection with UsageError'),
  'close beside a handler': closeBeside(worker => worker.close(9000), 'rejection with Error'),
  'close waits': {
    reaches: ['completed event'],
    play: async world => (await running(world, { waitMs: 5000, hasFollowUp: true })).close(),
  },
  'close gives up': {
    reaches: ['return: running > waiting', 'rejection with UsageError'],
    async play(world) {
      const process = await running(world, { waitMs: 3000 })
      await Promise.all([process.call('result', A), process.close(100)])
    },
  },
  'close during an outage': {
    reaches: ['restart'],
    async play(world) {
      const process = world.start()
      world.faults.strike({ fault: 'restart', trigger: /^X/, ms: 20_000 })
      await Promise.all([process.work(), process.add('a'), time.sleep(500).then(() => process.close(500))])
    },
  },
  crashes: {
    reaches: ['timeout: running > waiting', 'timeout: running > dead'],
    async play(world) {
      const [first, second] = [await running(world, { waitMs: 3000 }), world.start()]
      first.crash()
      await second.work()
      await world.until(() => world.history.deliveries.length === 2)
      second.crash()
      await world.start().call('result', A)
    },
  },
}

/** Each write is run, loses its reply, and is sent again. */
function resends(borrows: boolean): Script {
  return {
    reaches: ['lost replies', 'retry: dead > waiting', 'deleteDead: dead > dead', 'cancel: scheduled > cancelled'],
    async play(world) {
      await running(world, { ...FATAL, failures: 9 })
      const process = world.start(borrows)
      const writes: [RegExp, () => Promise<void>][] = [
        [/^XJOBADD/, () => process.addMany([['b', { delayMs: 60_000 }], ['b'], ['a'], [undefined]])],
        [/^XJOBCANCEL/, () => process.call('cancel', { id: 'b' })],
        [/^XJOBRETRY/, () => process.call('retry', A)],
        [/^XJOBRETRY/, () => process.call('retryMany', { filter: { state: 'dead' } })],
        [/^XJOBREMOVE/, () => process.call('deleteDead', A)],
        [/^XJOBREMOVE/, () => process.call('remove', { id: 'b' })],
        [/^XJOBADD/, () => process.add('b', REUSING)],
        [/^XJOBREMOVE/, () => process.call('removeMany', { filter: { state: 'done' } })],
        [/^XSCHEDULE$/, () => process.call('setSchedule', { id: 's', data: world.dataFor({}), everyMs: 60_000 })],
        [/^XUNSCHEDULE/, () => process.call('deleteSchedule', { id: 's' })],
      ]
      for (const [i, [trigger, write]] of writes.entries()) {
        await world.reaches('a', 'dead')
        world.faults.strike({ fault: 'lost replies', trigger })
        await write()
        await world.until(() => world.faults.begun > i)
      }
    },
  }
}

/** A fault strikes the command that `trigger` names, while a job runs and other calls are under way. */
function during(fault: string, trigger: RegExp, ms: number, topology: Topology = 'single'): Script {
  return {
    topology,
    policy: { maxDeliver: 1 },
    reaches: [fault, 'completed event', 'dead event'],
    async play(world) {
      const process = await running(world, { waitMs: 1000, ignoresSignal: true })
      world.faults.strike({ fault, trigger, ms })
      await Promise.all([process.call('result', A), process.add('b', FATAL), process.call('result', { id: 'b' })])
    },
  }
}

/** The worker is cut off for longer than `ackWaitMs`, and its handler succeeds meanwhile. */
function lateSuccess(maxDeliver: number, reaches: string[]): Script {
  return {
    isHarsh: true,
    policy: { maxDeliver, backoff: { minMs: 30_000, maxMs: 30_000 } },
    reaches,
    async play(world) {
      await running(world, { waitMs: 6000, ignoresSignal: true })
      world.faults.strike({ fault: 'partition', trigger: /^XEXTEND/, ms: 7000 })
    },
  }
}

/** The worker's connections lose their replies, while another process makes a call on that job. */
function unheard(job: NewJob, state: 'running' | 'dead', kind: 'cancel' | 'retry', keepMs: number): Script {
  return {
    policy: { keepMs, ackWaitMs: 30_000 },
    reaches: ['deaf process'],
    async play(world) {
      const other = world.start()
      await other.call('deadJobs')
      await running(world, { ...job, ignoresSignal: true })
      world.faults.strike({ fault: 'deaf process', trigger: state === 'dead' ? /NACK/ : /^XEXTEND/ })
      await world.reaches('a', state)
      await other.call(kind, A)
      await world.until(() => world.faults.begun > 0)
    },
  }
}

/** The first request of a call arrives only after that call and the next one have been answered. */
function late(trigger: RegExp, call: (one: Process) => Promise<void>, next: (one: Process) => Promise<void>): Script {
  return {
    reaches: ['late requests'],
    async play(world) {
      const process = world.start()
      await process.call('counts')
      world.faults.strike({ fault: 'late requests', trigger, ms: 2000 })
      await call(process)
      await next(process)
      await world.until(() => world.faults.active === 0)
    },
  }
}

/** A worker's request about the job `a` arrives two seconds late. The job is retried if it is dead before that. */
function lateOfWorker(trigger: RegExp, job: NewJob, reaches: string): Script {
  return {
    reaches: [reaches],
    async play(world) {
      const process = world.start()
      await process.add('a', job)
      world.faults.strike({ fault: 'late requests', trigger, ms: 2000 })
      await process.work()
      if (job.isFatal) await world.reaches('a', 'dead').then(() => process.call('retry', A))
    },
  }
}

const RAW_COMMANDS: Record<string, Script> = {
  'second group': {
    policy: { keepMs: 1000, keepDeadMs: 1500 },
    reaches: ['expiry of a dead job: none > none', 'remove: done > none', 'second read'],
    async play(world) {
      const process = await running(world, { waitMs: 200 })
      world.operator.addGroup()
      await process.add('b', FATAL)
      await process.call('result', A)
      await process.call('remove', A)
      await time.sleep(4000)
      world.operator.readAsGroup()
    },
  },
  rewind: {
    reaches: ['rewind', 'rerun', 'lost event'],
    async play(world) {
      const keyed = { orderKey: 'k', waitMs: 50 }
      const process = await running(world, keyed)
      await process.addMany([
        ['b', keyed],
        ['c', { ...keyed, ...FATAL }],
      ])
      await world.operator.rewind(() => process.add('d', keyed))
      // A new group has no index, and remembers only how far the unread jobs are plain.
      await world.operator.restoreGroup()
      const next = world.start()
      await next.add('e')
      await world.operator.rewind(() => next.add('f'))
    },
  },
  'recreated stream': {
    reaches: ['recreate: dead > none', 'reused entry ID', 'remove: none > none', 'removeMany: none > none'],
    async play(world) {
      await (await running(world, FATAL)).add('b', FATAL)
      await world.operator.recreate()
      const process = world.start()
      await process.call('counts')
      await process.call('remove', A)
      await process.call('removeMany', { filter: { state: 'dead' } })
    },
  },
}

export const QUEUE_SCRIPTS: Record<string, Script> = {
  ...LIVES,
  ...RAW_COMMANDS,
  ...ENDS,
  ...ADMINISTRATION,
  'resent duplicate of a cancelled job': overtaken(
    /^XJOBADD/,
    one => one.add('a'),
    other => other.call('cancel', A),
  ),
  'resent add of a removed job': overtaken(
    /^XJOBADD/,
    one => one.add('b'),
    other => other.call('remove', { id: 'b' }),
  ),
  'resent cancel of a reused ID': overtaken(
    /CANCEL/,
    one => one.call('cancel', A),
    other => other.add('a', REUSING),
  ),
  'resent removal of a reused ID': overtaken(
    /REMOVE/,
    one => one.call('remove', A),
    other => other.add('a'),
  ),
  'late removal': late(
    /REMOVE/,
    one => one.call('remove', A),
    one => one.add('a'),
  ),
  'late cancel': late(
    /CANCEL/,
    one => one.call('cancel', A),
    one => one.add('a'),
  ),
  'late pause': late(
    /^XCFGSET/,
    one => one.call('pause', { id: WHOLE_QUEUE }),
    one => one.call('resume', { id: WHOLE_QUEUE }),
  ),
  'late promotion': {
    reaches: ['late requests', 'end of delay: scheduled > waiting'],
    play: late(
      /PROMOTE/,
      one => one.call('promote', A),
      one => one.add('a', { delayMs: 3000 }),
    ).play,
  },
  'late read': {
    policy: { maxDeliver: 1 },
    reaches: ['return: running > waiting', 'completed event'],
    async play(world) {
      const process = await running(world, { waitMs: 9000 }, { concurrency: 2, prefetch: 0 })
      world.faults.strike({ fault: 'late requests', trigger: /^XREAD/, ms: 4000 })
      await world.until(() => world.faults.begun > 0)
      // The worker has no room for the last job, which only the late read can take.
      await time.sleep(2500)
      await process.add('b', { waitMs: 6000 })
      await time.sleep(1000)
      await process.add('c')
    },
  },
  'late success of a worker': lateOfWorker(/^XJOBDONE/, {}, 'completed event'),
  'late failure': lateOfWorker(/NACK/, { failures: 1, waitMs: 3000 }, 'completed event'),
  'late postponement': lateOfWorker(/NACK/, { laterMs: 100, waitMs: 3000 }, 'completed event'),
  'late progress': lateOfWorker(/^XEXTEND/, { laterMs: 100, waitMs: 1900, hasProgress: true }, 'completed event'),
  'late failure after a retry': lateOfWorker(/NACK/, { ...FATAL, waitMs: 3000 }, 'dead event'),
  resends: resends(false),
  'resends of a borrowed client': resends(true),
  'resent success': during('lost replies', /^XJOBDONE/, 300),
  'resent failure': during('lost replies', /NACK/, 300),
  'reset wait': during('reset', /^XJOBENDED/, 0),
  'silent add': during('half-open connection', /^XJOBADD/, 0),
  'long reboot': during('restart', /^XJOBADD/, 120_000),
  'hang under Sentinel': during('failover after a hang', /^XJOBADD/, 1000, 'sentinel'),
  'crash under Sentinel': during('failover after a crash', /^XJOBDONE/, 1000, 'sentinel'),
  'hang in a cluster': during('failover after a hang', /^XJOBADD/, 1000, 'cluster'),
  'crash in a cluster': during('failover after a crash', /^XJOBDONE/, 1000, 'cluster'),
  'retry before a resent failure': unheard({ ...FATAL, waitMs: 200 }, 'dead', 'retry', 60_000),
  'unheard cancellation': unheard({ waitMs: 3000 }, 'running', 'cancel', 1000),
  'late success': lateSuccess(2, ['lost event', 'success: waiting > done', 'completed event']),
  'success of a dead job': lateSuccess(1, ['lost event', 'timeout: running > dead']),
}

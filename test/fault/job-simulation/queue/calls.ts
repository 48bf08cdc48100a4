// The calls of JobQueue and their right answers. A call that has changed the queue must say so. Any other answer must
// have been true at some step between the call and its answer.
//
// A new call needs a row in CALLS, a row in the model's EFFECTS if it writes, and a place in random-script.ts.

import { isDeepStrictEqual } from 'node:util'
import type { JobDetails, JobQueue } from '../../../../client/src/delivery/index.js'
import { check } from './history.js'
import type { History, State } from './history.js'
import { EFFECTS, isOpen, jobsOf, matches, UNUSED, WHOLE_QUEUE, ROUNDING_MS } from './model.js'
import type { Filter, Life, Listed, Request, Traits } from './model.js'

export interface Arguments extends Omit<Request, 'kind'> {
  /** Of a job or a schedule. */
  id?: string
  readonly timeoutMs?: number
  readonly options?: Traits & { priority?: number; orderKey?: string }
  readonly filter?: Filter
}

interface Kind {
  send(queue: JobQueue<number, string>, call: Call): Promise<unknown>
  /** The answer of a call that has changed the queue to `life`. */
  afterEffect?(life: Life, call: Call): unknown
  /** The answer of a call that finds `life` in `state`, and changes nothing. */
  answer?(life: Life, call: Call, state: State): unknown
  /** For a list, which is read in pages: its items under one ID, and their order. */
  readonly list?: { itemsOf(life: Life, id: string, call: Call): object[]; compare(a, b): number }
  /** The call can change the queue more than once. */
  readonly repeats?: boolean
  /** The call has no token, so its resend cannot tell its own change from an equal one. */
  readonly guesses?: boolean
}

const FAILURES_KEPT = 5
/** The moves that free an ID, and those that may free it under `unique: 'unfinished'`. */
const FREEING = ['expiry', 'remove']
const ENDING = ['success', 'failure', 'timeout', 'cancel']
const IMPOSSIBLE = Symbol('impossible')
const dateOf = (ms?: number) => (ms === undefined ? undefined : new Date(ms))
/** Takes the time of the answer, since a delay that lasts until then has lasted through the whole call. */
const wouldChange = (life: Life, call: Call) => EFFECTS[call.kind](life, call, Date.now()) !== undefined

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = []
  for await (const item of items) all.push(item)
  return all
}

/** A call that takes an ID, and tells whether it has changed anything. */
const CONDITIONAL: Kind = {
  send: (queue, { kind, id }) => queue[kind](id),
  afterEffect: () => true,
  answer: (life, call) => (wouldChange(life, call) ? IMPOSSIBLE : false),
}

const BULK: Kind = { send: (queue, { kind, filter }) => queue[kind](filter), repeats: true }

const SWITCH: Kind = {
  send: (queue, { kind }) => queue[kind](),
  answer: ({ isPaused = false }, { kind }) => (isPaused === (kind === 'pause') ? undefined : IMPOSSIBLE),
  repeats: true,
}

/** Retention may have deleted the data of a job that is done or cancelled. */
function itemOf(id: string, { state, data, error, at }: Listed, { name, tenant }: Traits): object {
  return { id, state, name, tenant, error, at, data: /done|cancelled/.test(state) ? undefined : data }
}

function itemShown(job: JobDetails<number>): object {
  return itemOf(job.id, { ...job, data: job.data!, at: Number(job.endedAt ?? job.addedAt) }, job)
}

export const CALLS = {
  add: {
    send: (queue, { id, data, delayMs, unique, options }) => queue.add(data!, { id, delayMs, unique, ...options }),
    afterEffect: (_, { id }) => ({ id, isNew: true }),
    answer: (life, call) => (wouldChange(life, call) ? IMPOSSIBLE : { id: call.id, isNew: false }),
  },
  cancel: CONDITIONAL,
  retry: CONDITIONAL,
  deleteDead: CONDITIONAL,
  remove: CONDITIONAL,
  promote: CONDITIONAL,
  retryMany: BULK,
  promoteMany: BULK,
  removeMany: BULK,
  pause: SWITCH,
  resume: SWITCH,
  counts: {
    send: queue => queue.counts(),
    answer(_life, _call, lives) {
      const counts = { scheduled: 0, waiting: 0, running: 0, done: 0, dead: 0, cancelled: 0 }
      for (const { state } of [...lives.values()].flatMap(jobsOf)) counts[state]++
      return { ...counts, isPaused: lives.get(WHOLE_QUEUE)?.isPaused ?? false }
    },
  },
  jobs: {
    send: async (queue, { filter }) => (await collect(queue.jobs(filter!))).map(itemShown),
    list: {
      itemsOf: (life, id, call) =>
        jobsOf(life)
          .filter(call.selects)
          .map(job => itemOf(id, job, call.history.world.plans[job.data])),
      compare: (a, b) => (/done|dead|cancelled/.test(a.state) ? b.at - a.at : 0),
    },
  },
  details: {
    async send(queue, { id }) {
      const job = await queue.get(id!, { details: true })
      const failures = job?.failures.map(({ attempt, message, stack }) => ({
        attempt,
        message,
        hasStack: stack.includes(message),
      }))
      return (
        job && {
          state: job.state,
          name: job.name,
          tenant: job.tenant,
          data: job.endedAt ? undefined : job.data,
          failures,
        }
      )
    },
    answer(life, { id, history }, lives) {
      const job = life.record ?? jobsOf(life).at(-1)
      if (job === undefined) return undefined
      const { name, tenant } = history.world.plans[job.data]
      const failures = history.failuresOf(id!, job.data, history.states.indexOf(lives)).slice(-FAILURES_KEPT)
      return { state: job.state, name, tenant, data: isOpen(life) ? job.data : undefined, failures }
    },
  },
  deleteSchedule: { ...CONDITIONAL, guesses: true },
  setSchedule: {
    send: (queue, { id, data, everyMs, at, history }) =>
      queue.setSchedule(id!, everyMs ? { everyMs } : { at: at! }, data!, {
        overlap: history.world.plans[data!].overlap,
      }),
    answer: ({ schedule }, { id, data, everyMs, at }, state) => {
      if (state.get(`${id}@${at}`)?.record) return dateOf(at)
      return schedule?.data === data && schedule?.everyMs === everyMs ? dateOf(schedule!.due) : IMPOSSIBLE
    },
    repeats: true,
  },
  get: {
    send: (queue, { id }) => queue.get(id!),
    answer({ record }, { id }) {
      if (record === undefined) return undefined
      const { state, attempt, progress, result, error, added, due, started, ended } = record
      const [addedAt, dueAt, startedAt, endedAt] = [added, due, started, ended].map(dateOf)
      return { id, state, attempt, progress, result, error, isResultLost: false, addedAt, dueAt, startedAt, endedAt }
    },
  },
  result: {
    send: (queue, { id, timeoutMs = Infinity }) =>
      queue.result(id!, { timeoutMs }).catch(error => {
        if (error.name === 'JobFailedError') return `${error.name}: ${error.message}`
        return /^(Cancelled|JobNotFound)Error$/.test(error.name) ? error.name : Promise.reject(error)
      }),
    answer(life) {
      if (life.record === undefined) return 'JobNotFoundError'
      const { state, result, error } = life.record
      return isOpen(life)
        ? IMPOSSIBLE
        : { done: result, dead: `JobFailedError: ${error}`, cancelled: 'CancelledError' }[state]
    },
  },
  deadJobs: {
    send: queue => collect(queue.deadJobs()),
    list: {
      itemsOf: ({ letters }, id) =>
        letters.map(({ data, error, ended }) => ({ id, data, error, endedAt: dateOf(ended) })),
      compare: (a, b) => b.endedAt - a.endedAt,
    },
  },
  schedules: {
    send: queue => collect(queue.schedules()),
    list: {
      itemsOf({ schedule }, name, { history }) {
        if (schedule === undefined) return []
        const { due, data, everyMs = null } = schedule
        const { overlap } = history.world.plans[data]
        return [{ name, dueAt: dateOf(due), everyMs, cron: null, timeZone: null, data, ...(overlap && { overlap }) }]
      },
      compare: (a, b) => Number(a.name > b.name) - Number(a.name < b.name),
    },
  },
} satisfies Record<string, Kind>

export type CallName = keyof typeof CALLS

export class Call implements Request, Arguments {
  declare id?: string
  declare readonly data?: number
  declare readonly delayMs?: number
  declare readonly everyMs?: number
  declare readonly at?: number
  declare readonly timeoutMs?: number
  declare readonly unique?: 'unfinished'
  declare readonly options?: Arguments['options']
  declare readonly filter?: Filter
  readonly madeAt = Date.now()
  /** A call that has failed may still reach the server. */
  status: 'open' | 'answered' | 'failed' = 'open'
  readonly #history: History
  readonly #madeStep: number
  /** The first step whose state the call may see. */
  #firstStep: number
  #effect: Life | undefined
  #effectStep = Infinity
  /** The jobs that a bulk action has changed. */
  readonly #changed: string[] = []

  constructor(
    history: History,
    readonly process: string,
    readonly kind: CallName,
    args: Arguments,
  ) {
    Object.assign(this, args)
    this.#history = history
    this.#madeStep = this.#firstStep = history.step
    history.calls.push(this)
  }

  get isOpen(): boolean {
    return this.status === 'open'
  }

  get history(): History {
    return this.#history
  }

  get mayTakeEffect(): boolean {
    if (this.status === 'answered' || !(this.kind in EFFECTS)) return false
    return this.#effect === undefined || this.#kind.repeats === true
  }

  get #kind(): Kind {
    return CALLS[this.kind]
  }

  readonly selects = (job: Listed): boolean => matches(this.filter!, job, this.#history.world.plans[job.data])

  tookEffect(id: string, life: Life, before: Life): void {
    const { calls, step } = this.#history
    if (this.#kind === BULK) return this.#changedInBulk(id, life, before)
    const isFirst = this.#effect === undefined
    this.id = id
    this.#effect ??= life
    this.#effectStep = Math.min(this.#effectStep, step)
    // The server keeps no reply of an add that changed nothing, so its resend may find the ID free.
    const freeing = this.unique ? [...FREEING, ...ENDING] : FREEING
    if (!isFirst || !this.isOpen || (this.kind === 'add' && this.#history.isObscuredBy(freeing, id, this.#madeStep)))
      return
    for (const later of calls.slice(calls.indexOf(this) + 1)) {
      const isRelated =
        later.id === id || later.kind === 'counts' || later.filter || (later.kind === 'add' && this.kind === 'add')
      if (later.process !== this.process || !isRelated) continue
      const hasPassed = later.#effectStep < step || later.status === 'answered'
      check(9, !hasPassed, 'a call has overtaken an earlier call', { earlier: this, later })
      later.#firstStep = step
    }
  }

  answered(value: unknown): void {
    const { afterEffect, answer, list, guesses } = this.#kind
    const states = this.#history.states.slice(this.#firstStep)
    this.status = 'answered'
    if (list !== undefined) return this.#checkList(value as object[], states, list)
    if (this.#kind === BULK) return this.#checkBulk(value, states)
    const expected =
      this.#effect && afterEffect
        ? [afterEffect(this.#effect, this)]
        : states.map(state => answer!(state.get(this.id!) ?? UNUSED, this, state))
    if (guesses && this.#history.isObscuredBy([this.kind], this.id!, this.#madeStep))
      expected.push(afterEffect!(UNUSED, this))
    if (this.kind === 'promote' && states.some(state => this.#mayHidePromotion(state.get(this.id!) ?? UNUSED)))
      expected.push(true)
    check(9, includes(expected, value), `${this.kind} has a wrong answer`, {
      call: this,
      value,
      expected: expected.filter((one, i) => !includes(expected.slice(0, i), one)),
    })
  }

  /** The history shows no promotion of a retry that may have become due by itself during the call. */
  #mayHidePromotion({ record, jitterMs = 0 }: Life): boolean {
    return record?.due + jitterMs >= this.madeAt && record.due <= Date.now() + ROUNDING_MS
  }

  #changedInBulk(id: string, life: Life, before: Life): void {
    this.#effectStep = Math.min(this.#effectStep, this.#history.step)
    const atStart = jobsOf(this.#history.lifeOf(id, this.#effectStep - 1)).map(({ data, at }) => [data, at])
    // A promoted retry is listed as before.
    const isChanged = (job: Listed) => (this.kind === 'promoteMany' ? this.selects(job) : !includes(jobsOf(life), job))
    for (const job of jobsOf(before).filter(isChanged)) {
      check(9, includes(atStart, [job.data, job.at]), `${this.kind} has changed a later job`, { id, job })
      this.#changed.push(id)
    }
  }

  /** A bulk action counts its changes, and misses no job that it could have changed all the time. */
  #checkBulk(count: unknown, states: State[]): void {
    const missed = [...states[0]].filter(
      ([id, life]) => wouldChange(life, this) && states.every(state => isDeepStrictEqual(state.get(id), life)),
    )
    const evidence = { call: this, count, changed: this.#changed, missed }
    const wasAlmostDue = (id: string, life: Life) => !this.#changed.includes(id) && this.#mayHidePromotion(life)
    const unseen = new Set(states.flatMap(state => [...state].filter(one => wasAlmostDue(...one)).map(([id]) => id)))
    const surplus = (count as number) - this.#changed.length
    const isRight = surplus === 0 || (this.kind === 'promoteMany' && surplus > 0 && surplus <= unseen.size)
    check(9, isRight && missed.length === 0, `${this.kind} has a wrong answer`, evidence)
  }

  /** A list has each item that was there all the time, and none that never was. */
  #checkList(items: object[], states: State[], { itemsOf, compare }: NonNullable<Kind['list']>): void {
    const lists = states.map(state => [...state].flatMap(([id, life]) => itemsOf(life, id, this)))
    const lasting = lists[0].filter(item => lists.every(list => includes(list, item)))
    const isRight =
      lasting.every(item => includes(items, item)) &&
      items.every((item, i) => includes(lists.flat(), item) && !includes(items.slice(0, i), item)) &&
      isDeepStrictEqual(items, items.toSorted(compare))
    check(9, isRight, `${this.kind} has a wrong answer`, { items, lasting })
  }
}

function includes(values: readonly unknown[], value: unknown): boolean {
  return values.some(other => isDeepStrictEqual(other, value))
}

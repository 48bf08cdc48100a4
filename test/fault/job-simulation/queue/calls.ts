// The calls of JobQueue and their right answers. A call that has changed the queue must say so. Any other answer must
// have been true at some step between the call and its answer.
//
// A new call needs a row in CALLS, a row in the model's EFFECTS if it writes, and a place in random-script.ts.

import { isDeepStrictEqual } from 'node:util'
import type { JobQueue } from '../../../../src/sdk/delivery/index.js'
import { check } from './history.js'
import type { History, State } from './history.js'
import { EFFECTS, isOpen, UNUSED } from './model.js'
import type { Life, Request } from './model.js'

export interface Arguments extends Omit<Request, 'kind'> {
  /** Of a job or a schedule. */
  id?: string
  readonly timeoutMs?: number
  readonly routing?: { tenant?: string; priority?: number; orderKey?: string }
}

interface Kind {
  send(queue: JobQueue<number, string>, call: Call): Promise<unknown>
  /** The answer of a call that has changed the queue to `life`. */
  afterEffect?(life: Life, call: Call): unknown
  /** The answer of a call that finds `life` in `state`, and changes nothing. */
  answer?(life: Life, call: Call, state: State): unknown
  /** For a list, which is read in pages: its items under one ID, and their order. */
  readonly list?: { itemsOf(life: Life, id: string): object[]; compare(a, b): number }
  /** The call can change the queue more than once. */
  readonly repeats?: boolean
}

const IMPOSSIBLE = Symbol('impossible')
const dateOf = (ms?: number) => (ms === undefined ? undefined : new Date(ms))
const wouldChange = (life: Life, call: Call) => EFFECTS[call.kind](life, call, 0) !== undefined

async function collect(items: AsyncIterable<unknown>): Promise<unknown[]> {
  const all: unknown[] = []
  for await (const item of items) all.push(item)
  return all
}

/** A call that takes an ID, and tells whether it has changed anything. */
const CONDITIONAL: Kind = {
  send: (queue, { kind, id }) => queue[kind](id),
  afterEffect: () => true,
  answer: (life, call) => (wouldChange(life, call) ? IMPOSSIBLE : false),
}

export const CALLS = {
  add: {
    send: (queue, { id, data, delayMs, routing }) => queue.add(data!, { id, delayMs, ...routing }),
    afterEffect: (_, { id }) => ({ id, isNew: true }),
    answer: (life, call) => (wouldChange(life, call) ? IMPOSSIBLE : { id: call.id, isNew: false }),
  },
  cancel: CONDITIONAL,
  retry: CONDITIONAL,
  deleteDead: { ...CONDITIONAL, repeats: true },
  deleteSchedule: CONDITIONAL,
  setSchedule: {
    send: (queue, { id, data, everyMs, at }) => queue.setSchedule(id!, everyMs ? { everyMs } : { at: at! }, data!),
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
      itemsOf({ schedule }, name) {
        if (schedule === undefined) return []
        const { due, data, everyMs = null } = schedule
        return [{ name, dueAt: dateOf(due), everyMs, cron: null, timeZone: null, data }]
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
  declare readonly routing?: Arguments['routing']
  readonly madeAt = Date.now()
  /** A call that has failed may still reach the server. */
  status: 'open' | 'answered' | 'failed' = 'open'
  readonly #history: History
  readonly #madeStep: number
  /** The first step whose state the call may see. */
  #firstStep: number
  #effect: Life | undefined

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

  /** Only a record lets the server recognize a resend. */
  get mayTakeEffect(): boolean {
    if (this.status === 'answered' || !(this.kind in EFFECTS)) return false
    return this.#effect === undefined || this.#kind.repeats === true || this.#hasLostRecord
  }

  get #kind(): Kind {
    return CALLS[this.kind]
  }

  get #hasLostRecord(): boolean {
    return this.#history.isObscuredBy(['expiry'], this.id!, this.#madeStep)
  }

  tookEffect(id: string, life: Life): void {
    const { calls, step } = this.#history
    const isFirst = this.#effect === undefined
    this.id = id
    this.#effect ??= life
    if (!isFirst || !this.isOpen || this.#hasLostRecord) return
    for (const later of calls.slice(calls.indexOf(this) + 1)) {
      if (later.process !== this.process || (later.id !== id && (later.kind !== 'add' || this.kind !== 'add'))) continue
      const hasPassed = later.#effect !== undefined || later.status === 'answered'
      check(9, !hasPassed, 'a call has overtaken an earlier call', { earlier: this, later })
      later.#firstStep = step
    }
  }

  answered(value: unknown): void {
    const { afterEffect, answer, list } = this.#kind
    const states = this.#history.states.slice(this.#firstStep)
    this.status = 'answered'
    if (list !== undefined) return this.#checkList(value as object[], states, list)
    const expected = this.#effect && afterEffect ? [afterEffect(this.#effect, this)] : []
    if (expected.length === 0 || this.#hasLostRecord)
      expected.push(...states.map(state => answer!(state.get(this.id!) ?? UNUSED, this, state)))
    if (afterEffect && this.#mayClaimAnothersChange(states)) expected.push(afterEffect(UNUSED, this))
    check(9, includes(expected, value), `${this.kind} has a wrong answer`, {
      call: this,
      value,
      expected: new Set(expected),
    })
  }

  /** A resend cannot tell its own change from an equal one. Two adds differ only until the job's data is deleted. */
  #mayClaimAnothersChange(states: State[]): boolean {
    if (!this.#history.isObscuredBy([this.kind], this.id!, this.#madeStep)) return false
    const oldest = Date.now() - this.#history.world.policy.keepMs
    const mayLackData = ({ record }: Life) =>
      record?.state === 'cancelled' || (record?.ended !== undefined && record.added <= oldest)
    return this.kind !== 'add' || states.some(state => mayLackData(state.get(this.id!) ?? UNUSED))
  }

  /** A list has each item that was there all the time, and none that never was. */
  #checkList(items: object[], states: State[], { itemsOf, compare }: NonNullable<Kind['list']>): void {
    const lists = states.map(state => [...state].flatMap(([id, life]) => itemsOf(life, id)))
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

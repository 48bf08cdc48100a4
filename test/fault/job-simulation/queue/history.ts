// Follows the server step by step. The model must explain each change by a call, a handler's run or the time.

import { inspect } from 'node:util'
import { rule } from '../jobs.js'
import type { Call } from './calls.js'
import { agrees, explain, isOpen, overdueMove, removedBy, UNUSED, WHOLE_QUEUE } from './model.js'
import type { Causes, Life, Move, Request, Schedule } from './model.js'
import type { Run } from './runs.js'
import type { World } from './world.js'

export type State = ReadonlyMap<string, Life>

export interface Delivery {
  readonly id: string
  readonly data: number
  readonly attempt: number
  readonly worker: string
  run?: Run
  /** The move that has ended the delivery. */
  end?: Move
  endStep?: number
  endedAt?: number
  /** When its job was added. */
  readonly added: number
}

/** A rule whose evidence is printed only if it is broken. */
export function check(number: number, holds: boolean, message: string, evidence?: unknown): void {
  if (!holds) rule(number, false, `${message}\n${inspect(evidence, { depth: 4, breakLength: 160 })}`)
}

export class History {
  /** The state after each step. */
  readonly states: State[] = [new Map()]
  readonly calls: Call[] = []
  readonly deliveries: Delivery[] = []
  /** The data of the jobs that a call has removed. */
  readonly removed = new Set<number>()
  serverStart = Date.now()
  readonly #moves: { step: number; id: string; name: string }[] = []
  /** The ID of each schedule's last run. */
  readonly #lastRuns = new Map<string, string>()

  constructor(readonly world: World) {}

  get step(): number {
    return this.states.length - 1
  }

  lifeOf(id: string, step = this.step): Life {
    return this.states[step].get(id) ?? UNUSED
  }

  /**
   * Whether one of these moves has followed `step` in a seed with faults. A process whose reply was lost has only the
   * record to learn from, so such a move can hide what its own request did. A name also stands for the longer
   * names that begin with it.
   */
  isObscuredBy(names: readonly string[], id: string, step: number): boolean {
    return (
      this.world.faults.begun > 0 &&
      this.#moves.some(move => move.step > step && move.id === id && names.some(name => move.name.startsWith(name)))
    )
  }

  /** The failed attempts of a job until `step`. */
  failuresOf(id: string, data: number, step: number): { attempt: number; message: string; hasStack: boolean }[] {
    return this.deliveries
      .filter(
        one => one.id === id && one.data === data && one.endStep! <= step && /^(failure|timeout)$/.test(one.end!.name),
      )
      .map(({ attempt, end }) => ({ attempt, message: end!.life.record!.error!, hasStack: end!.name === 'failure' }))
  }

  /** @param sender the process whose command the server has just run, if any */
  advance(shown: State, sender: string | undefined, ofOperator?: Request): void {
    const [before, after, now] = [this.states[this.step], new Map<string, Life>(), Date.now()]
    const repeats = new Map<string, Request>()
    const isPaused = [before, shown].every(state => state.get(WHOLE_QUEUE)?.isPaused)
    this.states.push(after)
    // A schedule comes before the job that it adds.
    for (const id of new Set([...before.keys(), ...shown.keys()])) {
      const seen = shown.get(id) ?? UNUSED
      let life = before.get(id) ?? UNUSED
      if (!agrees(life, seen, now)) {
        const causes = {
          ...this.#causesOf(id, sender, repeats.get(id) ?? ofOperator),
          ...(isPaused && { workers: [] }),
        }
        const moves = explain(life, seen, causes)
        check(8, moves !== undefined, `the model cannot explain the change of ${id}`, { life, seen, causes })
        for (const move of moves!) {
          if (move.name === 'repeat') this.#repeat(id, life.schedule!, before, repeats)
          if (!life.schedule && move.life.schedule) this.#lastRuns.set(id, latestRun(id, before))
          this.#apply(id, life, move)
          life = move.life
        }
      }
      after.set(id, { ...seen, startedBefore: life.startedBefore })
    }
    for (const id of repeats.keys())
      check(8, Boolean(after.get(id)?.record ?? before.get(id)?.record), 'a schedule has added no job', id)
    this.checkOrderKeys()
  }

  checkOrderKeys(): void {
    const { plans, operator } = this.world
    const keys = this.deliveries.flatMap(({ end, data }) => (end ? [] : (plans[data].orderKey ?? [])))
    keys.push(...operator.rerunKeys)
    check(8, new Set(keys).size === keys.length, 'two jobs with one orderKey are running', keys)
  }

  checkTimers(): void {
    const { policy, processes, faults } = this.world
    const moment = { policy, now: Date.now(), serverStart: this.serverStart }
    for (const [id, life] of this.states[this.step]) {
      const workerEnd = faults.begun > 0 ? undefined : processes.get(life.record?.consumer ?? '')?.endedAt
      const move = overdueMove(life, workerEnd ?? Infinity, moment)
      check(8, move === undefined, `the ${move} of ${id} is overdue`, { life, moment })
    }
  }

  #repeat(name: string, { due, data }: Schedule, before: State, repeats: Map<string, Request>): void {
    const overlaps = isOpen(before.get(this.#lastRuns.get(name)!) ?? UNUSED)
    if (overlaps && this.world.plans[data].overlap === 'skip') return this.world.note('skipped run', name)
    this.#lastRuns.set(name, `${name}@${due}`)
    repeats.set(`${name}@${due}`, { kind: 'add', data })
  }

  #causesOf(id: string, sender: string | undefined, repeat: Request | undefined): Causes {
    const { policy, processes, faults } = this.world
    const deliveries = this.deliveries.filter(delivery => delivery.id === id)
    const { worker = '', attempt, run } = deliveries.find(({ end }) => end === undefined) ?? {}
    // A retry counts attempts anew, so the server takes a resent failure from before it for that of the new attempt.
    const namesake = deliveries.findLast(
      one => one.worker === worker && one.attempt === attempt && (one.run?.stored || one.run?.laterMs),
    )
    const current = run ?? (faults.begun > 0 ? namesake?.run : undefined)
    const owner = processes.get(worker)
    const calls = this.calls.filter(call => call.process === sender && (call.id ?? id) === id && call.mayTakeEffect)
    return {
      policy,
      now: Date.now(),
      serverStart: this.serverStart,
      requests: repeat ? [repeat] : calls.sort((a, b) => Number(b.isOpen) - Number(a.isOpen)),
      successes: deliveries.flatMap(one => (one.worker === sender && one.run?.result ? one.run : [])),
      current: worker === sender ? current : undefined,
      traits: this.world.plans,
      workers: [...processes.values()].filter(({ mayRead }) => mayRead).map(({ name }) => name),
      mayReturn: worker === sender && (run === undefined || run.isInterrupted),
      hasRun: at => this.states[this.step - 1].get(`${id}@${at}`)?.record !== undefined,
      mayTimeOut: faults.isHarsh || owner?.isCutOff === true,
    }
  }

  #apply(id: string, before: Life, move: Move): void {
    const { record } = move.life
    const [from, to] = [before.record, record].map(one => one?.state ?? 'none')
    this.world.note(`${move.name}: ${from} > ${to}`, () => `${id} ${JSON.stringify(move.life)}`)
    if (move.name.startsWith('remove')) for (const data of removedBy(before, move.life)) this.removed.add(data)
    this.#moves.push({ step: this.step, id, name: move.name })
    if (from === 'running' && to !== 'running')
      Object.assign(
        this.deliveries.findLast(one => one.id === id)!,
        { end: move, endStep: this.step, endedAt: Date.now() },
      )
    if (move.name === 'delivery')
      this.deliveries.push({
        id,
        data: record!.data,
        attempt: record!.attempt,
        worker: record!.consumer!,
        added: record!.added,
      })
    const cause = move.cause as Partial<Call | Run> | undefined
    cause?.tookEffect?.(id, move.life, before)
  }
}

/** A schedule that is set anew takes the latest run of its name that still has a record for its last run. */
function latestRun(name: string, state: State): string {
  const runs = [...state].flatMap(([id, { record }]) => (record && id.startsWith(`${name}@`) ? id : []))
  return runs.sort().at(-1) ?? ''
}

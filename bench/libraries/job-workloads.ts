// What `npm run bench -- jobs` does with a job library. Producers, callers and the worker share a process.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Figures } from '../harness/figures.js'
import { check, metered } from '../harness/load-generator.js'
import type { Peer } from '../harness/peer.js'
import { addAll, dataOf, reminderOf } from './job-libraries.js'
import type { Library } from './job-libraries.js'

const CONCURRENCY = 16
const CALLERS = 64
const OPEN_JOBS = 256
const STORM = { concurrency: 64, attemptsPerJob: 2 }
const POLL_MS = 10

export type JobWorkload = (peer: Peer, library: Library, count: number) => Promise<Figures>

/** A worker finishes the `count` jobs that the queue has. */
export const drain: JobWorkload = (peer, library, count) =>
  metered(peer, count, async () => {
    const state = { completed: 0 }
    await library.work(CONCURRENCY, () => state.completed++)
    while (state.completed < count) await sleep(POLL_MS)
    return count
  })

export const backlog: JobWorkload = async (peer, library, count) => {
  await addAll(library, count, number => ({ data: dataOf(number) }))
  return drain(peer, library, count)
}

export const results: JobWorkload = async (peer, library, count) => {
  await library.work(CALLERS, () => undefined)
  let next = 0
  const caller = async (): Promise<void> => {
    for (let number = next++; number < count; number = next++)
      check('a result', await library.call(dataOf(number)), number)
  }
  return metered(peer, count, () => Promise.all(Array.from({ length: CALLERS }, caller)).then(() => count))
}

/** Each job that finishes is replaced by a single add. */
export const life: JobWorkload = async (peer, library, count) => {
  const state = { added: 0, completed: 0, failure: undefined as unknown }
  const add = (): void => {
    if (state.added < count) library.add(dataOf(state.added++)).catch(error => (state.failure ??= error))
  }
  await library.work(CONCURRENCY, () => {
    state.completed++
    add()
  })
  return metered(peer, count, async () => {
    for (let i = 0; i < OPEN_JOBS; i++) add()
    while (state.completed < count && state.failure === undefined) await sleep(POLL_MS)
    if (state.failure !== undefined) throw state.failure
    return count
  })
}

/** Every attempt at a backlog fails. It counts attempts. */
export const storm: JobWorkload = async (peer, library, count) => {
  await addAll(library, count, number => ({ data: dataOf(number, 1000) }))
  const [state, error] = [{ attempts: 0 }, new Error('the database is down')]
  const fail = (): never => {
    state.attempts++
    throw error
  }
  const planned = STORM.attemptsPerJob * count
  return metered(peer, planned, async () => {
    await library.work(STORM.concurrency, () => undefined, fail)
    while (state.attempts < planned) await sleep(POLL_MS)
    return state.attempts
  })
}

export function reminders(days: number): JobWorkload {
  return (peer, library, count) => metered(peer, count, () => addAll(library, count, n => reminderOf(n, days)))
}

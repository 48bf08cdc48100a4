// Decides before a batch is stored which of its messages each queue accepts, so that one script stores and enqueues.

import { isThenable } from '../common/events.js'
import type { Route } from './queue-backend.js'

export type BodyFilter = (body: Buffer, queue: string) => unknown

/** These limits bound the work of one script. The distribution's rounds serve the remaining queues. */
const ROUTES_MAX = 32
const COPIES_MAX = 4000
const COPIED_BYTES_MAX = 4 * 1024 * 1024

/** How many queues one store of these bodies may serve. */
export function routesMax(bodies: readonly Buffer[]): number {
  const bytes = bodies.reduce((sum, body) => sum + body.length, 0)
  return Math.floor(Math.min(ROUTES_MAX, COPIES_MAX / bodies.length, COPIED_BYTES_MAX / bytes))
}

/** Leaves out a queue whose filter throws or returns a promise. A round calls the filter again and reports errors. */
export function routesOf(queues: readonly string[], bodies: readonly Buffer[], filter?: BodyFilter): Route[] {
  if (filter === undefined) return queues.map(queue => ({ queue }))
  return queues.flatMap(queue => {
    const verdicts: boolean[] = []
    try {
      for (const body of bodies) {
        const answer = filter(Buffer.from(body), queue)
        if (isThenable(answer)) return (answer.then(undefined, () => undefined), [])
        verdicts.push(Boolean(answer))
      }
    } catch {
      return []
    }
    return [{ queue, verdicts }]
  })
}

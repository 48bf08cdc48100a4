// The order in which an indexed group delivers: by priority, and within one, a weighted round robin of the tenants.
// Nothing here changes the group. Scheduler.serve() carries out the turns that the reply has room for.

import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Allowance, TenantShare } from './allowance.js'
import { Queue } from './hold.js'
import { PLAIN_SUB_QUEUE, subQueueOf, tenantOf } from './route.js'
import type { Route } from './route.js'
import { Section } from './scheduler.js'
import type { Scheduler } from './scheduler.js'
import type { SubQueueCursor } from './sub-queues.js'
import type { Weights } from './weights.js'

/** Ready sub-queues that give nothing: they lack room, or the timer has yet to catch up with a trim or lower limits. */
const FRUITLESS_MAX = 1000

export interface Turn {
  readonly id: StreamId
  /** A value of Section. */
  readonly section: number
  readonly subQueue: string
}

interface OpenQueue {
  readonly name: string
  readonly share: TenantShare
  readonly weight: number
  /** Its unread members below this are passed over. */
  readonly floor: StreamId
  members: SubQueueCursor
}

export class Turns {
  readonly taken: Turn[] = []
  /** Whether it passed over an entry for want of room. */
  lacksRoom = false
  readonly #floor: StreamId
  readonly #gapAfterId: StreamId | undefined
  #retriesLeft: number

  /** @param firstDeliveriesMax beyond them it takes only retries */
  constructor(
    private readonly scheduler: Scheduler,
    readonly allowance: Allowance,
    private readonly max: number,
    private firstDeliveriesMax: number,
  ) {
    this.#floor = scheduler.backlog.floor
    this.#gapAfterId = scheduler.backlog.gap?.afterId
    this.#retriesLeft = scheduler.length(Queue.Due)
    this.#takeAll()
  }

  get #isOver(): boolean {
    return this.taken.length >= this.max || (this.lacksRoom && this.#retriesLeft === 0) || this.allowance.tokens < 1
  }

  #takeAll(): void {
    const { tenants, weights, subQueues } = this.scheduler
    let rotated: OpenQueue[] = []
    let fruitless = 0
    for (const name of tenants.ready()) {
      if (rotated.length > 0 && rotated[0].name[0] !== name[0]) rotated = this.#takeRounds(rotated)
      if (this.#isOver || fruitless > FRUITLESS_MAX) break
      const key = tenantOf(name)
      const share = this.allowance.shareOf(key)
      const floor = this.scheduler.floorOf(key, this.#floor)
      const queue = { name, share, weight: weights.of(key), floor, members: subQueues.open(name) }
      const before = this.taken.length
      if (this.#takeTurn(queue, Math.max(queue.weight - share.tenant.level(name[0]).served, 1))) rotated.push(queue)
      if (this.taken.length === before) fruitless++
    }
    this.#takeRounds(rotated)
  }

  /** Returns an empty list. */
  #takeRounds(queues: OpenQueue[]): OpenQueue[] {
    while (queues.length > 0) queues = queues.filter(queue => this.#takeTurn(queue, queue.weight))
    return queues
  }

  #waitsForGap({ name }: OpenQueue, id: StreamId): boolean {
    return this.#gapAfterId !== undefined && name === PLAIN_SUB_QUEUE && compareIds(id, this.#gapAfterId) > 0
  }

  /** False when the sub-queue has no further turn in this read. */
  #takeTurn(queue: OpenQueue, entries: number): boolean {
    for (let left = entries; left > 0; left--) {
      if (this.#isOver) return false
      if (isBelowFloor(queue)) queue.members = this.scheduler.subQueues.open(queue.name, Section.Unread, queue.floor)
      const { id, section } = queue.members
      if (id === undefined || queue.share.tokens < 1 || queue.share.room < 1) return false
      if (section === Section.Unread && this.#waitsForGap(queue, id)) return false
      if (section === Section.Retry) this.#retriesLeft--
      else if (--this.firstDeliveriesMax < 0) {
        this.lacksRoom = true
        return false
      }
      this.allowance.take(queue.share, true)
      this.taken.push({ id, section, subQueue: queue.name })
      queue.members.next()
    }
    return queue.members.id !== undefined
  }
}

function isBelowFloor({ members: { id, section }, floor }: OpenQueue): boolean {
  return id !== undefined && section === Section.Unread && compareIds(id, floor) < 0
}

/** The same order for entries that are delivered all at once, and so need no index. */
export function inTurns<T extends { readonly route: Route }>(entries: readonly T[], weights: Weights): T[] {
  const queues = new Map<string, { readonly weight: number; taken: number }>()
  const placed = entries.map(entry => {
    const name = subQueueOf(entry.route)
    let queue = queues.get(name)
    if (queue === undefined) queues.set(name, (queue = { weight: weights.of(tenantOf(name)), taken: 0 }))
    return { entry, name, level: name.charCodeAt(0), round: Math.floor(queue.taken++ / queue.weight) }
  })
  const arrivals = new Map(Array.from(queues.keys(), (name, i) => [name, i]))
  placed.sort((a, b) => a.level - b.level || a.round - b.round || arrivals.get(a.name)! - arrivals.get(b.name)!)
  return placed.map(({ entry }) => entry)
}

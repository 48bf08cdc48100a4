// Counts the unfinished entries of one tenant, in steps. It takes the scheduler's count of the unread ones where that
// is exact, and otherwise looks at each. It changes nothing.

import { compareIds, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../accessors.js'
import type { GroupDelivery } from '../delivery/group-delivery.js'
import type { Pending } from '../../stream/pel/pending.js'
import type { StreamGroup } from '../../stream/stream-value.js'
import { Queue } from './hold.js'
import { subQueueOf, tenantOf } from './route.js'
import type { RoutedEntry } from './route.js'
import { Section } from './scheduler.js'

/** The entries that one step looks at. One that has to be read counts once more for each BYTES_PER_ENTRY. */
const STEP_ENTRIES = 1024
const BYTES_PER_ENTRY = 256

/** No iterator of a tree is open at a `yield`, so the group may change there. */
type Steps = Generator<undefined, undefined, undefined>

export class TenantSurvey {
  inFlight = 0
  /** Entries that wait to be delivered again. */
  returning = 0
  /** Entries that wait for their first delivery. */
  undelivered = 0
  /** The first that is unfinished, and the first that is undelivered. */
  oldestId: StreamId | undefined
  firstUndeliveredId: StreamId | undefined
  /** The IDs of the first `listedMax` entries that `returning` counts. */
  readonly returningIds: StreamId[] = []
  readonly delivery: GroupDelivery
  /** The FAIRBY field when the survey began. */
  readonly field: string | undefined
  readonly #steps: Steps
  #held = 0
  #work = 0

  /**
   * @param key of a tenant
   * @param upToId later entries do not count as undelivered
   */
  constructor(
    private readonly group: StreamGroup,
    readonly key: string,
    private readonly listedMax = 0,
    private readonly upToId: StreamId = ID_MAX,
  ) {
    this.delivery = deliveryOf(group)!
    this.field = this.delivery.policy.fairBy
    this.#steps = this.#count()
  }

  /** False once it is complete. Reads must block. */
  step(): boolean {
    this.#work = 0
    return this.#steps.next().done !== true
  }

  *#count(): Steps {
    const { group, key, delivery } = this
    const { backlog, plainRun, purges, tenants } = delivery.scheduler
    yield* this.#scan(
      ID_MIN,
      from => group.pendingRange(from, ID_MAX),
      row => this.#countPending(row),
    )
    const purgedId = purges.lastOf(key)
    const unpurged = purgedId === undefined ? ID_MIN : nextId(purgedId)
    let start = unpurged
    if ((delivery.reindexFrom ?? backlog.unroutedFrom ?? purgedId) === undefined && backlog.staleCount === 0) {
      const indexed = Math.max(tenants.get(key).waiting - this.#held, 0)
      this.undelivered += indexed
      start = nextId(plainRun.lastId)
      if (indexed > 0) yield* this.#findFirstIndexed()
    }
    if (start !== undefined) {
      yield* this.#scan(
        start,
        from => this.#unreadFrom(from),
        entry => this.#countUnread(entry),
      )
    }
    if (unpurged !== undefined && compareIds(this.upToId, group.stream.lastId) < 0) yield* this.#leaveOutLater(unpurged)
  }

  /** The entries after `upToId` are few, whereas the scheduler's count spares a look at all the others. */
  *#leaveOutLater(unpurged: StreamId): Steps {
    const [after, { lastId }] = [nextId(this.upToId)!, this.group.stream]
    const leaveOut = (entry: RoutedEntry): boolean => {
      if (compareIds(entry.id, lastId) > 0) return false
      if (this.#isOwnUnread(entry)) this.undelivered = Math.max(this.undelivered - 1, 0)
      return true
    }
    yield* this.#scan(compareIds(after, unpurged) > 0 ? after : unpurged, from => this.#unreadFrom(from), leaveOut)
  }

  *#findFirstIndexed(): Steps {
    const { scheduler, policy } = this.delivery
    if (policy.orderBy === undefined) {
      for (const { level } of scheduler.tenants.get(this.key).levels) {
        const { id } = scheduler.subQueues.open(level + this.key, Section.Unread)
        if (id !== undefined) this.#noteUndelivered(id)
      }
      return
    }
    // An entry that waits for its lane is in no sub-queue.
    const look = ({ id, route }: RoutedEntry): boolean => {
      if (tenantOf(subQueueOf(route)) !== this.key) return true
      this.#noteUndelivered(id)
      return false
    }
    yield* this.#scan(ID_MIN, from => scheduler.backlog.routesFrom(from), look)
  }

  /** Until `visit` returns false. */
  *#scan<T extends { readonly id: StreamId }>(
    start: StreamId,
    itemsFrom: (from: StreamId) => Iterable<T>,
    visit: (item: T) => boolean | void,
  ): Steps {
    for (let from: StreamId | undefined = start; from !== undefined;) {
      const items = itemsFrom(from)
      from = undefined
      for (const item of items) {
        if (this.#work++ >= STEP_ENTRIES) {
          from = item.id
          break
        }
        if (visit(item) === false) return
      }
      if (from !== undefined) yield
    }
  }

  /** Enough for one step. The route is empty unless the index has it. */
  *#unreadFrom(from: StreamId): Generator<RoutedEntry, undefined> {
    const { backlog } = this.delivery.scheduler
    yield* backlog.withGapFrom(compareIds(from, backlog.floor) > 0 ? from : backlog.floor)
    const start = compareIds(from, backlog.reach) > 0 ? from : nextId(backlog.reach)
    for (const run of start === undefined ? [] : this.group.stream.range(start, ID_MAX, STEP_ENTRIES + 1)) {
      for (const { firstId } of run.singly()) yield { id: firstId, route: '' }
    }
  }

  #countPending({ id, owner }: Pending): void {
    const { scheduler } = this.delivery
    const hold = owner === undefined ? scheduler.holdOf(id) : undefined
    if (hold?.queue === Queue.Dead || !this.#isOwn(id, scheduler.survivingRouteOf(id), hold !== undefined)) return
    if (hold === undefined) this.inFlight++
    else {
      this.#held++
      if (!scheduler.isSetAside(id)) {
        if (this.returning++ < this.listedMax) this.returningIds.push(id)
      } else if (scheduler.purges.covers(this.key, id) || compareIds(id, this.upToId) > 0) return
      else {
        this.undelivered++
        this.#noteUndelivered(id)
      }
    }
    this.oldestId = earlier(this.oldestId, id)
  }

  #countUnread(entry: RoutedEntry): void {
    if (!this.#isOwnUnread(entry)) return
    this.undelivered++
    this.#noteUndelivered(entry.id)
  }

  #isOwnUnread({ id, route }: RoutedEntry): boolean {
    // After XGROUP SETID, an entry that is not indexed yet may be pending.
    return this.#isOwn(id, route, true) && (route !== '' || this.group.pending(id) === undefined)
  }

  /** @param waits FILTER applies to it */
  #isOwn(id: StreamId, route: string, waits: boolean): boolean {
    const known = subQueueOf(route)
    if (known !== '') return tenantOf(known) === this.key
    const [entry, { router, scheduler }] = [this.group.entry(id), this.delivery]
    if (entry === undefined) return false
    this.#work += (entry.to - entry.from) / BYTES_PER_ENTRY
    const isUndelivered = waits && (scheduler.holdOf(id) === undefined || scheduler.isSetAside(id))
    if (isUndelivered && scheduler.purges.coversByFormerField(id, entry.bytes, entry.from, entry.to)) return false
    return tenantOf(subQueueOf(router.route(entry, true))) === this.key && (!waits || router.accepts(entry))
  }

  #noteUndelivered(id: StreamId): void {
    if (compareIds(id, this.upToId) > 0) return
    this.firstUndeliveredId = earlier(this.firstUndeliveredId, id)
    this.oldestId = earlier(this.oldestId, id)
  }
}

function earlier(known: StreamId | undefined, id: StreamId): StreamId {
  return known !== undefined && compareIds(known, id) < 0 ? known : id
}

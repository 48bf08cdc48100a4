// One consumer group under the rules of fair delivery. It does not predict a read: it checks that each delivery was
// allowed, and that nothing which had to come first was passed over. It shares no code with the server.

import assert from 'node:assert/strict'
import { stepPending, waitAfter } from './clock-rule.js'
import type { ClockStep } from './clock-rule.js'
import { Buckets, Shares } from './fair-limits.js'
import type { Certainty, Queue, Rate } from './fair-limits.js'

export interface Job {
  /** Its ID is `rank-0`. */
  readonly rank: number
  readonly fields: Readonly<Record<string, string>>
}

export interface Options {
  ACKWAIT?: number
  MAXDELIVER?: number
  BACKOFF?: readonly [number, number]
  MAXPENDING?: number
  ORDERBY?: string
  FAIRBY?: string
  PRIORITYBY?: string
  MAXPENDINGPER?: number
  RATE?: Rate
  RATEPER?: Rate
  FILTER?: readonly [field: string, count: number, ...values: string[]]
}

/** Of XTENANT SET. */
export interface OwnLimits {
  pausedUntilMs?: number
  pausedForMs?: number
  rate?: Buckets
  maxPending?: number
}

export interface Item {
  readonly job: Job
  /** `held` is pending before its first delivery. `maybe` is unread or done: the rules allow both. */
  state: 'unread' | 'maybe' | 'held' | 'flight' | 'retry'
  owner: string
  deliveries: number
  /** When it was delivered, or when its retry is due. */
  atMs: number
  steppedMs?: number
  /** How long before that a retry began to wait. */
  waitMs?: number
  isRedriven?: boolean
  /** It was in flight at a rewind, and starts over when this delivery ends. */
  isRewound?: boolean
  /** It was deleted in flight, and then options changed: its fields may be unknown. */
  isAnonymous?: boolean
}

/** Only XDEL takes the copy of a redriven entry too. */
export type Removal = 'XDEL' | 'XTRIM' | 'retention'

export type PendingRow = [id: string, owner: string, idleMs: number, deliveries: number]

const NO_TENANT = '(none)'
const byRank = (a: Item, b: Item): number => a.job.rank - b.job.rank

export class FairGroup {
  options: Options = {}
  readonly weights = new Map<string, number>()
  readonly limits = new Map<string, OwnLimits>()
  pausedUntilMs = 0
  pausedForMs = 0
  /** The disk is full, and the index has only a window of the backlog. */
  seesWindow = false
  readonly pending = new Map<Job, Item>()
  readonly unread = new Map<Job, Item>()
  letters: Job[] = []
  /** Unread entries that have just started over. The server may keep them pending instead. */
  readonly restarted = new Set<Job>()
  /** The entries that were pending at a rewind. A late acknowledgement must not keep them from their replay. */
  readonly rewound = new Set<Job>()
  #rate = new Buckets(undefined, 0)
  #ratePer = new Buckets(undefined, 0)
  readonly #shares = new Shares()

  constructor(
    readonly name: string,
    readonly jobs: ReadonlySet<Job>,
    readonly host: { nowMs(): number; note(event: string): void },
  ) {}

  get isIndexed(): boolean {
    const { FAIRBY, PRIORITYBY, FILTER } = this.options
    return (FAIRBY ?? PRIORITYBY ?? FILTER) !== undefined
  }

  get inFlight(): Item[] {
    return [...this.pending.values()].filter(({ state }) => state === 'flight')
  }

  configure(changes: Options): void {
    const before = this.options
    this.options = { ...before, ...changes }
    const hasOtherTenants = before.FAIRBY !== this.options.FAIRBY
    if (this.options.FAIRBY === undefined) {
      this.options.MAXPENDINGPER = this.options.RATEPER = undefined
      this.weights.clear()
      this.limits.clear()
    }
    for (const own of hasOtherTenants ? this.limits.values() : [])
      own.rate &&= new Buckets(own.rate.rate, this.host.nowMs())
    if ('RATE' in changes) this.#rate = new Buckets(changes.RATE, this.host.nowMs())
    if (hasOtherTenants || 'RATEPER' in changes) this.#ratePer = new Buckets(this.options.RATEPER, this.host.nowMs())
    // Only a change of what they stand for loses the lane or the tenant of a deleted entry.
    const isLost = hasOtherTenants || before.ORDERBY !== this.options.ORDERBY || !this.#limitedTenants(before)
    for (const item of isLost ? this.inFlight : []) item.isAnonymous = !this.#exists(item)
    for (const { job, state } of this.pending.values()) {
      if (state !== 'flight' && !this.#accepts(job)) this.pending.delete(job)
    }
    for (const item of this.unread.values()) if (!this.#accepts(item.job)) item.state = 'maybe'
    this.#shares.reset()
  }

  limit(tenant: string, changes: OwnLimits): void {
    this.limits.set(tenant, { ...this.limits.get(tenant), ...changes })
    if ('rate' in changes) this.#ratePer.forget(tenant, this.host.nowMs())
    if (!this.#limitedTenants(this.options)) for (const item of this.inFlight) item.isAnonymous = !this.#exists(item)
    this.#shares.reset()
  }

  /** The tenant's unfinished entries. */
  itemsOf(tenant: string, certainty: Certainty): Item[] {
    const unread = [...this.unread.values()].filter(({ job }) => this.#accepts(job))
    return [...this.pending.values(), ...unread]
      .filter(({ job }) => this.#queueOf(job).tenant === tenant)
      .filter(item => certainty === 'possibly' || (item.state !== 'maybe' && this.#exists(item)))
  }

  /** Checks the reply to XTENANT PURGE. */
  purge(tenant: string, count: number): void {
    const isPurged = ({ state, isRedriven, job }: Item): boolean =>
      state === 'held' ? isRedriven !== true : (state === 'unread' || state === 'maybe') && !this.pending.has(job)
    const [least, most] = (['surely', 'possibly'] as const).map(how => this.itemsOf(tenant, how).filter(isPurged))
    assert.ok(count >= least.length && count <= most.length, `${count} purged, not ${least.length} to ${most.length}`)
    for (const { job, state } of most) (state === 'held' ? this.pending : this.unread).delete(job)
    if (count > 0) this.host.note('purged')
    this.#shares.reset()
  }

  /** Undefined for an entry that FILTER excludes. */
  tenantOf(job: Job): string | undefined {
    return this.#accepts(job) ? this.#queueOf(job).tenant : undefined
  }

  #bucketsOf(tenant: string): Buckets {
    return this.limits.get(tenant)?.rate ?? this.#ratePer
  }

  #limitedTenants({ MAXPENDINGPER, RATEPER }: Options): boolean {
    return (MAXPENDINGPER ?? RATEPER) !== undefined
  }

  add(job: Job): void {
    const state = this.#accepts(job) && !this.pending.has(job) ? 'unread' : 'maybe'
    this.unread.set(job, { job, state, owner: '', deliveries: 0, atMs: 0 })
  }

  setId(rank: number): void {
    this.unread.clear()
    for (const [job, item] of this.pending) {
      if (job.rank <= rank || !this.#mayRepeat(job)) continue
      this.rewound.add(job)
      if (item.state === 'flight') item.isRewound = true
      else this.pending.delete(job)
      this.host.note(item.state === 'flight' ? 'rewound in flight' : 'rewound while it waited')
    }
    for (const job of this.jobs) if (job.rank > rank) this.add(job)
    this.#shares.reset()
  }

  acknowledge(item: Item): void {
    this.pending.delete(item.job)
    const isLate = item.state === 'held' && item.isRedriven !== true && this.rewound.has(item.job)
    if (item.isRewound === true || isLate) this.#startOver(item.job)
  }

  #startOver(job: Job): boolean {
    if (!this.#mayRepeat(job)) return false
    this.pending.delete(job)
    this.add(job)
    this.restarted.add(job)
    this.#shares.reset()
    this.host.note('started over')
    return true
  }

  #mayRepeat(job: Job): boolean {
    return this.jobs.has(job) && this.#accepts(job)
  }

  /** Learns which of `restarted` are pending. */
  placeRestarted(rows: readonly PendingRow[]): void {
    for (const job of this.restarted) {
      const item = this.unread.get(job)
      if (item === undefined || !rows.some(([id]) => parseInt(id) === job.rank)) continue
      this.unread.delete(job)
      this.pending.set(job, { ...item, state: 'held' })
    }
    this.restarted.clear()
  }

  /** The timers have run, so what FILTER excludes is done for good. */
  settle(): void {
    for (const job of this.unread.keys()) {
      if (!this.#accepts(job) && this.unread.delete(job)) this.host.note('filtered')
    }
  }

  lag(certainty: Certainty): number {
    const counts = ({ job, state }: Item) => state === 'unread' || (certainty === 'possibly' && this.#accepts(job))
    return [...this.unread.values()].filter(counts).length
  }

  checkProgress(lag: number, lastDeliveredRank: number): void {
    const [least, most] = [this.lag('surely'), this.lag('possibly')]
    assert.ok(lag >= least && lag <= most, `the lag of ${this.name} is ${lag}, not ${least} to ${most}`)
    for (const { job, state } of this.unread.values()) {
      assert.ok(state === 'maybe' || job.rank > lastDeliveredRank, `the last delivered ID has passed ${job.rank}`)
      if (state === 'maybe' && lag === least && this.#accepts(job)) this.unread.delete(job)
    }
  }

  needs(job: Job, certainty: Certainty): boolean {
    const state = this.unread.get(job)?.state
    return this.pending.has(job) || state === 'unread' || (state === 'maybe' && certainty === 'possibly')
  }

  forget(job: Job, by: Removal): void {
    // Its tenant may have no other entry in the index yet.
    if (this.needs(job, 'possibly')) this.#shares.reset()
    this.unread.delete(job)
    const item = this.pending.get(job)
    if (item === undefined || (item.isRedriven === true && by !== 'XDEL')) return
    if (item.isRedriven === true) this.host.note('redriven and deleted')
    item.isRedriven = false
    if (item.state !== 'flight' || (by === 'retention' && this.#laneOf(job) === undefined)) this.pending.delete(job)
  }

  fail(item: Item, isFatal: boolean, delayMs = this.options.BACKOFF?.[0] ?? 0, lateMs = 0): void {
    if (item.isRewound === true && this.#startOver(item.job)) return
    item.isRewound = false
    if (this.#exists(item) && !isFatal && !this.#isExhausted(item.deliveries)) {
      Object.assign(item, { state: 'retry', owner: '', atMs: this.host.nowMs() + delayMs - lateMs, waitMs: delayMs })
      if (!this.#accepts(item.job)) this.pending.delete(item.job)
      return
    }
    this.pending.delete(item.job)
    if (!this.#exists(item)) return
    this.letters.push(item.job)
    this.host.note('dead-lettered')
  }

  expire(): void {
    const { ACKWAIT = Infinity } = this.options
    if (this.host.uptimeMs() < ACKWAIT) return
    for (const item of this.inFlight) {
      const lateMs = this.host.nowMs() - item.atMs - (item.steppedMs ?? 0) - ACKWAIT
      if (lateMs >= 0) this.fail(item, false, undefined, lateMs)
    }
  }

  /** A letter stays while its entry is pending or unread. Returns how many went. */
  redrive(rows: readonly PendingRow[]): number {
    const before = this.letters.length
    this.letters = this.letters.filter(job => {
      if (!this.#accepts(job)) return true
      if (this.unread.get(job)?.state === 'unread') return true
      if (this.pending.has(job) || (this.unread.has(job) && !rows.some(([id]) => parseInt(id) === job.rank)))
        return true
      this.pending.set(job, { job, state: 'held', owner: '', deliveries: 0, atMs: 0, isRedriven: true })
      if (this.unread.has(job)) this.add(job)
      this.host.note('redriven')
      return false
    })
    // Each letter may take the head of a lane from another tenant for a moment.
    if (this.options.ORDERBY !== undefined) this.#shares.reset()
    return before - this.letters.length
  }

  clockStepped(step: ClockStep): void {
    const isBack = step.toMs < step.fromMs
    for (const item of this.pending.values()) stepPending(step, item)
    ;[this.pausedUntilMs, this.pausedForMs] = waitAfter(step, this.pausedUntilMs, this.pausedForMs)
    for (const own of this.limits.values()) {
      const isPaused = (own.pausedUntilMs ?? 0) > step.fromMs
      ;[own.pausedUntilMs, own.pausedForMs] = isPaused ? waitAfter(step, own.pausedUntilMs!, own.pausedForMs!) : [0, 0]
      if (isBack) own.rate?.restart(step.toMs)
    }
    if (isBack) for (const buckets of [this.#rate, this.#ratePer]) buckets.restart(step.toMs)
    this.#shares.reset()
  }

  rows(): PendingRow[] {
    return [...this.pending.values()].sort(byRank).map(({ job, owner, atMs, deliveries }) => {
      return [`${job.rank}-0`, owner, owner === '' ? -1 : this.host.nowMs() - atMs, deliveries]
    })
  }

  describe(): string {
    const items = [...this.pending.values(), ...this.unread.values()].sort(byRank).map(({ job, state, deliveries }) => {
      const { priority, tenant } = this.#queueOf(job)
      const lane = this.#laneOf(job) ?? ''
      return `${job.rank} ${state}:${deliveries} ${priority}/${tenant.slice(0, 6)}/${lane.slice(0, 6)}`
    })
    return [JSON.stringify(this.options), [...this.weights].join(' '), items.join(', ')].join('\n')
  }

  /** After every change: a tenant that had no work for a moment has no claim to its place. */
  watchShares(): void {
    const queuesOf = (items: Item[]): Queue[] => items.map(({ job }) => this.#queueOf(job))
    this.#shares.watch(queuesOf(this.#due('surely')), queuesOf(this.#ready('surely')))
  }

  /** Checks a read that returned `ranks` and left `rows` pending. */
  read(owner: string, count: number, ranks: readonly number[], rows: readonly PendingRow[]): void {
    const listed = new Set(rows.map(([id]) => parseInt(id)))
    const hasEnded = this.#endExhausted(listed)
    const isStrict = !hasEnded && !this.seesWindow
    for (const rank of ranks) {
      const item = this.#deliverable('possibly').find(({ job }) => job.rank === rank)
      assert.ok(item !== undefined, `${this.name} must not deliver ${rank} now`)
      assert.ok(ranks.length === 1 || !this.#isExhausted(item.deliveries + 1), `the last attempt of ${rank} is alone`)
      if (isStrict) this.#checkTurn(item)
      else this.#shares.reset()
      this.#deliver(item, owner)
    }
    this.#rejected(listed)
    assert.ok(ranks.length <= count, 'COUNT')
    assert.deepEqual(rows, this.rows())
    const left = this.#deliverable('surely')
    if (left.length === 0) return this.#noteLimit()
    const isNearEnd = [...left, ...this.inFlight].some(({ deliveries }) => this.#isExhausted(deliveries + 1))
    const mayBeShort = !isStrict || !this.isIndexed || isNearEnd || this.#room('surely') <= 0
    const isEnough = ranks.length === count || (ranks.length > 0 && mayBeShort) || this.seesWindow
    assert.ok(isEnough, `progress: ${this.name} withholds ${left.map(({ job }) => job.rank).join()}`)
  }

  /** Without an index, a read makes the entries pending that it passes for ORDERBY. */
  #rejected(listed: ReadonlySet<number>): void {
    for (const [job, item] of this.options.ORDERBY === undefined || this.isIndexed ? [] : this.unread) {
      if (!listed.has(job.rank) || this.pending.has(job)) continue
      this.unread.delete(job)
      this.pending.set(job, { ...item, state: 'held' })
    }
  }

  /** A read may end the retries that are beyond a lowered MAXDELIVER. Returns whether it did. */
  #endExhausted(listed: ReadonlySet<number>): boolean {
    const ended = [...this.pending.values()].filter(({ job, state, deliveries }) => {
      return state === 'retry' && this.#isExhausted(deliveries) && !listed.has(job.rank)
    })
    for (const item of ended) this.fail(item, true)
    if (ended.length > 0) this.#shares.reset()
    return ended.length > 0
  }

  #checkTurn(item: Item): void {
    const { rank } = item.job
    const queue = this.#queueOf(item.job)
    for (const other of this.#deliverable('surely')) {
      const { priority, tenant } = this.#queueOf(other.job)
      assert.ok(priority <= queue.priority, `priority: ${this.name} delivers ${rank} before ${other.job.rank}`)
      if (priority < queue.priority) this.host.note('overtaken by a higher priority')
      if (priority < queue.priority || tenant !== queue.tenant || item.state === 'retry') continue
      const isEarlier = other.job.rank < rank && (other.state === 'held') === (item.state === 'held')
      assert.ok(other.state !== 'retry' && !isEarlier, `order: ${this.name} delivers ${rank} before ${other.job.rank}`)
    }
    // At MAXPENDING, retries pass the entries that have no room.
    if (this.#room('surely') <= 0) this.#shares.reset()
    else if (this.#shares.serve(queue, tenant => this.weights.get(tenant) ?? 1)) this.host.note('contested turn')
  }

  #deliver(item: Item, owner: string): void {
    const [{ job }, nowMs] = [item, this.host.nowMs()]
    assert.ok(!this.#isExhausted(item.deliveries), `${job.rank} is beyond MAXDELIVER`)
    if (item.state === 'retry') this.host.note('redelivered')
    if (!this.pending.has(job)) this.unread.delete(job)
    this.pending.set(
      job,
      Object.assign(item, { state: 'flight', owner, atMs: nowMs, steppedMs: 0, deliveries: item.deliveries + 1 }),
    )
    this.#rate.take('', nowMs)
    const { tenant } = this.#queueOf(job)
    this.#bucketsOf(tenant).take(tenant, nowMs)
    this.watchShares()
  }

  #noteLimit(): void {
    const nowMs = this.host.nowMs()
    const heads = this.#heads('surely').filter(({ state }) => state === 'unread')
    if (heads.length === 0) return
    const { tenant } = this.#queueOf(heads[0].job)
    if (this.pausedUntilMs > nowMs) this.host.note('at PAUSE')
    else if (!this.#rate.hasToken('', nowMs, 'possibly')) this.host.note('at RATE')
    else if (this.#room('possibly') <= 0) this.host.note('at MAXPENDING')
    else if (!this.#bucketsOf(tenant).hasToken(tenant, nowMs, 'possibly')) this.host.note('at RATEPER')
    else if (this.#fullTenants('possibly').has(tenant)) this.host.note('at MAXPENDINGPER')
  }

  #deliverable(certainty: Certainty): Item[] {
    const nowMs = this.host.nowMs()
    if (this.pausedUntilMs > nowMs || !this.#rate.hasToken('', nowMs, certainty)) return []
    const hasRoom = this.#room(certainty) > 0
    return this.#ready(certainty).filter(({ state }) => hasRoom || state === 'retry')
  }

  /** The entries that need only their turn and the limits of the whole group. */
  #ready(certainty: Certainty): Item[] {
    const nowMs = this.host.nowMs()
    const full = this.#fullTenants(certainty)
    return this.#due(certainty).filter(({ job }) => {
      const { tenant } = this.#queueOf(job)
      const isPaused = (this.limits.get(tenant)?.pausedUntilMs ?? 0) > nowMs
      return !isPaused && !full.has(tenant) && this.#bucketsOf(tenant).hasToken(tenant, nowMs, certainty)
    })
  }

  /** The waiting entries that neither ORDERBY nor a backoff holds back. */
  #due(certainty: Certainty): Item[] {
    return this.#heads(certainty).filter(({ state, atMs }) => state !== 'retry' || atMs <= this.host.nowMs())
  }

  /** The waiting entries that ORDERBY does not hold back. */
  #heads(certainty: Certainty): Item[] {
    const isSure = certainty === 'surely'
    const busy = new Set(this.#occupants(certainty).map(({ job }) => this.#laneOf(job)))
    const unread = [...this.unread.values()].filter(({ job }) => !this.pending.has(job) && this.#accepts(job))
    const held = [...this.pending.values()].filter(({ state }) => state !== 'flight')
    return [...unread, ...held].sort(byRank).filter(({ job, state }) => {
      const lane = this.#laneOf(job)
      const isHead = lane === undefined || !busy.has(lane)
      if (isSure || state !== 'maybe') busy.add(lane)
      return isHead && !(isSure && state === 'maybe')
    })
  }

  #occupants(certainty: Certainty): Item[] {
    return this.inFlight.filter(({ isAnonymous }) => certainty === 'surely' || isAnonymous !== true)
  }

  #fullTenants(certainty: Certainty): Set<string> {
    const { MAXPENDINGPER = Infinity } = this.options
    const tenants = this.#occupants(certainty).map(({ job }) => this.#queueOf(job).tenant)
    const maxOf = (tenant: string): number => this.limits.get(tenant)?.maxPending ?? MAXPENDINGPER
    return new Set(tenants.filter(tenant => tenants.filter(other => other === tenant).length >= maxOf(tenant)))
  }

  /** For first deliveries. A retry counts unless it waits for its ORDERBY value. */
  #room(certainty: Certainty): number {
    const { MAXPENDING } = this.options
    if (MAXPENDING === undefined) return Infinity
    const heads = this.#heads(certainty === 'surely' ? 'possibly' : 'surely')
    return MAXPENDING - this.inFlight.length - heads.filter(({ state }) => state === 'retry').length
  }

  #exists({ job, isRedriven }: Item): boolean {
    return isRedriven === true || this.jobs.has(job)
  }

  #isExhausted(deliveries: number): boolean {
    return deliveries >= (this.options.MAXDELIVER ?? Infinity)
  }

  #accepts({ fields }: Job): boolean {
    const { FILTER } = this.options
    return FILTER === undefined || FILTER.slice(2).includes(fields[FILTER[0]])
  }

  #laneOf({ fields }: Job): string | undefined {
    return fields[this.options.ORDERBY ?? '']
  }

  #queueOf({ fields }: Job): Queue {
    const priority = Number(fields[this.options.PRIORITYBY ?? ''])
    return {
      priority: Number.isInteger(priority) && priority >= 0 && priority <= 255 ? priority : 0,
      tenant: fields[this.options.FAIRBY ?? ''] ?? NO_TENANT,
    }
  }
}

// The rules of docs/guides/delivery.md for one consumer group, on plain arrays. It shares no code with the server.

export interface Entry {
  readonly id: string
  /** Its position among all entries ever added. */
  readonly rank: number
  readonly words: readonly string[]
}

export interface Pending {
  readonly entry: Entry
  state: 'flight' | 'retry' | 'new'
  owner: string
  deliveries: number
  /** When it was delivered, or when its retry is due. */
  atMs: number
  steppedMs?: number
  /** How long before that a retry began to wait. */
  waitMs?: number
  value: string | undefined
  readonly redriven: boolean
}

export class GroupModel {
  ackWait = Infinity
  maxDeliver = Infinity
  maxPending = Infinity
  backoff = 0
  /** 0 without ORDERBY. */
  lookAhead = 0
  orderBy = 'k'
  readUpTo = 0
  isDiskFull = false
  /** By ID. */
  pending: Pending[] = []
  readonly letters: { entry: Entry; header: string[] }[] = []
  readonly counters = { 'timed-out': 0, nacked: 0, redelivered: 0, 'dead-lettered': 0, deleted: 0, redriven: 0 }

  constructor(
    readonly name: string,
    readonly entries: () => readonly Entry[],
    readonly note: (event: string) => void,
  ) {}

  get unread(): Entry[] {
    return this.entries().filter(({ rank }) => rank > this.readUpTo)
  }

  get blocked(): Pending[] {
    return this.pending.filter(one => one.state !== 'flight' && !this.#hasTurn(one))
  }

  needs(entry: Entry): boolean {
    return entry.rank > this.readUpTo || this.pending.some(one => one.entry === entry)
  }

  exists({ entry, redriven }: Pending): boolean {
    return redriven || this.entries().includes(entry)
  }

  setOrder(lookAhead: number, orderBy = this.orderBy): void {
    const changes = lookAhead > 0 !== this.lookAhead > 0 || orderBy !== this.orderBy
    Object.assign(this, { lookAhead, orderBy })
    if (changes) for (const one of this.pending) one.value = this.exists(one) ? this.#valueOf(one.entry) : undefined
  }

  remove(one: Pending): void {
    this.pending = this.pending.filter(other => other !== one)
  }

  /** Retention has removed the entry. */
  drop(entry: Entry): void {
    const stays = (one: Pending): boolean => one.redriven || (one.state === 'flight' && one.value !== undefined)
    this.pending = this.pending.filter(one => one.entry !== entry || stays(one))
  }

  /** A command has deleted the entry. */
  release(entry: Entry): void {
    const one = this.pending.find(other => other.entry === entry)
    if (one === undefined || one.state === 'flight' || one.redriven) return
    this.remove(one)
    this.count('deleted')
    this.note('deleted while held')
  }

  count(counter: keyof GroupModel['counters']): void {
    this.counters[counter]++
    this.note(counter)
  }

  fail(one: Pending, reason: string, nowMs: number, waitMs: number): void {
    if (this.exists(one) && reason !== 'fatal' && one.deliveries < this.maxDeliver) {
      Object.assign(one, { state: 'retry', owner: '', atMs: nowMs + waitMs, waitMs })
      return
    }
    this.remove(one)
    if (!this.exists(one)) return this.count('deleted')
    const { entry, owner: consumer, deliveries } = one
    const fields = { stream: 'jobs', id: entry.id, group: this.name, consumer, deliveries, reason, job: entry.id }
    this.letters.push({ entry, header: Object.entries(fields).flatMap(([name, text]) => [`dead.${name}`, `${text}`]) })
    this.count('dead-lettered')
  }

  expire(nowMs: number, uptimeMs: number): void {
    if (uptimeMs < this.ackWait) return
    const deadlineOf = ({ atMs, steppedMs = 0 }: Pending): number => atMs + steppedMs + this.ackWait
    const overdue = this.pending.filter(one => one.state === 'flight' && deadlineOf(one) <= nowMs)
    // After the grace period of a restart, deliveries with different deadlines end together.
    for (const one of overdue.sort((a, b) => deadlineOf(a) - deadlineOf(b) || a.atMs - b.atMs)) {
      this.count('timed-out')
      this.fail(one, 'timeout', deadlineOf(one), this.backoff)
    }
  }

  redrive(count: number): number {
    const letters = this.letters.splice(0, count)
    for (const { entry } of letters) this.takeBack(entry)
    return letters.length
  }

  takeBack(entry: Entry): void {
    this.#add(entry, true)
    this.count('redriven')
  }

  read(owner: string, count: number, nowMs: number): Entry[] {
    const waiting = (state: string): Pending[] => this.pending.filter(one => one.state === state && this.#hasTurn(one))
    const retries = waiting('retry').sort((a, b) => a.atMs - b.atMs)
    let room = this.maxPending - retries.length - this.pending.filter(one => one.state === 'flight').length
    let open = true
    const batch: Entry[] = []
    const ended: Pending[] = []
    const fits = (deliveries: number): boolean => (open &&= batch.length === 0 || deliveries + 1 < this.maxDeliver)
    const deliver = (one: Pending): void => {
      if (one.state === 'new') room--
      else this.count('redelivered')
      Object.assign(one, { state: 'flight', owner, atMs: nowMs, steppedMs: 0, deliveries: one.deliveries + 1 })
      open = batch.push(one.entry) < count && one.deliveries < this.maxDeliver
    }
    for (const one of [...retries.filter(({ atMs }) => atMs <= nowMs), ...waiting('new')]) {
      if (!open || (one.state === 'new' && room <= 0)) break
      if (!this.exists(one) || one.deliveries >= this.maxDeliver) ended.push(one)
      else if (fits(one.deliveries)) deliver(one)
    }
    for (const entry of this.unread) {
      const value = this.#valueOf(entry)
      const isBusy = value !== undefined && this.pending.some(one => one.value === value)
      const maySetAside = this.blocked.length < this.lookAhead && !(this.isDiskFull && batch.length > 0)
      if (!open || room <= 0 || !(isBusy ? maySetAside : fits(0))) break
      this.readUpTo = entry.rank
      const one = this.#add(entry, false)
      if (isBusy) this.note('blocked by order')
      else deliver(one)
    }
    for (const one of ended) this.fail(one, 'max-deliveries', 0, 0)
    return batch.length === 0 && ended.length > 0 ? this.read(owner, count, nowMs) : batch
  }

  #add(entry: Entry, redriven: boolean): Pending {
    const value = this.#valueOf(entry)
    const one: Pending = { entry, state: 'new', owner: '', deliveries: 0, atMs: 0, value, redriven }
    this.pending = [...this.pending, one].sort((a, b) => a.entry.rank - b.entry.rank)
    return one
  }

  #valueOf({ words }: Entry): string | undefined {
    const at = words.findIndex((word, i) => i % 2 === 0 && word === this.orderBy)
    return this.lookAhead > 0 && at >= 0 ? words[at + 1] : undefined
  }

  #hasTurn({ value, entry }: Pending): boolean {
    const precedes = (other: Pending): boolean => other.state === 'flight' || other.entry.rank < entry.rank
    return value === undefined || !this.pending.some(other => other.value === value && precedes(other))
  }
}

// Drives a stream with policies and two groups, and predicts every reply. Commands run on whole seconds; schedules,
// retention and timeouts fall due at different points of a second, so that their order is defined.

import assert from 'node:assert/strict'
import type { Seeded } from '../../support/seeded.js'
import { Ages, stepPending, waitAfter } from './clock-rule.js'
import type { ClockStep } from './clock-rule.js'
import { GroupModel } from './group-model.js'
import type { Entry, Pending } from './group-model.js'
import { ModelClient, pickWeighted } from './model-host.js'
import type { Model, ModelHost } from './model-host.js'

const DRAIN_SECONDS_MAX = 60
/** An acknowledgement trims a stream that has up to so many other entries. */
const TRIMMED_AT_ONCE_MAX = 256
const setting = (value: number): string => (value === Infinity ? 'NONE' : String(value))
const replyOf = (entries: readonly Entry[]): unknown[] => entries.map(({ id, words }) => [id, words])

interface Scheduled {
  dueMs: number
  /** How long before that its wait began; undefined for AT. */
  waitMs: number | undefined
  /** The token that XSCHEDULE returned, if the entry has moved since. */
  firstToken?: string | undefined
  readonly sequence: number
  readonly words: string[]
  readonly name?: string
  readonly everyMs?: number | undefined
}

const tokenOf = ({ dueMs, sequence }: Scheduled): string => `${dueMs}-${sequence}`

export class DeliveryModel implements Model {
  readonly #rng: Seeded
  readonly #host: ModelHost
  readonly #client: ModelClient
  readonly #groups: GroupModel[]
  readonly #counters = { 'scheduled-added': 0, trimmed: 0, 'dropped-unfinished': 0 }
  readonly #ages = new Ages()
  #limits = { length: Infinity, ageMs: Infinity, bytes: Infinity, any: false }
  #maxBacklog = Infinity
  #entries: Entry[] = []
  #scheduled: Scheduled[] = []
  #sequence = 0
  #isDiskFull = false
  #last = { ms: 0, sequence: 0, rank: 0 }

  constructor(rng: Seeded, host: ModelHost) {
    this.#rng = rng
    this.#host = host
    this.#client = new ModelClient(rng, host)
    this.#groups = ['g', 'h'].map(name => new GroupModel(name, () => this.#entries, host.note))
  }

  async start(): Promise<void> {
    const rng = this.#rng
    this.#maxBacklog = rng.pick([Infinity, Infinity, 12])
    for (const group of this.#groups) {
      // The instant at which a timeout makes room for a scheduled entry is not defined.
      if (this.#maxBacklog === Infinity) group.ackWait = rng.pick([1000, 3000])
      await this.#client.expect(`XGROUP CREATE jobs ${group.name} 0 MKSTREAM`, 'OK')
      await this.#configure(group)
    }
    await this.#configureStream()
  }

  async step(): Promise<void> {
    const rng = this.#rng
    const group = rng.pick(this.#groups)
    const actions: [weight: number, () => Promise<void>][] = [
      [10, () => this.#add()],
      [3, () => this.#schedule()],
      [2, () => this.#scheduleNamed()],
      [1, () => this.#unschedule()],
      [14, () => this.#read(group)],
      [14, () => this.#finish(group)],
      [5, () => this.#passSecond()],
      [1, () => this.#client.expect(`XREDRIVE jobs ${group.name} COUNT 3`, group.redrive(3))],
      [1, () => this.#configure(group)],
      [1, () => this.#configureStream()],
      [1, () => this.#client.move()],
      [2, () => this.#delete()],
    ]
    await pickWeighted(rng, actions)()
  }

  async clockStepped(step: ClockStep): Promise<void> {
    for (const { pending } of this.#groups) for (const one of pending) stepPending(step, one)
    this.#ages.step(step)
    if (step.toMs < step.fromMs && this.#entries.length > 0)
      this.#ages.advance(step.toMs, this.#limits.ageMs, this.#last)
    for (const one of this.#scheduled) {
      if (one.everyMs === undefined) one.firstToken ??= tokenOf(one)
      if (one.waitMs !== undefined) [one.dueMs, one.waitMs] = waitAfter(step, one.dueMs, one.waitMs)
    }
    const rows = this.#addable.map(one => [tokenOf(one), one.dueMs, one.words])
    await this.#client.expect('XSCHEDULED jobs COUNT 10000', rows)
    // A repeat that has begun again would be due together with timeouts.
    for (const one of this.#scheduled.filter(({ dueMs }) => dueMs % 1000 === 0)) {
      this.#scheduled.splice(this.#scheduled.indexOf(one), 1)
      await this.#client.expect(`XUNSCHEDULE jobs NAME ${one.name}`, 1)
    }
  }

  async verify(): Promise<void> {
    await this.#client.expect('XRANGE jobs - +', replyOf(this.#entries))
    await this.#client.expectFields('XCFGGET jobs', { ...this.#counters, scheduled: this.#scheduled.length })
    const named = this.#scheduled.filter(({ name }) => name !== undefined).sort((a, b) => (a.name! < b.name! ? -1 : 1))
    await this.#client.expect(
      'XSCHEDULED jobs NAMES',
      named.map(one => [tokenOf(one), one.dueMs, one.words, one.name, one.everyMs ?? null, null, null]),
    )
    for (const { name, pending, letters, counters, blocked } of this.#groups) {
      const rows = pending.map(({ entry, owner, atMs, deliveries }) => {
        return [entry.id, owner, owner === '' ? -1 : this.#host.nowMs() - atMs, deliveries]
      })
      await this.#client.expect(`XPENDING jobs ${name} - + 100000`, rows)
      await this.#client.expectFields(`XCFGGET jobs GROUP ${name}`, { ...counters, 'lookahead-used': blocked.length })
      const stored = (await this.#client.call(`XRANGE dead-${name} - +`)) as [string, string[]][]
      assert.deepEqual(
        stored.map(([, words]) => words),
        letters.map(({ header, entry }) => [...header, ...entry.words]),
      )
    }
  }

  /** On a full disk, workers that succeed get every entry, scheduled ones included, and retention frees them all. */
  async drain(): Promise<void> {
    // A step back may have left an entry of AT a year away.
    for (const one of this.#scheduled.filter(({ waitMs }) => waitMs === undefined)) {
      this.#scheduled.splice(this.#scheduled.indexOf(one), 1)
      await this.#client.expect(`XUNSCHEDULE jobs ${tokenOf(one)}`, 1)
    }
    await this.#host.fillDisk()
    this.#isDiskFull = true
    for (const group of this.#groups) group.isDiskFull = true
    assert.equal(await this.#client.call('XADD jobs * k a', true), 'MISCONF')
    this.#limits = { length: 0, ageMs: Infinity, bytes: Infinity, any: false }
    await this.#client.expect('XCFGSET jobs MAXLEN 0 MAXAGE NONE MAXBYTES NONE DROP ACKED', 'OK')
    const left = (): number =>
      this.#groups.reduce((sum, { pending }) => sum + pending.length, this.#entries.length + this.#addable.length)
    for (let seconds = 0; left() > 0; seconds++) {
      assert.ok(seconds < DRAIN_SECONDS_MAX, `${left()} entries do not drain`)
      await this.#passSecond()
      for (const group of this.#groups) await this.#work(group)
    }
    // An acknowledgement inside a transaction leaves its trim to the timer.
    await this.#passSecond()
    await this.verify()
    this.#host.note('drained on a full disk')
  }

  /** Acknowledges what is in flight and reads more, until nothing comes. */
  async #work(group: GroupModel): Promise<void> {
    const inFlight = (): Pending[] => group.pending.filter(({ state }) => state === 'flight')
    do {
      for (const one of inFlight()) {
        group.remove(one)
        await this.#client.expect(`XACK jobs ${group.name} ${one.entry.id}`, 1)
        this.#trimFinished()
      }
      await this.#read(group)
    } while (inFlight().length > 0)
  }

  #configure(group: GroupModel): Promise<void> {
    const rng = this.#rng
    group.maxDeliver = rng.pick([1, 2, 3, 3, Infinity])
    group.maxPending = rng.pick([3, 8, Infinity])
    group.backoff = rng.pick([0, 1000, 2000])
    group.setOrder(rng.pick([0, 0, 3, 100]))
    const { name, ackWait, maxDeliver, maxPending, backoff, lookAhead } = group
    const retries = `ACKWAIT ${setting(ackWait)} MAXDELIVER ${setting(maxDeliver)} BACKOFF ${backoff} ${backoff}`
    const flow = `MAXPENDING ${setting(maxPending)} ORDERBY ${lookAhead > 0 ? `k LOOKAHEAD ${lookAhead}` : 'NONE'}`
    return this.#client.expect(`XCFGSET jobs GROUP ${name} ${retries} ${flow} DEADLETTER dead-${name}`, 'OK')
  }

  #configureStream(): Promise<void> {
    const rng = this.#rng
    const [length, ageMs, bytes] = [rng.pick([0, 6]), 4200, 9000].map(limit => (rng.chance(0.4) ? limit : Infinity))
    this.#limits = { length, ageMs, bytes, any: this.#maxBacklog === Infinity && rng.chance(0.3) }
    const retention = `MAXLEN ${setting(length)} MAXAGE ${setting(ageMs)} MAXBYTES ${setting(bytes)}`
    const rest = `MAXBACKLOG ${setting(this.#maxBacklog)} FSYNC ${rng.pick(['ALWAYS', 'NONE'])}`
    return this.#client.expect(`XCFGSET jobs ${retention} DROP ${this.#limits.any ? 'ANY' : 'ACKED'} ${rest}`, 'OK')
  }

  /** Prefers an entry that some group has pending. */
  async #delete(): Promise<void> {
    const rng = this.#rng
    const pending = this.#entries.filter(entry =>
      this.#groups.some(group => group.pending.some(one => one.entry === entry)),
    )
    const entry = rng.pick(pending)
    if (entry === undefined) return
    const trims = rng.chance(0.3)
    const deleted = this.#entries.filter(other => (trims ? other.rank <= entry.rank : other === entry))
    this.#entries = this.#entries.filter(other => !deleted.includes(other))
    for (const group of this.#groups) for (const one of deleted) group.release(one)
    await this.#client.expect(
      trims ? `XTRIM jobs MAXLEN ${this.#entries.length}` : `XDEL jobs ${entry.id}`,
      deleted.length,
    )
  }

  #words(): string[] {
    const rng = this.#rng
    const body = String(rng.below(1e9)).repeat(rng.pick([1, 1, 400]))
    return [rng.chance(0.9) ? 'k' : 'other', rng.pick(['a', 'a', 'ab', 'c', 'long'.repeat(20)]), 'body', body]
  }

  /** @param due scheduled entries that go first */
  #isFull(due = 0): boolean {
    return this.#groups.some(group => group.unread.length + group.pending.length + due >= this.#maxBacklog)
  }

  #append(words: string[]): string {
    const ms = Math.max(this.#host.nowMs(), this.#last.ms)
    this.#last = { ms, sequence: ms === this.#last.ms ? this.#last.sequence + 1 : 0, rank: this.#last.rank + 1 }
    const id = `${ms}-${this.#last.sequence}`
    this.#entries.push({ id, rank: this.#last.rank, words })
    return id
  }

  #add(): Promise<void> {
    const words = this.#words()
    const isFull = this.#isFull(this.#scheduled.filter(({ dueMs }) => dueMs <= this.#host.nowMs()).length)
    if (isFull) this.#host.note('backlog')
    return this.#client.expect(`XADD jobs * ${words.join(' ')}`, isFull ? 'BACKLOG' : this.#append(words))
  }

  /** Repeats wait while the disk is full. */
  get #addable(): Scheduled[] {
    return this.#scheduled
      .filter(({ everyMs }) => everyMs === undefined || !this.#isDiskFull)
      .sort((a, b) => a.dueMs - b.dueMs || a.sequence - b.sequence)
  }

  #schedule(): Promise<void> {
    const [words, delayMs] = [this.#words(), 300 + 1000 * this.#rng.below(4)]
    const [dueMs, isAt] = [this.#host.nowMs() + delayMs, this.#rng.chance(0.2)]
    const one = { dueMs, waitMs: isAt ? undefined : delayMs, sequence: ++this.#sequence, words }
    this.#scheduled.push(one)
    return this.#client.expect(
      `XSCHEDULE jobs ${isAt ? `AT ${dueMs}` : `IN ${delayMs}`} ${words.join(' ')}`,
      tokenOf(one),
    )
  }

  /** @param everyMs only at the point of a second at which schedules are due */
  #scheduleNamed(everyMs?: number): Promise<void> {
    const [name, words] = [this.#rng.pick(['x', 'y', 'z']), this.#words()]
    const delayMs = everyMs ?? 300 + 1000 * this.#rng.below(4)
    const old = this.#scheduled.find(one => one.name === name)
    if (old !== undefined && everyMs === undefined) this.#host.note('debounced')
    const isKept = everyMs !== undefined && old?.everyMs === everyMs
    const time = isKept ? old : { dueMs: this.#host.nowMs() + delayMs, waitMs: delayMs, sequence: ++this.#sequence }
    const one = { ...time, words, name, everyMs }
    this.#scheduled = [...this.#scheduled.filter(other => other !== old), one]
    const when = `${everyMs === undefined ? 'IN' : 'EVERY'} ${delayMs}`
    return this.#client.expect(`XSCHEDULE jobs NAME ${name} ${when} ${words.join(' ')}`, tokenOf(one))
  }

  async #unschedule(): Promise<void> {
    for (const one of this.#scheduled.splice(this.#rng.below(3), 1)) {
      const which =
        one.name !== undefined && this.#rng.chance(0.5) ? `NAME ${one.name}` : (one.firstToken ?? tokenOf(one))
      for (const reply of [1, 0]) await this.#client.expect(`XUNSCHEDULE jobs ${which}`, reply)
    }
  }

  #addDue(nowMs: number): void {
    for (const one of this.#addable) {
      if (one.dueMs > nowMs || this.#isFull()) return
      this.#append(one.words)
      this.#count('scheduled-added')
      if (one.everyMs === undefined) this.#scheduled.splice(this.#scheduled.indexOf(one), 1)
      else {
        while (one.dueMs <= nowMs) one.dueMs += one.everyMs
        one.waitMs = one.everyMs
        this.#host.note('repeated')
      }
    }
  }

  #read(group: GroupModel): Promise<void> {
    const [consumer, count] = [this.#rng.pick(['ann', 'bob']), this.#rng.between(1, 5)]
    const entries = group.read(consumer, count, this.#host.nowMs())
    const reply = entries.length === 0 ? null : [['jobs', replyOf(entries)]]
    return this.#client.expect(`XREADGROUP GROUP ${group.name} ${consumer} COUNT ${count} STREAMS jobs >`, reply)
  }

  /** Acknowledges, renews or nacks an entry that was delivered, perhaps too late. */
  async #finish(group: GroupModel): Promise<void> {
    const [rng, nowMs] = [this.#rng, this.#host.nowMs()]
    const one = rng.pick(group.pending.filter(({ state }) => state !== 'new'))
    if (one === undefined) return
    const { id } = one.entry
    if (rng.chance(0.5)) {
      group.remove(one)
      await this.#client.expect(`XACK jobs ${group.name} ${id}`, 1)
      return this.#trimFinished()
    }
    if (one.state === 'flight' && group.exists(one) && rng.chance(0.3)) {
      Object.assign(one, { atMs: nowMs, steppedMs: 0 })
      return this.#client.expect(`XCLAIM jobs ${group.name} ${one.owner} 0 ${id} JUSTID`, [id])
    }
    const mode = rng.pick(['FAIL', 'FAIL', 'SILENT', 'FATAL'])
    const delayMs = mode === 'FATAL' ? undefined : rng.pick([undefined, undefined, 0, 1000, 1001])
    if (mode === 'SILENT') one.deliveries = Math.max(one.deliveries - 1, 0)
    group.count('nacked')
    group.fail(one, mode === 'FATAL' ? 'fatal' : 'nack', nowMs, delayMs ?? group.backoff)
    await this.#client.expect(
      `XNACK jobs ${group.name} ${mode} IDS 1 ${id}${delayMs === undefined ? '' : ` DELAY ${delayMs}`}`,
      1,
    )
    if (!group.pending.includes(one)) this.#trimFinished()
  }

  async #passSecond(): Promise<void> {
    const host = this.#host
    await host.pass(300)
    this.#addDue(host.nowMs())
    this.#trim()
    if (!this.#isDiskFull && this.#rng.chance(0.3)) await this.#scheduleNamed(this.#rng.pick([1000, 2000]))
    await host.pass(300)
    this.#trim()
    await host.pass(399)
    this.#trim()
    await host.pass(1)
    for (const group of this.#groups) group.expire(host.nowMs(), host.uptimeMs())
  }

  /** @param entries an entry and all later ones */
  #isWithinLimits(entries: readonly Entry[]): boolean {
    const { length, ageMs, bytes } = this.#limits
    const sizeOf = ({ id, words }: Entry): number =>
      [id, ...words].reduce((sum, word) => sum + `$${word.length}\r\n${word}\r\n`.length, '*2\r\n*4\r\n'.length)
    return (
      entries.length <= length &&
      (entries.length === 1 || entries.reduce((sum, entry) => sum + sizeOf(entry), 0) <= bytes) &&
      this.#ages.ageOf(entries[0].rank, parseInt(entries[0].id), this.#host.nowMs()) <= ageMs
    )
  }

  /** Outside a transaction or script, an acknowledgement removes the entries before the first ID that a group needs. */
  #trimFinished(): void {
    const isFinished = ({ rank }: Entry): boolean =>
      this.#groups.every(({ readUpTo, pending }) => rank <= readUpTo && pending.every(one => one.entry.rank > rank))
    if (!this.#client.wasDirect || this.#entries.length - 1 > TRIMMED_AT_ONCE_MAX) return
    while (this.#entries.length > 0 && isFinished(this.#entries[0]) && !this.#isWithinLimits(this.#entries)) {
      this.#entries = this.#entries.slice(1)
      this.#count('trimmed')
      this.#host.note('trimmed by an acknowledgement')
    }
  }

  #trim(): void {
    const { ageMs, any } = this.#limits
    const nowMs = this.#host.nowMs()
    if (this.#entries.length > 0) this.#ages.advance(nowMs, ageMs, this.#last)
    this.#entries = this.#entries.filter((entry, i, all) => {
      const isWithin = this.#isWithinLimits(all.slice(i))
      const isNeeded = this.#groups.some(group => group.needs(entry))
      if (isWithin || (isNeeded && !any)) return true
      this.#count('trimmed')
      if (isNeeded) this.#count('dropped-unfinished')
      for (const group of this.#groups) group.drop(entry)
      return false
    })
  }

  #count(counter: 'scheduled-added' | 'trimmed' | 'dropped-unfinished'): void {
    this.#counters[counter]++
    this.#host.note(counter)
  }
}

// Drives a stream and two groups through random combinations of the fair-delivery options, which change under a
// backlog. Commands run on whole seconds, as do timeouts; retention runs in between.

import assert from 'node:assert/strict'
import type { Seeded } from '../../support/seeded.js'
import type { ClockStep } from './clock-rule.js'
import { FairGroup } from './fair-group.js'
import type { Item, Job, Options, OwnLimits, PendingRow, Removal } from './fair-group.js'
import { Buckets } from './fair-limits.js'
import { fieldIn, ModelClient, pickWeighted } from './model-host.js'
import type { Model, ModelHost } from './model-host.js'

type Entries = [id: string, words: string[]][]

const LONG = 'long'.repeat(20)
/** An empty value leaves the field out. */
const FIELDS = {
  tenant: ['a', 'a', 'a', 'ab', 'ab', 'c', LONG, ''],
  level: ['0', '', 'x', '256', '-1', '1.5', '7', '7', '255'],
  lane: ['k', 'l', 'm', 'n', 'o', LONG, ''],
  kind: ['x', 'x', 'y', 'z', ''],
}
/** Each option's chance of being set, and its values. */
const CHOICES: { readonly [Name in keyof Options]-?: readonly [number, ...Options[Name][]] } = {
  FAIRBY: [0.85, 'tenant', 'tenant', 'lane'],
  PRIORITYBY: [0.4, 'level'],
  ORDERBY: [0.3, 'lane', 'lane', 'tenant'],
  FILTER: [0.3, ['kind', 1, 'x'], ['kind', 2, 'x', 'y'], ['tenant', 3, 'a', 'c', LONG]],
  MAXPENDINGPER: [0.3, 1, 3],
  MAXPENDING: [0.25, 4, 12],
  RATE: [0.25, [5, 1000], [7, 3000]],
  RATEPER: [0.25, [2, 1000], [3, 2000]],
  ACKWAIT: [0.6, 1000, 3000],
  MAXDELIVER: [0.6, 1, 2, 3, 3, 4],
  BACKOFF: [0.5, [1000, 1000], [2000, 2000]],
}
const OPTION_NAMES = Object.keys(CHOICES) as (keyof Options)[]
const NAMED_TENANTS = ['a', 'ab', 'k', LONG]
const BACKLOG_MAX = 50
/** More than the index takes on a full disk. */
const FLOOD = 300
const DRAIN_SECONDS_MAX = 200
const POOL_JOBS = 25

export class FairModel implements Model {
  readonly #rng: Seeded
  readonly #host: ModelHost
  readonly #client: ModelClient
  /** In ID order. */
  readonly #jobs = new Set<Job>()
  readonly #added: Job[] = []
  readonly #groups: FairGroup[]
  #retention = { length: Infinity, any: false }

  constructor(rng: Seeded, host: ModelHost) {
    this.#rng = rng
    this.#host = host
    this.#client = new ModelClient(rng, host)
    this.#groups = ['g', 'h'].slice(0, rng.between(1, 2)).map(name => new FairGroup(name, this.#jobs, host))
  }

  async start(): Promise<void> {
    for (const { name } of this.#groups) await this.#client.expect(`XGROUP CREATE jobs ${name} 0 MKSTREAM`, 'OK')
    await this.#add(this.#rng.between(1, 30))
    for (const group of this.#groups) await this.#configure(group, this.#draw(OPTION_NAMES))
    await this.#retain(this.#rng.pick([0, 6, Infinity]), false)
  }

  async step(): Promise<void> {
    const rng = this.#rng
    const group = rng.pick(this.#groups)
    await pickWeighted<() => Promise<void>>(rng, [
      [12, () => this.#add(group.lag('surely') < BACKLOG_MAX ? rng.pick([1, 3, 15]) : 1)],
      [30, () => this.#read(group, rng.pick([1, 1, 2, 5, 20]))],
      [14, () => this.#finish(group)],
      [7, () => this.#acknowledgeAll(group)],
      [2, () => this.#runPool(group)],
      [12, () => this.#passSecond()],
      [4, () => this.#configure(group, this.#draw(OPTION_NAMES.filter(() => rng.chance(0.2))))],
      [1, () => this.#pause(group)],
      [7, () => this.#controlTenant(group, rng.pick(NAMED_TENANTS))],
      [2, () => this.#redrive(group)],
      [1, () => this.#retain(rng.pick([0, 6, 25, Infinity]), rng.chance(0.3))],
      [3, () => this.#setId(group)],
      [1, () => this.#client.move()],
      [3, () => this.#delete()],
      [5, () => this.#checkLag()],
    ])()
    await this.#placeRestarted()
    for (const each of this.#groups) each.watchShares()
  }

  async #placeRestarted(): Promise<void> {
    for (const group of this.#groups) if (group.restarted.size > 0) group.placeRestarted(await this.#pendingRows(group))
  }

  async clockStepped(step: ClockStep): Promise<void> {
    for (const group of this.#groups) group.clockStepped(step)
  }

  async verify(): Promise<void> {
    await this.#client.expect('XRANGE jobs - +', [...this.#jobs].map(entryOf))
    await this.#checkLag()
    for (const group of this.#groups) {
      assert.deepEqual(await this.#pendingRows(group), group.rows())
      const letters = (await this.#client.call(`XRANGE dead-${group.name} - +`)) as Entries
      assert.deepEqual(
        letters.map(([, words]) => parseInt(fieldIn(words, 'dead.id') as string)).sort((a, b) => a - b),
        group.letters.map(({ rank }) => rank).sort((a, b) => a - b),
      )
    }
  }

  async drain(): Promise<void> {
    const floods = this.#rng.chance(0.2)
    if (floods) await this.#add(FLOOD)
    await this.#host.fillDisk()
    assert.equal(await this.#client.call('XADD jobs * n 1', true), 'MISCONF')
    for (const group of floods ? this.#groups : []) {
      for (const tenant of group.limits.keys()) {
        group.limit(tenant, { rate: undefined })
        await this.#client.expect(`XTENANT SET jobs ${group.name} ${tenant} RATE NONE`, 'OK')
      }
      group.seesWindow = true
      await this.#configure(group, { ...this.#draw(['FAIRBY', 'PRIORITYBY']), RATE: undefined, RATEPER: undefined })
    }
    await this.#retain(0, false)
    const isLeft = (): boolean => this.#jobs.size > 0 || this.#groups.some(({ pending }) => pending.size > 0)
    for (let seconds = 0; isLeft(); seconds++) {
      assert.ok(seconds < DRAIN_SECONDS_MAX, `${this.#jobs.size} entries do not drain`)
      for (const group of this.#groups) {
        do {
          await this.#acknowledgeAll(group)
          await this.#read(group, 40)
        } while (group.inFlight.length > 0)
      }
      await this.#passSecond()
    }
    await this.verify()
    this.#host.note('drained on a full disk')
  }

  #draw(names: readonly (keyof Options)[]): Options {
    const rng = this.#rng
    return Object.fromEntries(
      names.map(name => {
        const [chance, ...values] = CHOICES[name]
        return [name, rng.chance(chance) ? rng.pick<unknown>(values) : undefined]
      }),
    )
  }

  async #configure(group: FairGroup, changes: Options): Promise<void> {
    const rng = this.#rng
    const { FAIRBY } = { ...group.options, ...changes }
    if (FAIRBY === undefined) Object.assign(changes, { MAXPENDINGPER: undefined, RATEPER: undefined })
    if (changes.RATEPER === group.options.RATEPER) delete changes.RATEPER
    if (changes.MAXPENDINGPER === group.options.MAXPENDINGPER) delete changes.MAXPENDINGPER
    group.configure(changes)
    const words = Object.entries(changes).flatMap(([name, value]) => [name, value ?? 'NONE'].flat())
    for (const tenant of FAIRBY === undefined ? [] : NAMED_TENANTS.filter(() => rng.chance(0.3))) {
      const weight = rng.pick([1, 2, 3, 5])
      group.weights.set(tenant, weight)
      words.push('WEIGHT', tenant, weight === 1 ? 'NONE' : weight)
    }
    const line = ['XCFGSET jobs GROUP', group.name, 'DEADLETTER', `dead-${group.name}`, ...words].join(' ')
    await this.#client.expect(line, 'OK')
    // A shorter ACKWAIT ends deliveries as soon as the timer runs.
    if ('ACKWAIT' in changes) await this.#passSecond()
  }

  #pause(group: FairGroup): Promise<void> {
    const ms = this.#rng.pick([0, 1000, 1001, 2000])
    group.pausedUntilMs = ms === 0 ? 0 : this.#host.nowMs() + ms
    group.pausedForMs = ms
    return this.#client.expect(`XCFGSET jobs GROUP ${group.name} PAUSE ${ms === 0 ? 'NONE' : ms}`, 'OK')
  }

  async #controlTenant(group: FairGroup, tenant: string): Promise<void> {
    const [rng, nowMs, who] = [this.#rng, this.#host.nowMs(), `jobs ${group.name} ${tenant}`]
    if (group.options.FAIRBY === undefined) return this.#client.expect(`XTENANT GET ${who}`, 'ERR')
    const set = (changes: OwnLimits, words: string): Promise<void> => {
      group.limit(tenant, changes)
      return this.#client.expect(`XTENANT SET ${who} ${words}`, 'OK')
    }
    const [ms, maxPending] = [rng.pick([0, 1000, 2001]), rng.pick([1, 2, 5, undefined])]
    const rate = rng.pick([[2, 1000] as const, [9, 2000] as const, undefined])
    await pickWeighted<() => Promise<void>>(rng, [
      [1, () => set({ pausedUntilMs: nowMs + ms, pausedForMs: ms }, `PAUSE ${ms}`)],
      [1, () => set({ maxPending }, `MAXPENDING ${maxPending ?? 'NONE'}`)],
      [1, () => set({ rate: rate && new Buckets(rate, nowMs) }, `RATE ${rate?.join(' ') ?? 'NONE'}`)],
      [1, async () => group.purge(tenant, (await this.#client.call(`XTENANT PURGE ${who}`)) as number)],
      [2, () => this.#addAtLimit(group)],
      [2, () => this.#checkTenant(group, tenant)],
    ])()
  }

  async #checkTenant(group: FairGroup, tenant: string): Promise<void> {
    const reply = (await this.#client.call(`XTENANT GET jobs ${group.name} ${tenant}`)) as unknown[]
    const [least, most] = [group.itemsOf(tenant, 'surely'), group.itemsOf(tenant, 'possibly')]
    const check = (name: string, of: (items: Item[]) => number): void => {
      const figure = (fieldIn(reply, name) ?? 0) as number
      assert.ok(figure >= of(least) && figure <= of(most), `${name} is ${figure}, not ${of(least)} to ${of(most)}`)
    }
    check('backlog', items => items.length)
    check('in-flight', items => items.filter(({ state }) => state === 'flight').length)
  }

  /** Adds an entry while its tenant has a limit close to its backlog. */
  async #addAtLimit(group: FairGroup): Promise<void> {
    const job = this.#newJob()
    const tenant = group.tenantOf(job) ?? ''
    const [least, most] = [group.itemsOf(tenant, 'surely').length, group.itemsOf(tenant, 'possibly').length]
    const limit = Math.max(least + this.#rng.below(2), 1)
    const isOwn = NAMED_TENANTS.includes(tenant) && this.#rng.chance(0.5)
    const option = isOwn
      ? `XTENANT SET jobs ${group.name} ${tenant} MAXBACKLOG`
      : `XCFGSET jobs GROUP ${group.name} MAXBACKLOGPER`
    await this.#client.expect(`${option} ${limit}`, 'OK')
    const isRefused = (await this.#client.call(`XADD jobs ${entryOf(job).flat().join(' ')}`)) === 'BACKLOG'
    assert.ok(isRefused ? most >= limit : least < limit, `${least} to ${most} entries under a limit of ${limit}`)
    if (isRefused) this.#host.note('refused for its tenant')
    else this.#enter(job)
    await this.#client.expect(`${option} NONE`, 'OK')
  }

  #retain(length: number, any: boolean): Promise<void> {
    this.#retention = { length, any }
    const limit = length === Infinity ? 'NONE' : length
    return this.#client.expect(`XCFGSET jobs MAXLEN ${limit} DROP ${any ? 'ANY' : 'ACKED'}`, 'OK')
  }

  #setId(group: FairGroup): Promise<void> {
    const rank = Math.max(this.#added.length - this.#rng.below(BACKLOG_MAX), 0)
    group.setId(rank)
    return this.#client.expect(`XGROUP SETID jobs ${group.name} ${rank}`, 'OK')
  }

  #newJob(): Job {
    const rng = this.#rng
    const drawn = Object.entries(FIELDS).map(([name, values]) => [name, rng.pick(values)])
    const body = ['body', 'b'.repeat(rng.pick([1, 1, 1, 900]))]
    const fields = Object.fromEntries([...drawn.filter(([, value]) => value !== ''), body])
    return { rank: this.#added.length + 1, fields }
  }

  #enter(job: Job): void {
    this.#added.push(job)
    this.#jobs.add(job)
    for (const group of this.#groups) group.add(job)
  }

  async #add(count: number): Promise<void> {
    const commands = Array.from({ length: count }, () => {
      const job = this.#newJob()
      this.#enter(job)
      return ['XADD', 'jobs', ...entryOf(job).flat()]
    })
    assert.match(await this.#host.send(commands), /^\$/)
  }

  async #read(group: FairGroup, count: number): Promise<void> {
    await this.#placeRestarted()
    const owner = this.#rng.pick(['ann', 'bob'])
    const reply = await this.#client.call(`XREADGROUP GROUP ${group.name} ${owner} COUNT ${count} STREAMS jobs >`)
    const entries = (reply as [string, Entries][] | null)?.[0][1] ?? []
    const ranks = entries.map(([id]) => parseInt(id))
    assert.deepEqual(
      entries,
      ranks.map(rank => entryOf(this.#added[rank - 1])),
    )
    const rows = await this.#pendingRows(group)
    try {
      group.read(owner, count, ranks, rows)
    } catch (error) {
      console.error(`COUNT ${count} gave ${ranks.join()}; the model had come to\n${group.describe()}`)
      throw error
    }
  }

  async #pendingRows({ name }: FairGroup): Promise<PendingRow[]> {
    return (await this.#client.call(`XPENDING jobs ${name} - + 100000`)) as PendingRow[]
  }

  async #redrive(group: FairGroup): Promise<void> {
    const count = await this.#client.call(`XREDRIVE jobs ${group.name}`)
    assert.equal(count, group.redrive(await this.#pendingRows(group)))
  }

  async #acknowledgeAll(group: FairGroup): Promise<void> {
    const jobs = group.inFlight.map(({ job }) => job)
    if (jobs.length === 0) return
    for (const item of group.inFlight) group.acknowledge(item)
    await this.#client.expect(`XACK jobs ${group.name} ${jobs.map(({ rank }) => rank).join(' ')}`, jobs.length)
    await this.#checkRetention('acknowledgement')
    group.watchShares()
  }

  /** Workers take one job each. Each tenant's jobs take a time of their own, which decides who finishes next. */
  async #runPool(group: FairGroup): Promise<void> {
    const rng = this.#rng
    if (group.options.FAIRBY === undefined) return
    if (group.lag('surely') < BACKLOG_MAX) await this.#add(POOL_JOBS)
    if (rng.chance(0.5)) await this.#configure(group, { MAXPENDINGPER: rng.pick([1, 2, 3]) })
    await this.#acknowledgeAll(group)
    const workers = rng.pick([1, 2, 3, 5])
    const durations = new Map(FIELDS.tenant.map(tenant => [tenant, rng.pick([1, 1, 4, 20])]))
    const ends = new Map<Item, number>()
    for (let done = 0, time = 0; done < POOL_JOBS; done++) {
      for (let free = workers - group.inFlight.length; free > 0; free--) await this.#read(group, 1)
      for (const item of group.inFlight) {
        if (!ends.has(item)) ends.set(item, time + durations.get(item.job.fields.tenant ?? '')! + rng.below(2))
      }
      const next = group.inFlight.sort((a, b) => ends.get(a)! - ends.get(b)!).at(0)
      if (next === undefined) return
      time = ends.get(next)!
      group.acknowledge(next)
      await this.#client.expect(`XACK jobs ${group.name} ${next.job.rank}`, 1)
      await this.#checkRetention('acknowledgement')
      group.watchShares()
      if (group.options.MAXPENDINGPER !== undefined) this.#host.note('timed job under a cap')
    }
  }

  /** A worker acknowledges, extends or fails an entry that it may have lost. */
  async #finish(group: FairGroup): Promise<void> {
    const rng = this.#rng
    const item = rng.pick(rng.chance(0.8) ? group.inFlight : [...group.pending.values()])
    if (item === undefined) return
    const [{ rank }, worker] = [item.job, rng.chance(0.8) && item.owner !== '' ? item.owner : 'ann']
    const isOwner = worker === item.owner
    if (rng.chance(0.2)) {
      // After a rewind, the server may take the acknowledgement of any such entry for a late one.
      if (item.state === 'held' && group.rewound.size > 0 && !group.rewound.has(item.job)) return
      group.acknowledge(item)
      await this.#client.expect(`XACK jobs ${group.name} ${rank}`, 1)
      return this.#checkRetention('acknowledgement')
    }
    if (rng.chance(0.2)) {
      if (isOwner) Object.assign(item, { atMs: this.#host.nowMs(), steppedMs: 0 })
      return this.#client.expect(`XEXTEND jobs ${group.name} ${worker} IDS 1 ${rank}`, [Number(isOwner)])
    }
    const mode = rng.pick(['FAIL', 'FAIL', 'SILENT', 'FATAL'])
    const delayMs = mode === 'FATAL' ? undefined : rng.pick([undefined, undefined, 0, 1001])
    if (isOwner && mode === 'SILENT') item.deliveries--
    if (isOwner) group.fail(item, mode === 'FATAL', delayMs)
    const delay = delayMs === undefined ? '' : ` DELAY ${delayMs}`
    await this.#client.expect(`XNACK jobs ${group.name} ${mode} IDS 1 ${rank}${delay} OWNER ${worker}`, Number(isOwner))
    if (!group.pending.has(item.job)) await this.#checkRetention('acknowledgement')
  }

  async #delete(): Promise<void> {
    const rng = this.#rng
    const jobs = [...this.#jobs]
    const job = rng.pick(jobs.filter(one => this.#groups.some(group => group.needs(one, 'possibly'))))
    if (job === undefined) return
    const how = rng.pick(['XDEL', 'XDEL', 'XTRIM', 'ACKED'] as const)
    if (how === 'ACKED') {
      const isNeeded = this.#groups.some(group => group.needs(job, 'surely'))
      return isNeeded ? this.#client.expect(`XDELEX jobs ACKED IDS 1 ${job.rank}`, [2]) : undefined
    }
    const deleted = how === 'XDEL' ? [job] : jobs.filter(({ rank }) => rank <= job.rank)
    for (const one of deleted) this.#remove(one, how)
    const line = how === 'XDEL' ? `XDEL jobs ${job.rank}` : `XTRIM jobs MAXLEN ${this.#jobs.size}`
    await this.#client.expect(line, deleted.length)
  }

  #remove(job: Job, by: Removal): void {
    this.#jobs.delete(job)
    for (const group of this.#groups) group.forget(job, by)
  }

  async #checkLag(): Promise<void> {
    await this.#placeRestarted()
    const infos = (await this.#client.call('XINFO GROUPS jobs')) as unknown[][]
    const backlogs = this.#groups.map((group, i) => {
      const lag = fieldIn(infos[i], 'lag') as number
      group.checkProgress(lag, parseInt(fieldIn(infos[i], 'last-delivered-id') as string))
      assert.equal(fieldIn(infos[i], 'pending'), group.pending.size)
      return lag + group.pending.size
    })
    await this.#client.expectFields('XCFGGET jobs', { backlog: Math.max(...backlogs) })
  }

  async #passSecond(): Promise<void> {
    await this.#host.pass(300)
    for (const group of this.#groups) group.expire()
    await this.#host.pass(300)
    for (const group of this.#groups) if (!group.seesWindow) group.settle()
    await this.#checkRetention('timer')
    for (const group of this.#groups) group.watchShares()
    await this.#host.pass(399)
    await this.#host.pass(1)
    for (const group of this.#groups) group.expire()
  }

  /** An acknowledgement may leave entries to the timer, and removes none that a group needs. */
  async #checkRetention(after: 'acknowledgement' | 'timer'): Promise<void> {
    const { length } = this.#retention
    const any = this.#retention.any && after === 'timer'
    if (this.#jobs.size <= length) return
    const kept = new Set(((await this.#client.call('XRANGE jobs - +')) as Entries).map(([id]) => parseInt(id)))
    for (const [i, job] of [...this.#jobs].reverse().entries()) {
      const stays = (certainty: 'surely' | 'possibly'): boolean =>
        i < length || (!any && this.#groups.some(group => group.needs(job, certainty)))
      if (kept.has(job.rank)) assert.ok(after !== 'timer' || stays('possibly'), `retention keeps ${job.rank}`)
      else {
        assert.ok(!stays('surely'), `retention has removed ${job.rank}`)
        this.#remove(job, 'retention')
        this.#host.note('trimmed')
      }
    }
  }
}

function entryOf({ rank, fields }: Job): Entries[number] {
  return [`${rank}-0`, Object.entries(fields).flat()]
}

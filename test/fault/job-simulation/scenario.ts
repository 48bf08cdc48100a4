// One seed of the simulation: a deployment, a policy and some workers, and rounds of jobs that meet faults.

import { once } from 'node:events'
import type { Cluster, Redis } from 'ioredis'
import * as library from '../../../client/src/delivery/index.js'
import type { MillraceServer } from '../../../src/server/server.js'
import type { Seeded } from '../../support/seeded.js'
import { Deployment, isOnFirstShard, Port } from './deployment.js'
import { Faults } from './faults.js'
import { Handlers } from './handlers.js'
import { checkJobs, Job, rule } from './jobs.js'
import type { Script } from './scripts.js'
import { time } from './virtual-time.js'

const ROUND_MS_MAX = 1_000_000
/** How long a late acknowledgement may take to get past a silent connection. */
const LATE_MS = 60_000
/** So long that the bucket gains no whole token during a seed. */
const RATE = { count: 5000, periodMs: 30_000_000_000 }
const BURST_SIZES = { quick: [3, 3, 10, 10, 10, 20, 60], slow: [1, 3, 8], computing: [4, 16, 16] }
const STREAMS = Array.from({ length: 20 }, (_, i) => `q:${i}`).filter(isOnFirstShard)

export class Scenario {
  readonly jobs: Job[] = []
  readonly deployment: Deployment
  readonly admin: Redis
  readonly ackWaitMs: number
  readonly #faults: Faults
  readonly #producer: Redis | Cluster
  readonly #streams: string[]
  readonly #maxDeliver: number
  readonly #workers: { worker: library.Worker; handlers: Handlers }[] = []
  readonly #byId = new Map<string, Job>()
  readonly #cutOff = new Set<string>()
  #workersStarted = 0
  #isRateExact = true

  constructor(
    server: MillraceServer,
    readonly random: Seeded,
    readonly note: (event: string, detail?: string | (() => string)) => void,
    readonly script?: Script,
  ) {
    const topology = script?.topology ?? (random.chance(0.7) ? 'single' : random.chance(0.6) ? 'sentinel' : 'cluster')
    this.deployment = new Deployment(server, topology, random)
    this.deployment.executed = (link, command, reply) => this.#observe(link.name, command, reply)
    this.admin = this.deployment.admin()
    this.ackWaitMs = topology === 'single' ? random.pick(script ? [4000] : [4000, 4000, 9000, 160_000]) : 16_000
    this.#streams = STREAMS.slice(0, script ? 1 : random.pick([1, 1, 3]))
    this.#maxDeliver = script ? 3 : random.pick([1, 2, 3, 5])
    this.#faults = new Faults(this)
    // The producer's client is the application's own, and has the options that the manual gives it.
    const patient = { connectionName: 'producer', socketTimeout: 5000, maxRetriesPerRequest: null }
    this.#producer = this.deployment.client(patient, { maxRedirections: 10_000 })
    note(topology, `ACKWAIT ${this.ackWaitMs} MAXDELIVER ${this.#maxDeliver} ${this.#streams}`)
  }

  async run(): Promise<void> {
    const { admin, random, ackWaitMs, script } = this
    const options = random.pick([
      {},
      {},
      { orderBy: 'user' },
      { fairBy: 'user' },
      { backoff: { minMs: 9, maxMs: 900 } },
    ])
    const policy = { ackWaitMs, maxDeliver: this.#maxDeliver, deadLetter: 'dead', ...(!script && options) }
    const hasRate = script !== undefined || (this.#streams.length === 1 && random.chance(0.5))
    if (this.#streams.length > 1) await library.setPrefixGroup(admin, 'q:', 'g', policy)
    else await library.ensureGroup(admin, STREAMS[0], 'g', hasRate ? { ...policy, rate: RATE } : policy)
    for (let i = script ? 1 : random.between(1, 2); i > 0; i--) await this.#startWorker()
    // A client learns of other nodes only from its seed.
    if (this.#producer.status !== 'ready') await once(this.#producer, 'ready')
    if (this.#producer.isCluster) this.deployment.addSeed(this.#producer)
    if (script) await this.#round(false)
    else for (let i = random.pick([1, 1, 2]); i > 0; i--) await this.#round(ackWaitMs < 20_000 && random.chance(0.25))
    await Promise.all(this.#workers.map(({ worker }) => worker.stop()))
    if (hasRate && this.#isRateExact) await this.#checkRate()
    for (const client of [admin, this.#producer]) client.disconnect()
    await time.sleep(2100)
    const open = Object.values(Port).flatMap(port => this.deployment.linksTo(port).filter(link => !link.destroyed))
    rule(7, open.length === 0, `connections outlast their owners: ${open.map(({ name, port }) => [name, port])}`)
  }

  async replaceWorker(): Promise<void> {
    const { worker, handlers } = this.#workers.shift()!
    const graceMs = this.random.pick([1, 500, Infinity])
    if (graceMs < Infinity) setTimeout(() => handlers.giveUp(), graceMs)
    await Promise.all([worker.stop({ graceMs }), this.#startWorker()])
  }

  addChild(parent: Job, fields: object): void {
    const plan = { failures: 0, waitMs: 0, computeMs: 0, obeysSignal: false, hasChild: false }
    const child = new Job(this.jobs.length, parent.stream, 'child', plan)
    this.jobs.push(child)
    this.#await(child, library.add(this.#producer, child.stream, { ...fields, n: child.n }, idempotenceOf(child)))
  }

  async #startWorker(): Promise<void> {
    const { random, deployment } = this
    const consumer = `worker-${++this.#workersStarted}`
    const handlers = new Handlers(this, consumer)
    const hasBatches = this.script ? this.script.hasBatches : random.chance(0.3)
    const batch = hasBatches ? { size: random.between(2, 8), waitMs: random.pick([0, 200]) } : undefined
    const redis = deployment.client(
      { connectionName: consumer, lazyConnect: true },
      { lazyConnect: true },
      this.jobs.length > 0,
    )
    const worker = await library.Worker.start({
      ...(this.#streams.length > 1 ? { prefix: 'q:' } : { key: STREAMS[0] }),
      redis,
      group: 'g',
      consumer,
      batch,
      concurrency: random.pick([1, 4, 16, 16]),
      handler: batch ? handlers.batch() : handlers.single(),
      startTimeoutMs: Infinity,
    })
    worker.on('error', ({ name, message }) => {
      this.note('error event', `${consumer} ${message}`)
      rule(3, !/^(Invariant|Type)Error/.test(name), message)
      if (message.includes('unconfirmed outcomes')) this.#cutOff.add(consumer)
    })
    worker.on('lost', ({ entry }) => this.note('lost entry', `${consumer} job ${entry.fields.n}`))
    this.#workers.push({ worker, handlers })
  }

  async #round(isHarsh: boolean): Promise<void> {
    const { random, admin, script } = this
    // The workers get over the faults of the previous round.
    if (this.jobs.length > 0) await time.sleep(10_000)
    const [first, startMs] = [this.jobs.length, time.nowMs]
    this.note(isHarsh ? 'harsh round' : 'mild round')
    this.#cutOff.clear()
    const work = script ? 'quick' : random.pick(['quick', 'quick', 'quick', 'slow', 'slow', 'computing'])
    // Computations in a row are the fault of a mild round, since no connection can be replaced while they last.
    const faults = isHarsh || work !== 'computing' ? this.#faults.arm(isHarsh, script) : new Set()
    // Only a long burst makes a producer resend more IDs than a small idempotence window has.
    const isLong = faults.has('lost replies') && work === 'quick'
    const sizes = isLong ? [10, 120] : BURST_SIZES[work]
    for (let bursts = script || work === 'computing' ? 1 : random.between(1, 3); bursts > 0; bursts--) {
      this.#addBurst(work, script?.call ?? random.pick(['add', 'addMany']), script?.jobs ?? random.pick(sizes))
      await time.sleep(random.pick([0, 5, 700]))
    }
    for (let calm = 0; calm < 2; calm = (await this.#isDrained(first)) ? calm + 1 : 0) {
      const late = this.jobs.slice(first).find(job => !job.answer || !job.isAcknowledged)
      rule(7, time.nowMs - startMs < ROUND_MS_MAX, 'the queue does not drain', late)
      if (calm > 0) this.#faults.disarm()
      await time.sleep(calm > 0 ? 100 : 500)
    }
    const isLate = (job: Job) => job.count('succeeded') > 0 && !job.isAcknowledged
    for (const endMs = time.nowMs + LATE_MS; time.nowMs < endMs && this.jobs.slice(first).some(isLate);)
      await time.sleep(500)
    for (const [, words] of await admin.xrange('dead', '-', '+')) this.jobs[words[words.indexOf('n') + 1]].isDead = true
    const facts = { isHarsh, cutOff: this.#cutOff, readsPrefix: this.#streams.length > 1, maxDeliver: this.#maxDeliver }
    checkJobs(this.jobs.slice(first), { ...facts, hasFilledDisk: this.#faults.hasFilledDisk })
    if (isHarsh || this.#cutOff.size > 0) this.#isRateExact = false
    this.#faults.heal()
  }

  async #isDrained(first: number): Promise<boolean> {
    if (this.#faults.active > 0 || this.jobs.slice(first).some(job => job.answer === undefined)) return false
    if (!this.#workers.every(({ handlers }) => handlers.isIdle)) return false
    if (this.#streams.length > 1) return (await library.getPrefixGroup(this.admin, 'q:', 'g'))!.backlog === 0
    return (await library.getStreamPolicy(this.admin, STREAMS[0])).backlog === 0
  }

  #addBurst(work: string, call: string, count: number): void {
    const { random } = this
    const [redis, stream] = [this.#producer, random.pick(this.#streams)]
    const jobs = Array.from({ length: count }, (_, i) => new Job(this.jobs.length + i, stream, 'add', this.#plan(work)))
    const fieldsOf = ({ n }: Job) => ({ n, user: n % 7 })
    for (const job of jobs) {
      this.jobs.push(job)
      this.note(call)
      if (call === 'add') this.#await(job, library.add(redis, stream, fieldsOf(job), idempotenceOf(job)))
    }
    if (this.script?.cancels) setTimeout(() => this.#cancel(jobs[0]), 100)
    if (!this.script && random.chance(0.25))
      setTimeout(() => this.#cancel(random.pick(jobs)), random.pick([5, 100, 900]))
    if (call !== 'addMany') return
    const added = library.addMany(redis, stream, jobs.map(fieldsOf), idempotenceOf)
    const idOf = (i: number) =>
      added.then(
        ids => ids[i],
        error => error.ids[i] ?? Promise.reject(error),
      )
    jobs.forEach((job, i) => this.#await(job, idOf(i)))
  }

  #plan(work: string): Job['plan'] {
    const { random } = this
    const scaleMs = Math.min(this.ackWaitMs, 9000)
    return {
      failures: random.pick([0, 0, 0, 0, 0, 1, 1, Infinity]),
      waitMs: random.pick(
        work === 'slow' ? [30, 300, 300, 1500, 1.2 * scaleMs] : work === 'quick' ? [0, 0, 0, 1] : [0, 9, 9],
      ),
      computeMs: work === 'computing' ? scaleMs / 8 : 0,
      obeysSignal: random.chance(0.5),
      hasChild: random.chance(0.05),
    }
  }

  #cancel(job: Job): void {
    const [id] = job.ids
    if (id === undefined) return
    this.note('cancellation')
    job.isCancelled = true
    library.cancel(this.#producer, job.stream, 'g', id).catch(() => undefined)
  }

  #await(job: Job, call: Promise<unknown>): void {
    void call
      .then(
        value => ({ value }),
        error => ({ error }),
      )
      .then(answer => (job.answer = answer))
  }

  #observe(client: string, command: string[], reply: string): (() => void) | void {
    const [name, stream] = command
    if (client === '') return
    this.note('command', () => `${client} ${command.join(' ')} => ${reply.replaceAll(/(^|\r\n)([$*]\d+\r\n)*/g, ' ')}`)
    if (name === 'XADD' && reply.startsWith('-')) this.jobs[command[command.indexOf('n') + 1]].wasRefused = true
    if (reply.startsWith('-')) return
    if (name === 'XMACK' || name === 'XMNACK') this.note(name)
    if (command.includes('UNSTARTED')) this.note('unstarted return')
    if (name === 'XADD') {
      const [job, id] = [this.jobs[command[command.indexOf('n') + 1]], reply.split('\r\n')[1]]
      if (job.ids.has(id)) this.note('resent add')
      job.ids.add(id)
      this.#byId.set(`${stream} ${id}`, job)
    }
    for (const entry of acknowledgedBy(command)) {
      const job = this.#byId.get(entry)!
      rule(1, job.isCancelled || job.count('succeeded') > 0, 'a job was acknowledged without a success', job)
      job.isAcknowledged = true
    }
    if (!name.startsWith('XREAD')) return
    const read = Array.from(reply.matchAll(/\nn\r\n\$\d+\r\n(\d+)/g), ([, n]) => this.jobs[n])
    for (const job of read) job.lostReads++
    const { computedMs } = time
    return () => {
      const isLate = time.computedMs - computedMs > 0.8 * this.ackWaitMs
      if (isLate) this.#isRateExact = false
      for (const job of read)
        Object.assign(job, { lostReads: job.lostReads - 1, lateReads: job.lateReads + Number(isLate) })
    }
  }

  /** With a rate of three tokens more than there were runs, a read must get three entries. */
  async #checkRate(): Promise<void> {
    const [key] = STREAMS
    const runs = this.jobs.reduce((sum, job) => sum + job.runs.length, 0)
    const cancelled = this.jobs.filter(job => job.isCancelled).length
    await library.setGroupPolicy(this.admin, key, 'g', { maxDeliver: null, rate: { ...RATE, count: runs + 3 } })
    for (let i = 0; i < 6; i++) await this.admin.xadd(key, '*', 'probe', i)
    const left = (await this.admin.xreadgroup('GROUP', 'g', 'probe', 'STREAMS', key, '>'))?.[0][1].length ?? 0
    rule(6, left <= 3 && left >= 3 - cancelled, `${runs} runs have left ${left} of ${runs + 3} tokens`)
    this.note('rate check')
  }
}

function idempotenceOf({ n }: { n: number }) {
  return { producer: 'shop', id: String(n) }
}

/** Each entry as its stream and ID. */
function acknowledgedBy([name, first, ...words]: string[]): string[] {
  if (name !== 'XMACK') return name === 'XACK' ? words.slice(1).map(id => `${first} ${id}`) : []
  const blocks = words.join(' ').split(/ IDS \d+ /)
  return blocks.slice(1).flatMap((ids, i) => ids.split(' ').map(id => `${words[i]} ${id}`))
}

// The demo's data and traffic: a small shop with two job queues, and consumer groups that are healthy, slow, failing,
// flooded and abandoned.

import { createHash } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { JobQueue, nack, schedule, setGroupPolicy, setStreamPolicy } from 'millrace-client'
import { systemClock } from 'millrace-shared/clock'
import { sampleJob } from './sample-jobs.js'
import type { SampleQueue } from './sample-jobs.js'

type Fields = (string | Buffer)[]
type ReadReply = [stream: string, entries: [id: string, fields: string[]][]][] | null

const MINUTE_MS = 60_000
const PAYMENT_ATTEMPTS = 3
const NAMES = ['ada', 'bruno', 'chen', 'dara', 'emeka', 'freya', 'goran']

const nameOf = (n: number): string => NAMES[n % NAMES.length]
const centsOf = (n: number): number => 500 + ((n * 7919) % 20_000)

const PAYLOADS = {
  orders: n => ['order', JSON.stringify({ id: n, customer: nameOf(n), items: [{ sku: `A-${n % 97}`, quantity: 2 }] })],
  payments: n => [
    'gateway',
    n % 25 === 0 ? 'legacy' : 'main',
    'charge',
    JSON.stringify({ order: n, cents: centsOf(n) }),
  ],
  emails: n => ['to', `${nameOf(n)}@example.com`, 'subject', `Your order ${n} has shipped`],
  thumbnails: n => ['file', `photo-${n}.jpg`, 'sha256', createHash('sha256').update(String(n)).digest()],
  reports: n => ['customer', n % 10 === 0 ? nameOf(n) : 'megacorp', 'report', `invoice-${n}.pdf`],
  audit: n => ['user', nameOf(n), 'action', 'login'],
} satisfies Record<string, (n: number) => Fields>

type Stream = keyof typeof PAYLOADS

export class Workload {
  readonly #port: number
  readonly #redis: Redis
  readonly #clients: Redis[] = []
  readonly #queues: JobQueue[] = []
  readonly #stopped = new AbortController()

  constructor(port: number) {
    this.#port = port
    this.#redis = this.#connect()
    setMaxListeners(0, this.#stopped.signal)
  }

  async start(): Promise<void> {
    await this.#jobQueue('invoices')
    await this.#jobQueue('webhooks')
    await this.#healthy()
    await this.#failing()
    await this.#slow()
    await this.#flooded()
    await this.#abandoned()
    await this.#trimmed()
    // The burst of seed data would set the scale of the plots.
    await this.#redis.config('RESETSTAT')
  }

  async stop(): Promise<void> {
    this.#stopped.abort()
    for (const client of this.#clients) client.disconnect()
    await Promise.all(this.#queues.map(queue => queue.close({ graceMs: 0 })))
  }

  /** The outage is over, so every job succeeds. Jobs come at about the rate of the past day. */
  async #jobQueue(name: SampleQueue): Promise<void> {
    const queue = new JobQueue(name, { redis: { host: '127.0.0.1', port: this.#port } })
    queue.on('error', () => undefined)
    this.#queues.push(queue)
    for (const consumer of ['worker-1', 'worker-2'])
      await queue.work(() => this.#pause(3000).then(() => 'sent'), { consumer })
    await queue.setSchedule('daily-summary', { cron: '0 6 * * *' }, { to: 'sales@example.com' })
    let order = 20_000
    const add = (delayMs: number): Promise<unknown> => {
      const { data, ...options } = sampleJob(name, ++order, systemClock.nowMs())
      return queue.add(data, { ...options, delayMs })
    }
    for (let n = 1; n <= 12; n++) await add(n * 10 * MINUTE_MS)
    void this.#repeat(() => add(0).then(() => this.#pause(20_000)))
  }

  async #healthy(): Promise<void> {
    await this.#seed('orders', ['fulfilment', 'analytics'], 100, 1000)
    this.#produce('orders', 40)
    for (const name of ['packer-1', 'packer-2']) this.#consume('orders', 'fulfilment', name, 10)
    this.#consume('orders', 'analytics', 'loader-1', 1)
  }

  /** Charges through one gateway use up their attempts, and succeed once they are redriven. */
  async #failing(): Promise<void> {
    await this.#seed('payments', ['billing'], 150, 1000)
    await setGroupPolicy(this.#redis, 'payments', 'billing', {
      ackWaitMs: 30_000,
      maxDeliver: PAYMENT_ATTEMPTS,
      backoff: { minMs: 200, maxMs: 5000 },
      deadLetter: 'payments:dead',
    })
    const failures = new Map<string, number>()
    const charge = (id: string, [, gateway]: string[]): boolean => {
      const count = failures.get(id) ?? 0
      const succeeds = gateway !== 'legacy' || count === PAYMENT_ATTEMPTS
      if (succeeds) failures.delete(id)
      else failures.set(id, count + 1)
      return succeeds
    }
    this.#produce('payments', 500)
    for (const name of ['biller-1', 'biller-2']) this.#consume('payments', 'billing', name, 5, charge)
  }

  async #slow(): Promise<void> {
    await this.#seed('thumbnails', ['resizers'], 900, 7 * MINUTE_MS)
    this.#produce('thumbnails', 250)
    this.#consume('thumbnails', 'resizers', 'resizer-1', 700)
  }

  /** One customer sends nine entries in ten. The others take turns with it, so only its own entries wait. */
  async #flooded(): Promise<void> {
    await this.#seed('reports', ['renderers'], 1500, 3 * MINUTE_MS)
    await setGroupPolicy(this.#redis, 'reports', 'renderers', {
      fairBy: 'customer',
      ratePer: { count: 10, periodMs: 1000 },
    })
    this.#produce('reports', 50)
    for (const name of ['renderer-1', 'renderer-2']) this.#consume('reports', 'renderers', name, 10)
  }

  async #abandoned(): Promise<void> {
    await this.#seed('emails', ['senders'], 340, 12 * MINUTE_MS)
    await this.#leavePending('emails', 'senders', 'mailer-1', 8, 12 * MINUTE_MS)
    for (const [index, name] of NAMES.entries()) {
      const fields = { to: `${name}@example.com`, subject: 'How was your order?' }
      await schedule(this.#redis, 'emails', { inMs: (index + 1) * 20 * MINUTE_MS }, fields)
    }
    this.#produce('emails', 2000)
  }

  /** A short stream with a long pending list. */
  async #trimmed(): Promise<void> {
    await this.#seed('audit', ['archivers'], 1500, 6 * MINUTE_MS)
    await this.#leavePending('audit', 'archivers', 'archiver-1', 1500, 0)
    await this.#redis.xtrim('audit', 'MAXLEN', 20)
    this.#consume('audit', 'archivers', 'archiver-2', 1)
  }

  /** Creates a stream with `count` entries whose IDs span the last `spanMs`. */
  async #seed(stream: Stream, groups: readonly string[], count: number, spanMs: number): Promise<void> {
    for (const group of groups) await this.#redis.xgroup('CREATE', stream, group, 0, 'MKSTREAM')
    await setStreamPolicy(this.#redis, stream, { maxLen: 20_000, drop: 'any' })
    const startMs = systemClock.nowMs() - spanMs
    const add = (n: number): Promise<unknown> =>
      this.#add(stream, `${startMs + Math.floor((n * spanMs) / count)}-*`, 1000 + n)
    await Promise.all(Array.from({ length: count }, (_, n) => add(n)))
  }

  async #leavePending(stream: Stream, group: string, consumer: string, count: number, idleMs: number): Promise<void> {
    const reply = await this.#redis.xreadgroup('GROUP', group, consumer, 'COUNT', count, 'STREAMS', stream, '>')
    const ids = (reply as ReadReply)?.[0][1].map(([id]) => id) ?? []
    await this.#redis.call('XCLAIM', [stream, group, consumer, 0, ...ids, 'IDLE', idleMs, 'JUSTID'])
  }

  #add(stream: Stream, id: string, n: number): Promise<unknown> {
    return this.#redis.call('XADD', [stream, id, ...PAYLOADS[stream](n)])
  }

  #produce(stream: Stream, intervalMs: number): void {
    let n = 3000
    void this.#repeat(async () => {
      await this.#add(stream, '*', ++n)
      await this.#pause(intervalMs * (1 + 0.4 * Math.sin(systemClock.nowMs() / 6000)))
    })
  }

  #consume(
    stream: Stream,
    group: string,
    consumer: string,
    workMs: number,
    handle: (id: string, fields: string[]) => boolean = () => true,
  ): void {
    const redis = this.#connect()
    void this.#repeat(async () => {
      const reply = await redis.xreadgroup('GROUP', group, consumer, 'COUNT', 3, 'BLOCK', 2000, 'STREAMS', stream, '>')
      for (const [id, fields] of (reply as ReadReply)?.[0][1] ?? []) {
        await this.#pause(workMs)
        await (handle(id, fields) ? redis.xack(stream, group, id) : nack(redis, stream, group, id))
      }
    })
  }

  /** A step that fails is retried: the user may delete a stream or set a policy that refuses writes. */
  async #repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#stopped.signal.aborted) await step().catch(() => this.#pause(1000))
  }

  #pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#stopped.signal }).catch(() => undefined)
  }

  #connect(): Redis {
    // Connection errors also reject the commands that they affect.
    const redis = new Redis(this.#port, '127.0.0.1', { maintNotifications: 'disabled' }).on('error', () => undefined)
    this.#clients.push(redis)
    return redis
  }
}

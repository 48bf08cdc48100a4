// Watches the clients whose replies keep something. It moves long replies to newer views of the store, and closes a
// client only if that client has stopped reading, or if its own view fills the disk.

import type { Clock } from 'millrace-shared/clock'
import { buffersMayGrow } from '../../base/working-memory.js'
import type { Keeper, ReplyBudget } from './reply-budget.js'
import type { ClientSession } from './session.js'

const POLL_MS = 50
/** Of one poll. The other clients are visited by the next ones. */
const VISITING_MS = 2
/** No turn can hold back what a client sends without reading, so such a client gets less time beyond the bound. */
const FLOOD_BYTES = 1 << 20
const FLOOD_MS = 10_000
/** What a reply may copy of changed rows, which blocks the server: at each checkpoint, and to keep its client. */
const COPIED_BYTES = 1 << 20
const URGENT_BYTES = 16 << 20

export interface SlowReadersHost {
  readonly clock: Clock
  /** 0 for never. */
  stallTimeoutMs(): number
  /** A view that keeps more than this fills the disk. */
  diskBytesMax(): number
  /** Call before the client loses its output. @param reason a clause */
  closing(session: ClientSession, reason: string): void
}

/** When a client last took something, and its counters then. */
interface Progress {
  readonly atMs: number
  readonly inputBytes: number
  readonly sentBytes: number
  readonly kernelBytes: number
}

export class SlowReaders {
  readonly #host: SlowReadersHost
  readonly #budget: ReplyBudget
  readonly #progress = new WeakMap<Keeper, Progress>()
  #round: Iterator<Keeper> | undefined = undefined
  #timer: NodeJS.Timeout | undefined = undefined

  constructor(host: SlowReadersHost, budget: ReplyBudget) {
    this.#host = host
    this.#budget = budget
    budget.onUse = () => void (this.#timer ??= setInterval(() => this.poll(), POLL_MS).unref())
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  get #nowMs(): number {
    return this.#host.clock.monotonicUs() / 1000
  }

  poll(): void {
    const budget = this.#budget
    const untilMs = this.#nowMs + VISITING_MS
    do {
      const { done, value } = (this.#round ??= budget.keepers.values()).next()
      if (done === true) this.#round = undefined
      else this.#visit(value)
    } while (this.#round !== undefined && this.#nowMs < untilMs)
    this.#closeFloods()
    if (budget.keepers.size === 0) this.stop()
  }

  #visit(keeper: Keeper): void {
    const [budget, { session }] = [this.#budget, keeper]
    const timeoutMs = this.#host.stallTimeoutMs() || Infinity
    const isInTheWay = keeper.bytes.output > 0 && (budget.waiting > 0 || budget.bytes > budget.bytesMax)
    const waits = session.waitsFor('output') || session.waitsFor('reader') || keeper.turn !== undefined
    if (this.#nowMs - this.#progressOf(keeper).atMs >= timeoutMs && (waits || isInTheWay)) {
      this.#close(session, `it has read nothing for ${timeoutMs / 1000} s`)
    } else this.#renewView(session)
    budget.note(session)
  }

  #renewView(session: ClientSession): void {
    const reply = session.longReply
    if (reply === undefined) return
    const fillsDisk = (): boolean => reply.cost.diskBytes > 0 && reply.cost.diskBytes > this.#host.diskBytesMax()
    reply.renew(Math.min(this.#budget.room, COPIED_BYTES))
    if (!fillsDisk()) return
    reply.renew(Math.min(this.#budget.room, URGENT_BYTES))
    if (fillsDisk() && !reply.isOnlyCopy) this.#close(session, 'the old data that its reply needs fills the disk')
  }

  #closeFloods(): void {
    const { keepers, bytes, bytesMax } = this.#budget
    const stuck = keepers.values().filter(({ session }) => session.transport.unsentBytes > 0)
    const senders = stuck.filter(({ session }) => session.memoryBytes > FLOOD_BYTES).toArray()
    if (senders.reduce((sum, { session }) => sum + session.queryBufferBytes, bytes) <= bytesMax) return
    const patienceMs = buffersMayGrow(bytesMax / 2) ? FLOOD_MS : 0
    for (const keeper of senders) {
      const { session } = keeper
      const { atMs, inputBytes } = this.#progressOf(keeper)
      const floods = (session.transport.traffic?.inputBytes ?? 0) - inputBytes > FLOOD_BYTES
      if (floods && this.#nowMs - atMs >= patienceMs) this.#close(session, 'it sends commands but reads no replies')
    }
  }

  /** Output that waits for the server, the disk or replicas counts as progress. */
  #progressOf(keeper: Keeper): Progress {
    const { transport } = keeper.session
    const { inputBytes = 0, outputBytes = 0 } = transport.traffic ?? {}
    const sentBytes = outputBytes - transport.unsentBytes
    // A socket becomes writable only when a third of its buffer is free, which takes a slow reader minutes.
    const kernelBytes = transport.unsentBytes > 0 ? (transport.kernelOutputBytes?.() ?? 0) : 0
    let progress = this.#progress.get(keeper)
    if (progress?.sentBytes !== sentBytes || progress.kernelBytes !== kernelBytes || transport.unsentBytes === 0) {
      progress = { atMs: this.#nowMs, inputBytes, sentBytes, kernelBytes }
      this.#progress.set(keeper, progress)
    }
    return progress
  }

  #close(session: ClientSession, reason: string): void {
    this.#host.closing(session, reason)
    session.abandonOutput()
    this.#budget.note(session)
  }
}

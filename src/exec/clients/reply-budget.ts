// One bound on all that replies keep until their clients have read them: unsent output, the commands that wait behind
// it, pinned pages, and the disk space that views keep from being reused.
//
// Near the bound, long replies move to a newer view, which costs their readers nothing. Beyond it, the slowest readers
// lose their connections. If the readers are all fast, large reads wait for them instead.

import type { Clock } from 'millrace-client/shared/clock'
import { buffersMayGrow } from '../../base/working-memory.js'
import { NO_COST } from '../../base/read-cost.js'
import type { ClientSession } from './session.js'

const POLL_MS = 50
/** A reader's rate is measured over this time, and until then the reader counts as fast. */
const RATE_MS = 1000
/** A reader is slow if it would take longer than this to read as much as it keeps. */
const SLOW_MS = 10_000
/** The most of the bound that one fast reader counts for, so that a huge reply does not stop all other reads. */
const FAST_SHARE_MAX = 1 / 4
/** The share of the bound that slow readers may always have. */
const SLOW_SHARE = 1 / 2
/** A client that has taken all its replies waits only beyond this share, so that stopped readers do not delay it. */
const TRUSTED_SHARE = 5 / 4
const RENEW_SHARE = 1 / 4
/** What a read that has waited is expected to keep. */
const READ_BYTES = 1 << 20

export interface ReplyBudgetHost {
  readonly clock: Clock
  /** The bound, in bytes of memory. */
  bytesMax(): number
  /** The disk space that would fill the bound by itself. */
  diskBytesMax(): number
  /** Of the pages that only replies keep in memory. */
  pinnedBytes(): number
  /** Call before the client loses its output. */
  closing(session: ClientSession, memoryBytes: number, diskBytes: number): void
}

/** A client whose replies keep something. */
export class Keeper {
  /** The memory that no other client shares, as far as it counts. */
  bytes = 0
  isSlow = false
  bytesPerMs = Infinity
  /** The start of the present measurement of the rate. */
  measuredMs: number | undefined = undefined
  movedBytes = 0
  renewedMs = -Infinity

  constructor(readonly session: ClientSession) {}
}

/** Of several readers. Pins and views overlap, so those do not add up. */
class Total {
  ownBytes = 0
  pinnedBytes = 0
  diskBytes = 0

  with({ bytes, session }: Keeper): Total {
    const { pinnedBytes, diskBytes } = session.longReply?.reply.cost ?? NO_COST
    const total = new Total()
    total.ownBytes = this.ownBytes + bytes
    total.pinnedBytes = this.pinnedBytes + pinnedBytes
    total.diskBytes = Math.max(this.diskBytes, diskBytes)
    return total
  }
}

export class ReplyBudget {
  readonly #host: ReplyBudgetHost
  readonly #keepers = new Set<Keeper>()
  readonly #waiting: (() => void)[] = []
  /** How many at the front of those are trusted. */
  #trustedWaiting = 0
  #ownBytes = 0
  /** Pinned pages and disk space at the last check. */
  #sharedBytes = 0
  #timer: NodeJS.Timeout | undefined = undefined
  #immediate: NodeJS.Immediate | undefined = undefined

  constructor(host: ReplyBudgetHost) {
    this.#host = host
  }

  /** What counts against the bound. */
  get bytes(): number {
    return this.#ownBytes + this.#sharedBytes
  }

  get bytesMax(): number {
    return this.#host.bytesMax()
  }

  /** A large read should wait. */
  get isFull(): boolean {
    return this.#keepers.size > 0 && this.bytes > this.bytesMax
  }

  /**
   * Delays a read that may be large while the bound is full.
   * @param postpone suspends the read, and returns what resumes it
   */
  delays(session: ClientSession, postpone: () => () => void): boolean {
    const isTrusted =
      session.hadLargeReply && session.outputBytes + (session.transport.kernelOutputBytes?.() ?? 0) === 0
    if (isTrusted && this.bytes <= this.bytesMax * TRUSTED_SHARE) return false
    this.#waiting.splice(isTrusted ? this.#trustedWaiting++ : this.#waiting.length, 0, postpone())
    return true
  }

  /** Call when the client's output has grown large or has got stuck, and on each change while it has a keeper. */
  note(session: ClientSession): void {
    // These have output limits of their own, and what they are sent is shared.
    const isExempt = (session.subscriber && !session.hadLargeReply) || session.following || session.monitoring
    const bytes = isExempt || session.closed ? 0 : session.replyBytes
    const keeps = bytes > 0 || session.longReply !== undefined
    if (!keeps && session.keeper === undefined) return
    const keeper = (session.keeper ??= this.#add(session))
    const wasFull = this.isFull
    const counted = keeper.isSlow ? bytes : Math.min(bytes, this.bytesMax * FAST_SHARE_MAX)
    this.#ownBytes += counted - keeper.bytes
    keeper.bytes = counted
    if (!keeps) {
      this.#keepers.delete(keeper)
      session.keeper = undefined
    }
    if (this.isFull !== wasFull) this.#immediate ??= setImmediate(() => this.#check())
  }

  stop(): void {
    clearTimeout(this.#timer)
    clearImmediate(this.#immediate)
  }

  #add(session: ClientSession): Keeper {
    const keeper = new Keeper(session)
    this.#keepers.add(keeper)
    this.#timer ??= setTimeout(() => this.#poll(), POLL_MS).unref()
    return keeper
  }

  #poll(): void {
    const nowMs = this.#host.clock.monotonicUs() / 1000
    for (const keeper of this.#keepers) measure(keeper, nowMs)
    this.#check()
    const isNeeded = this.#keepers.size > 0 || this.#waiting.length > 0
    this.#timer = isNeeded ? setTimeout(() => this.#poll(), POLL_MS).unref() : undefined
  }

  #renewIfCostly(keeper: Keeper, nowMs: number): void {
    const reply = keeper.session.longReply?.reply
    if (reply?.renew === undefined) return
    const { ownBytes, pinnedBytes, diskBytes } = reply.cost
    // A reply pins changed pages again at once, so that is tried less often.
    const pinsMuch = pinnedBytes > 0 && this.#host.pinnedBytes() > this.bytesMax * RENEW_SHARE
    const keepsMuch = Math.max(ownBytes, this.#asMemory(diskBytes)) > this.bytesMax * RENEW_SHARE
    if (!keepsMuch && !(pinsMuch && nowMs - keeper.renewedMs >= RATE_MS)) return
    keeper.renewedMs = nowMs
    reply.renew()
  }

  #check(): void {
    const nowMs = this.#host.clock.monotonicUs() / 1000
    for (const keeper of this.#keepers) {
      this.#renewIfCostly(keeper, nowMs)
      this.note(keeper.session)
    }
    clearImmediate(this.#immediate)
    this.#immediate = undefined
    if (this.#recount() > this.bytesMax) {
      this.#closeSlowest()
      this.#recount()
    }
    const reads = this.#keepers.size === 0 ? this.bytesMax / READ_BYTES : (this.bytesMax - this.bytes) / READ_BYTES
    const trustedReads = Math.min((this.bytesMax * TRUSTED_SHARE - this.bytes) / READ_BYTES, this.#trustedWaiting)
    const resumed = this.#waiting.splice(0, Math.ceil(Math.max(reads, trustedReads)))
    this.#trustedWaiting = Math.max(this.#trustedWaiting - resumed.length, 0)
    for (const resume of resumed) resume()
  }

  #recount(): number {
    let total = new Total()
    for (const keeper of this.#keepers) total = total.with(keeper)
    this.#ownBytes = total.ownBytes
    this.#sharedBytes = this.#bytesOf(total) - total.ownBytes
    return this.bytes
  }

  /** Keeps as many readers as fit, those first that keep least for their rate. */
  #closeSlowest(): void {
    const { bytesMax } = this
    const isShort = !buffersMayGrow(bytesMax / 2)
    const candidates: { keeper: Keeper; ms: number }[] = []
    let [kept, slow] = [new Total(), new Total()]
    for (const keeper of this.#keepers) {
      const alone = new Total().with(keeper)
      const bytes = this.#bytesOf(alone)
      // Waiting for a reader lets its view fill the disk, and waiting is no option when memory runs out.
      const isSpared = !keeper.isSlow && !isShort && this.#asMemory(alone.diskBytes) <= bytesMax * SLOW_SHARE
      if (isSpared) kept = kept.with(keeper)
      else candidates.push({ keeper, ms: bytes / (1 + Math.min(keeper.bytesPerMs, bytes)) })
    }
    for (const { keeper } of candidates.sort((a, b) => a.ms - b.ms)) {
      const fits =
        this.#bytesOf(kept.with(keeper)) <= bytesMax || this.#bytesOf(slow.with(keeper)) <= bytesMax * SLOW_SHARE
      if (fits) [kept, slow] = [kept.with(keeper), slow.with(keeper)]
      else this.#close(keeper.session)
    }
  }

  #close(session: ClientSession): void {
    const { pinnedBytes, diskBytes } = session.longReply?.reply.cost ?? NO_COST
    this.#host.closing(session, session.replyBytes + pinnedBytes, diskBytes)
    session.abandonOutput()
    this.note(session)
  }

  #bytesOf({ ownBytes, pinnedBytes, diskBytes }: Total): number {
    return ownBytes + Math.min(pinnedBytes, this.#host.pinnedBytes()) + this.#asMemory(diskBytes)
  }

  #asMemory(diskBytes: number): number {
    return diskBytes === 0 ? 0 : Math.min(diskBytes / this.#host.diskBytesMax(), 2) * this.bytesMax
  }
}

/** The first measurement begins after the kernel has filled its buffers. */
function measure(keeper: Keeper, nowMs: number): void {
  const { session, measuredMs } = keeper
  if (measuredMs !== undefined && nowMs - measuredMs < RATE_MS) return
  const { traffic, unsentBytes } = session.transport
  // A client that writes a whole pipeline before it reads is making progress too.
  const movedBytes = (traffic?.inputBytes ?? 0) + (traffic?.outputBytes ?? 0) - unsentBytes
  if (measuredMs !== undefined) {
    const keptBytes = session.replyBytes + (session.longReply?.reply.cost.pinnedBytes ?? 0)
    keeper.bytesPerMs = Math.max(movedBytes - keeper.movedBytes, 0) / (nowMs - measuredMs)
    // Output that waits for the disk or for replicas is not the reader's fault.
    keeper.isSlow = unsentBytes > 0 && keptBytes > keeper.bytesPerMs * SLOW_MS
  }
  keeper.measuredMs = nowMs
  keeper.movedBytes = movedBytes
}

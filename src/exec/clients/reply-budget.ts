// One bound on the memory that replies keep until their clients have read them. A reply gets its memory before its
// bytes are read, in turn, and waits if there is none. See docs/internals/execution.md#the-memory-of-replies.
//
// Output is freed as its client reads, but a snapshot only when its reply has got memory for all its output. So
// snapshots never take the share that output needs, and no reply can wait for itself.
//
// Invariants: (1) the sums are those of the keepers; (2) a client has one place in the queues at most.

import { assert } from '../../base/assert.js'
import { PageMiss } from '../../storage/cache/page-misses.js'
import type { ClientSession } from './session.js'

/** Each client may keep this much without a turn, and it does not count. */
export const FREE_REPLY_BYTES = 32 * 1024
/** Output up to this size has its own queue and share, so that it never waits for larger output. */
export const SMALL_REPLY_BYTES = 256 * 1024
const SMALL_SHARE = 1 / 8
/** What snapshots may always take, and what they may take while output does not need it. */
const SNAPSHOT_SHARE = { MIN: 1 / 4, MAX: 1 / 2 } as const
/** What replies may take that could do with less, but would be slower then. */
const OPTIONAL_SHARE = 1 / 2

/** A 'snapshot' is what a long reply keeps from its start. */
export type ReplyMemory = 'output' | 'snapshot'
type Lane = 'small' | 'large' | 'snapshot'

export interface ReplyBudgetHost {
  bytesMax(): number
  /** Of the pages that only replies keep in memory. */
  pinnedBytes(): number
}

/** Aborts a command whose reply has to wait for memory. It runs again when it has that. */
export class ReplyWait extends PageMiss {
  constructor(
    readonly memory: ReplyMemory,
    readonly bytes: number,
  ) {
    super([])
  }
}

/** A client whose replies keep something, or wait. */
export class Keeper {
  /** What counts against the bound, with what is granted. */
  readonly bytes = { output: 0, snapshot: 0 }
  /** Promised to a reply that is not written yet. */
  readonly granted = { output: 0, snapshot: 0 }
  turn: { readonly wait: ReplyWait; readonly resume: () => void } | undefined = undefined

  constructor(readonly session: ClientSession) {}
}

function laneOf(memory: ReplyMemory, bytes: number): Lane {
  return memory === 'snapshot' ? memory : bytes > SMALL_REPLY_BYTES ? 'large' : 'small'
}

function countedOf(bytes: number): number {
  return bytes > FREE_REPLY_BYTES ? Math.ceil(bytes) : 0
}

export class ReplyBudget {
  readonly keepers = new Set<Keeper>()
  /** Is called when there is a first keeper. */
  onUse: () => void = () => undefined
  /** The replies that wait for memory. */
  waiting = 0
  readonly #host: ReplyBudgetHost
  /** Each in the order of its turns. */
  readonly #queues: Record<Lane, Set<Keeper>> = { large: new Set(), small: new Set(), snapshot: new Set() }
  readonly #sums: Record<Lane, number> = { large: 0, small: 0, snapshot: 0 }

  constructor(host: ReplyBudgetHost) {
    this.#host = host
  }

  /** What counts against the bound. */
  get bytes(): number {
    return this.#sums.small + this.#sums.large + this.#snapshotBytes
  }

  get #snapshotBytes(): number {
    return this.#sums.snapshot + this.#host.pinnedBytes()
  }

  get bytesMax(): number {
    return this.#host.bytesMax()
  }

  /** What a reply may take now without a turn, if it could also be sent in small pieces. */
  get room(): number {
    return Math.max(this.waiting > 0 ? 0 : this.bytesMax * OPTIONAL_SHARE - this.bytes, FREE_REPLY_BYTES)
  }

  /** Changed pages cost a reply nothing while their trees have them too, so they need a turn only once many do not. */
  get countsPins(): boolean {
    return this.#host.pinnedBytes() > this.bytesMax * SNAPSHOT_SHARE.MIN
  }

  /** Promises `bytes` to the client's next reply or piece, until written(). Or returns what to wait() for. */
  take(session: ClientSession, memory: ReplyMemory, bytes: number): ReplyWait | undefined {
    const { keeper, transport } = session
    const grantedBytes = keeper?.granted[memory] ?? 0
    // A size that was estimated may turn out a little larger.
    if (bytes <= grantedBytes + FREE_REPLY_BYTES || transport.isOutputLost) return undefined
    const isNext = grantedBytes > 0 || this.#queues[laneOf(memory, bytes)].size === 0
    // One that has outgrown its turn asks for more, or it would lose its turn again and again.
    if (!isNext || !this.#fits(keeper, memory, bytes)) return new ReplyWait(memory, Math.max(bytes, 2 * grantedBytes))
    this.#grant(keeper ?? this.#add(session), memory, bytes)
    return undefined
  }

  /** @param resume is called when take() will succeed, or the client has gone. It must not run the reply itself. */
  wait(session: ClientSession, wait: ReplyWait, resume: () => void): void {
    const keeper = session.keeper ?? this.#add(session)
    assert(keeper.turn === undefined, 'a client waits for one turn at a time')
    keeper.turn = { wait, resume }
    this.#queues[laneOf(wait.memory, wait.bytes)].add(keeper)
    this.waiting++
    keeper.granted.output = keeper.granted[wait.memory] = 0
    this.note(session)
  }

  /** The client's reply has taken what was promised to it. */
  written(session: ClientSession): void {
    const { keeper } = session
    if (keeper !== undefined) keeper.granted.output = keeper.granted.snapshot = 0
    this.note(session)
  }

  /** Call when the client's output has grown large or has got stuck, and on each change while it has a keeper. */
  note(session: ClientSession): void {
    const hasLeft = session.closed || session.transport.isOutputLost
    const keeps = !hasLeft && (session.longReply !== undefined || session.replyBytes > 0)
    if (!keeps && session.keeper === undefined) return
    const keeper = session.keeper ?? this.#add(session)
    const { granted } = keeper
    if (hasLeft && keeper.turn !== undefined) this.#endTurn(keeper)
    if (hasLeft) granted.output = granted.snapshot = 0
    this.#countOutput(keeper, hasLeft ? 0 : session.replyBytes)
    this.#countSnapshot(keeper, hasLeft ? 0 : (session.longReply?.cost.ownBytes ?? 0))
    if (!keeps && keeper.turn === undefined && granted.output + granted.snapshot === 0) {
      this.keepers.delete(keeper)
      session.keeper = undefined
    }
    if (this.waiting > 0) this.#serve()
  }

  #add(session: ClientSession): Keeper {
    const keeper = (session.keeper = new Keeper(session))
    if (this.keepers.add(keeper).size === 1) this.onUse()
    return keeper
  }

  /** This runs after each command of a long pipeline, where a field that is chosen by its name would be slow. */
  #countOutput({ bytes, granted }: Keeper, usedBytes: number): void {
    this.#addOutput(bytes.output, -1)
    bytes.output = countedOf(usedBytes + granted.output)
    this.#addOutput(bytes.output, 1)
  }

  #addOutput(bytes: number, sign: 1 | -1): void {
    if (laneOf('output', bytes) === 'large') this.#sums.large += sign * bytes
    else this.#sums.small += sign * bytes
  }

  #countSnapshot({ bytes, granted }: Keeper, usedBytes: number): void {
    this.#sums.snapshot -= bytes.snapshot
    bytes.snapshot = countedOf(usedBytes + granted.snapshot)
    this.#sums.snapshot += bytes.snapshot
  }

  /** What exceeds the whole share of its lane fits when no other client has anything of that share. */
  #fits(keeper: Keeper | undefined, memory: ReplyMemory, bytes: number): boolean {
    const [{ bytesMax }, { small, large }, snapshots] = [this, this.#sums, this.#snapshotBytes]
    const [snapshotsMin, snapshotsMax] = [bytesMax * SNAPSHOT_SHARE.MIN, bytesMax * SNAPSHOT_SHARE.MAX]
    const ownBytes = keeper?.bytes[memory] ?? 0
    const moreBytes = bytes - (keeper?.granted[memory] ?? 0)
    const lane = laneOf(memory, bytes)
    if (lane === 'snapshot') {
      const share = Math.min(Math.max(bytesMax - small - large, snapshotsMin), snapshotsMax)
      return snapshots + moreBytes <= share || snapshots === ownBytes
    }
    const outputMax = bytesMax - Math.min(Math.max(snapshots, snapshotsMin), snapshotsMax)
    const smallShare = bytesMax * SMALL_SHARE
    if (lane === 'small')
      return (
        small + moreBytes <= smallShare || (this.#queues.large.size === 0 && small + large + moreBytes <= outputMax)
      )
    const isAlone = large === (laneOf(memory, ownBytes) === lane ? ownBytes : 0)
    return isAlone || Math.max(small, smallShare) + large + moreBytes <= outputMax
  }

  #serve(): void {
    for (const queue of Object.values(this.#queues)) {
      for (const keeper of queue) {
        const { memory, bytes } = keeper.turn!.wait
        if (!this.#fits(keeper, memory, bytes)) break
        this.#grant(keeper, memory, bytes)
        this.#endTurn(keeper)
      }
    }
  }

  #grant(keeper: Keeper, memory: ReplyMemory, bytes: number): void {
    const usedBytes = Math.max(keeper.bytes[memory] - keeper.granted[memory], 0)
    keeper.granted[memory] = bytes
    if (memory === 'output') this.#countOutput(keeper, usedBytes)
    else this.#countSnapshot(keeper, usedBytes)
  }

  #endTurn(keeper: Keeper): void {
    const { wait, resume } = keeper.turn!
    this.#queues[laneOf(wait.memory, wait.bytes)].delete(keeper)
    this.waiting--
    keeper.turn = undefined
    resume()
  }
}

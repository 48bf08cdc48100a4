// The registry of shards in memory. As durable as the process: for tests and programs without a
// server.

import type { Clock } from 'millrace-shared/clock'
import { EPOCH_ID_BYTES, randomEpochId } from './boundary.js'
import type { EpochBoundary, EpochEvent, ShardSplitBoundary } from './boundary.js'
import { LANES } from './lane.js'
import { Fenced, Malformed, SeqOverflow } from './mailbox-error.js'
import { mailboxSeq, SHARD_EPOCH_MAX } from './mailbox-seq.js'
import type { MemoryShard, MemoryShards } from './memory-shards.js'
import { checkedRaise, checkedSplit, checkSplitOffset } from './redis-registry.js'
import type { Ownership, RaiseOptions, ShardRegistry, ShardState, SplitRequest } from './shard-registry.js'
import { highestOf, lowestOf } from './watermarks.js'

export class MemoryRegistry implements ShardRegistry {
  readonly #shards: MemoryShards
  readonly #clock: Clock
  constructor(shards: MemoryShards, clock: Clock) {
    this.#shards = shards
    this.#clock = clock
  }

  async takeOver(shard: number, owner: string, options: RaiseOptions = {}): Promise<Ownership> {
    if (owner === '') throw new Malformed('an owner needs a name')
    const state = this.#shards.of(shard)
    checkExpected(shard, state, options)
    if (!state.isWaiting) this.#raise(shard, state, 'E1')
    state.owner = owner
    state.isWaiting = false
    const boundary = state.boundaries.pop()!
    state.boundaries.push({ ...boundary, id: boundary.id + halfEpochId() })
    return { shard, epoch: state.epoch, owner, start: boundary.start }
  }

  async raise(shard: number, kind: Exclude<EpochEvent, 'E1'>, options: RaiseOptions = {}): Promise<number> {
    const state = this.#shards.of(shard)
    checkExpected(shard, state, options)
    this.#raise(shard, state, kind)
    return state.epoch
  }

  async fence(shard: number, minEpoch = 0): Promise<number> {
    const state = this.#shards.of(shard)
    if (state.isWaiting && state.epoch >= minEpoch) return state.epoch
    state.epoch = Math.max(state.epoch, minEpoch)
    this.#raise(shard, state, 'E1')
    return state.epoch
  }

  async split(request: SplitRequest, options: RaiseOptions = {}): Promise<ShardSplitBoundary> {
    const { oldShard, newShard, lanes, splitAtOffset } = checkedSplit(request)
    const state = this.#shards.of(oldShard)
    const expectedEpoch = checkedRaise(options).expectedEpoch ?? state.epoch
    checkExpected(oldShard, state, { expectedEpoch })
    checkSplitOffset(request, state.lanes)
    const target = this.#shards.of(newShard)
    this.#raise(newShard, target, 'E2')
    const newEpoch = target.epoch
    const splitAt = mailboxSeq(expectedEpoch, splitAtOffset)
    const sorted = [...lanes].sort((a, b) => a - b)
    const split = { oldShard, newShard, lanes: sorted, splitAt, newEpoch, atMs: this.#clock.nowMs() }
    this.#raise(oldShard, state, 'E2')
    state.splits.push(split)
    return split
  }

  async state(shard: number): Promise<ShardState> {
    const { epoch, owner, isWaiting } = this.#shards.of(shard)
    return { shard, epoch, owner, isWaiting }
  }

  async epochId(shard: number, epoch: number): Promise<string | undefined> {
    return this.#shards.of(shard).boundaries.findLast(boundary => boundary.epoch === epoch)?.id
  }

  async boundaries(shard: number): Promise<EpochBoundary[]> {
    return [...this.#shards.of(shard).boundaries]
  }

  async splits(shard: number): Promise<ShardSplitBoundary[]> {
    return [...this.#shards.of(shard).splits]
  }

  #raise(shard: number, state: MemoryShard, kind: EpochEvent): void {
    if (state.epoch >= SHARD_EPOCH_MAX) throw new SeqOverflow(`shard ${shard}: the shard has used all its epochs`)
    const lowest = lowestOf(state.lanes) ?? -1
    const highest = highestOf(state.lanes)
    const isNewLog = kind === 'E3' || kind === 'E4'
    const previousEpoch = state.epoch
    state.epoch++
    state.owner = ''
    state.isWaiting = true
    state.boundaries.push({
      shard,
      epoch: state.epoch,
      kind,
      atMs: this.#clock.nowMs(),
      previousEpoch,
      previousEnd: highest === undefined ? undefined : mailboxSeq(previousEpoch, highest),
      start: mailboxSeq(state.epoch, isNewLog ? 0 : lowest + 1),
      id: halfEpochId(),
    })
    for (const [id, offset] of state.dispatches) if (offset > lowest) state.dispatches.delete(id)
    if (!isNewLog) return
    for (const id of state.dispatches.keys()) state.earlierDispatches.add(id)
    state.dispatches.clear()
    state.lanes = Array.from({ length: LANES }, () => undefined)
  }
}

function halfEpochId(): string {
  return randomEpochId().slice(EPOCH_ID_BYTES)
}

function checkExpected(shard: number, state: MemoryShard, options: RaiseOptions): void {
  const { expectedEpoch } = checkedRaise(options)
  if (expectedEpoch === undefined || expectedEpoch === state.epoch) return
  throw new Fenced(`shard ${shard}: epoch ${expectedEpoch} is not the current one, which is ${state.epoch}`)
}

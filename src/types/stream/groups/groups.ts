// The consumer groups of a stream in pages.

import { assert } from '../../../base/assert.js'
import { unlessCorrupt } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Count } from '../count.js'
import { ConsumerGroup } from './group.js'
import type { GroupStream } from './group-stream.js'
import { encodeFigures, StoredFigures } from './group-figures.js'
import type { GroupFigures, GroupFilter } from './group-figures.js'
import { PartTable } from '../part-table.js'

/** Whoever asks wants to know whether it is much. */
const CHUNKS_REPORTED = 1000
const COUNTED_AT_ONCE = 256
const RANGES_PER_VISIT = 1024
/** Steady DELREF deletions outdate the counts as fast as they are made, so counting then stops yielding. */
const COUNTING_ROUNDS_MAX = 2

export class Groups extends PartTable<ConsumerGroup, GroupStream> {
  #countingRuns = 0

  protected get kind(): 'group' {
    return 'group'
  }

  /** A group created with its stream takes the id after those of the stream and its tree. */
  protected override get likelyId(): number {
    return this.parent.object.id + 2
  }

  protected decode(key: Buffer, value: Buffer): ConsumerGroup {
    return ConsumerGroup.decode(this.parent, key, value)
  }

  protected override isKnownDirty(group: ConsumerGroup): boolean {
    return group.dirtyEpoch !== 0 || !group.object.unloadable
  }

  protected figuresOf(group: ConsumerGroup): number[] {
    return encodeFigures(group, group.pendingTo, Number(group.position ?? 0))
  }

  /** Visits the figures of all groups, the loaded ones first. `visit` must not load any. */
  eachFigures(visit: (figures: GroupFigures) => void): void {
    this.open()
    for (const group of this.loaded()) visit(group)
    const stored = new StoredFigures()
    this.eachUnloaded((number, figures, at) => visit(stored.moveTo(number, figures, at)))
  }

  numbersWhere(filter: GroupFilter): number[] {
    const numbers: number[] = []
    this.eachFigures(figures => void (filter(figures) && numbers.push(figures.number)))
    return numbers
  }

  /** Loads them, so there should be few. */
  withNumbers(numbers: readonly number[]): ConsumerGroup[] {
    this.load(numbers.filter(number => this.loadedWithId(number) === undefined))
    return numbers.map(number => this.loadedWithId(number)!)
  }

  /** As visit(), for each group that `filter` lets pass, without a pause. */
  visitWhere(filter: GroupFilter, visit: (group: ConsumerGroup) => void): void {
    for (const number of this.numbersWhere(filter)) this.visit(number, visit)
  }

  /** Makes each `pendingAtMost` exact. The figures keep its progress. @throws PageMiss */
  countPending(): void {
    const { dropped, rows } = this.parent
    if (dropped.size === 0) return
    const stale = this.numbersWhere(figures => figures.pendingAtMost > 0 && figures.countedEpoch !== dropped.epoch)
    // A group whose count needs no read still costs a look at all that was dropped.
    const atOnce = Math.ceil(COUNTED_AT_ONCE / (1 + dropped.size / RANGES_PER_VISIT))
    const isRetried = ++this.#countingRuns <= (COUNTING_ROUNDS_MAX * this.size) / atOnce
    for (const [i, number] of stale.entries()) {
      if (i === atOnce && isRetried) rows.misses.yield()
      this.visit(number, group => group.countPendingLeft())
    }
    this.#countingRuns = 0
  }

  memoryUsage(): number {
    let bytes = 0
    this.eachFigures(figures => (bytes += figures.memoryUsage()))
    return bytes
  }

  /** How many objects there are to be dropped, as far as it is known, and not much further than CHUNKS_REPORTED. */
  get dropEffort(): number {
    let chunks = this.size
    if (chunks === 0 || chunks > CHUNKS_REPORTED) return chunks
    const groups = this.dropping ? this.loaded() : unlessCorrupt(() => this.values(), undefined)
    if (groups === undefined) return CHUNKS_REPORTED
    for (const group of groups) chunks += group.dropEffort - 1
    return chunks
  }

  /** Drops about `max` of them, which nobody uses any more. The caller has marked the stream dirty. */
  dropSome(max: number): void {
    let left = max
    for (const group of this.drain()) {
      const chunks = group.dropEffort
      if (chunks <= left) group.drop()
      else if (group.dropSome(left)) return
      this.remove(group)
      left -= chunks
      if (left <= 0) return
    }
    this.drained()
  }

  /** Drops all that are left; nobody uses them afterwards. @throws CorruptionError behind those that can be read */
  drop(): void {
    for (const group of this.drain()) group.drop()
  }

  create(name: string, lastDeliveredId: StreamId, entriesRead: Count | undefined): ConsumerGroup {
    const known = this.get(name)
    assert(known === undefined, 'the group is new')
    const group = ConsumerGroup.create(this.parent, name, lastDeliveredId, entriesRead)
    this.insert(group)
    return group
  }

  /** Deletes the row of a group that was dropped, or that another stream takes over next. */
  remove(group: ConsumerGroup): void {
    this.parent.rows.markDirty(group)
    group.removed = true
    this.erase(group)
  }

  /** Takes over what `group`, which was removed from its own stream, holds; there is no group of its name. */
  takeOver(group: ConsumerGroup): void {
    this.insert(group.handOver(this.parent))
  }

  destroy(group: ConsumerGroup): void {
    group.drop()
    this.remove(group)
  }
}

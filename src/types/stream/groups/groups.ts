// The consumer groups of a stream.

import { assert } from '../../../base/assert.js'
import { unlessCorrupt } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Count } from '../count.js'
import { ConsumerGroup } from './group.js'
import type { GroupStream } from './group-stream.js'
import { forgetSearches } from './group-search.js'
import { PartTable } from '../part-table.js'

/** Whoever asks wants to know whether it is much. */
const CHUNKS_REPORTED = 1000

export class Groups extends PartTable<ConsumerGroup, GroupStream> {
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

  protected figuresOf(group: ConsumerGroup): number[] {
    const bytes = group.memoryUsage()
    return [Math.floor(bytes / 2 ** 32), bytes % 2 ** 32]
  }

  memoryUsage(): number {
    let bytes = 0
    this.eachUnloaded((_id, figures, at) => (bytes += figures[at] * 2 ** 32 + figures[at + 1]))
    for (const group of this.loaded()) bytes += group.memoryUsage()
    return bytes
  }

  protected override onUnloaded(): void {
    forgetSearches(this.parent)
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

// Copies the groups of a stream that goes on changing. A group is copied as a unit, with its consumers, its PEL and its
// extension. If it changes meanwhile or afterwards, a later pass replaces the unit.

import { assert } from '../../../base/assert.js'
import type { KeyValue } from '../../key-value.js'
import type { ConsumerGroup } from '../groups/group.js'
import { GroupWalk } from '../groups/group-walk.js'
import { PEL_RECORD_BYTES } from '../pel/pel-record.js'
import type { CopiedStream } from './copied-stream.js'
import type { CopyStep, PartCopy } from './copy-step.js'

export interface GroupsHost {
  /** Is shown each group before it is copied, and may throw. */
  admit(group: ConsumerGroup): void
  freeLazily(rest: KeyValue): void
}

/** As PartCopy.advance(), for the extension of a group. The group has not changed since its copy was created. */
export type CopyExtension = (source: ConsumerGroup, target: ConsumerGroup, step: CopyStep) => boolean

/** What these cost, as a number of pending entries. */
const ROWS = { group: 4, consumer: 2 } as const

export class GroupsCopy implements PartCopy {
  readonly walk: GroupWalk
  readonly #source: CopiedStream
  readonly #target: CopiedStream
  readonly #host: GroupsHost
  readonly #copyExtension: CopyExtension
  /** The group that is partly copied. */
  #open: { readonly name: string; readonly consumers: Float64Array } | undefined
  /** Every group has caught up with the references that were dropped until then. */
  readonly #droppedEpoch: number

  constructor(source: CopiedStream, target: CopiedStream, host: GroupsHost, copyExtension: CopyExtension) {
    this.#source = source
    this.#target = target
    this.#host = host
    this.#copyExtension = copyExtension
    this.walk = new GroupWalk(source.groupTable)
    this.#droppedEpoch = source.dropped.epoch
  }

  beginPass(): void {
    this.walk.beginPass()
  }

  advance(step: CopyStep): boolean {
    const { walk } = this
    const name = this.#open?.name ?? walk.name
    if (name === undefined) return true
    const group = this.#source.groupTable.get(name)
    group?.catchUp()
    if (this.#open === undefined) this.#begin(name, group, step)
    else if (walk.changed.has(name)) return this.#next()
    const isCopied = group === undefined || this.#fill(group, step)
    // Reading writes the group's recent deliveries back, which is no change.
    walk.changed.delete(name)
    return isCopied && this.#next()
  }

  /** The source's groups drop these references when they are next used, and so do those of the copy. */
  finish(): void {
    for (const { first, last, epoch } of this.#source.dropped.ranges) {
      if (epoch > this.#droppedEpoch) this.#target.noteDropped(dropped => dropped.addRange(first, last))
    }
  }

  #next(): false {
    this.#open = undefined
    this.walk.next()
    return false
  }

  #begin(name: string, group: ConsumerGroup | undefined, step: CopyStep): void {
    const target = this.#target
    if (group !== undefined) this.#host.admit(group)
    const consumers = group?.consumerNumbers()
    const outdated = target.groupTable.get(name)
    step.write({ rows: ROWS.group + Math.min(outdated?.consumerCount ?? 0, step.rowsLeft) }, () => {
      if (outdated !== undefined) target.destroyGroup(name, rest => this.#host.freeLazily(rest))
      if (group !== undefined)
        target.createGroup(name, group.lastDeliveredId, group.entriesRead).restoreCounters(group.counters)
    })
    this.#open = consumers && { name, consumers }
    this.walk.changed.delete(name)
  }

  /** True when the copy of the group is complete. What the copy has tells where to go on. */
  #fill(group: ConsumerGroup, step: CopyStep): boolean {
    const copy = this.#target.groupTable.get(group.name)!
    const { consumers } = this.#open!
    while (copy.consumerCount < consumers.length && !step.isOver) {
      const consumer = group.storedConsumer(consumers[copy.consumerCount])
      step.write({ rows: ROWS.consumer, bytes: consumer.name.length }, () => {
        const added = copy.addConsumer(consumer.number, consumer.name, consumer.seenMs)
        if (consumer.activeMs !== undefined) added.setActive(consumer.activeMs)
      })
    }
    if (copy.consumerCount < consumers.length) return false
    if (copy.pendingCount === group.pendingCount) {
      return group.extensionRecord === undefined || this.#copyExtension(group, copy, step)
    }
    const [page] = group.pendingRecords(copy.pendingCount)
    assert(page !== undefined, 'a PEL that has not changed has the rest of its records')
    const records = page.subarray(0, step.rowsLeft * PEL_RECORD_BYTES)
    step.write({ rows: records.length / PEL_RECORD_BYTES }, () => copy.restorePending(records))
    return false
  }
}

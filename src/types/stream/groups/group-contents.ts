// What a consumer group holds: its consumers and its PEL, both opened on the first use. They belong to the group's own
// object in the store, so they stay what they are when another group takes over.

import type { Mutable } from 'millrace-shared/mutable'
import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import { ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { decodeRoot, treeIdOfRoot } from '../../../storage/btree/tree-root.js'
import { StoreObject } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { CONSUMER_BYTES } from './consumer.js'
import type { Consumer, ConsumerParent } from './consumer.js'
import { Consumers } from './consumers.js'
import { Pel } from '../pel/pel.js'
import { pelCodec } from '../pel/pel-record.js'
import type { PelObserver, Releases } from '../pel/pending.js'
import type { GroupRow } from './group-row.js'

const OWNED_BYTES = 16
const RECORD_BYTES = 36
const ignore = (): void => undefined

/** What the group's row says of it. */
export type StoredContents = Pick<
  GroupRow,
  'consumers' | 'nextConsumer' | 'pending' | 'released' | 'nextRelease' | 'pelRoot'
>

const NOTHING: StoredContents = {
  consumers: 0,
  nextConsumer: 1,
  pending: 0,
  released: 0,
  nextRelease: 1,
  pelRoot: undefined,
}

export class GroupContents implements ConsumerParent {
  /** Called before what stored() gives changes. */
  onChange: () => void = ignore
  readonly releases: Releases
  readonly #consumers: Consumers
  /** The number of the next consumer. onChange() precedes its change. */
  nextConsumer: number
  readonly pelIfOpen: Pel | undefined = undefined
  /** Root of the PEL as it was stored; undefined when there is none, or the PEL is open. */
  pelRoot: Buffer | undefined
  #observer: PelObserver | undefined
  #pendingStored: number
  #storedFrom: StreamId | undefined = undefined

  constructor(
    readonly rows: Rows,
    readonly object: StoreObject,
    stored: StoredContents = NOTHING,
  ) {
    this.#consumers = new Consumers(this, stored.consumers)
    this.nextConsumer = stored.nextConsumer
    this.pelRoot = stored.pelRoot
    this.#pendingStored = stored.pending
    this.releases = { count: stored.released, next: stored.nextRelease }
  }

  /** For the group's row. */
  stored(): StoredContents {
    return {
      consumers: this.consumerCount,
      nextConsumer: this.nextConsumer,
      pending: this.pendingCount,
      released: this.releases.count,
      nextRelease: this.releases.next,
      pelRoot: this.pelIfOpen?.encodeRoot() ?? this.pelRoot,
    }
  }

  get pendingCount(): number {
    return this.pelIfOpen?.count ?? this.#pendingStored
  }

  /** No pending entry has a lower ID. Reads nothing. */
  get pendingFrom(): StreamId {
    if (this.pelIfOpen !== undefined) return this.pelIfOpen.lowerBound
    return (this.#storedFrom ??= this.#firstSeparator() ?? ID_MIN)
  }

  #firstSeparator(): StreamId | undefined {
    const root = this.pelRoot
    return root && unlessCorrupt(() => decodeRoot(root, pelCodec, this.object).blocks[0]?.firstKey, undefined)
  }

  get consumerCount(): number {
    return this.#consumers.size
  }

  /** Whether there is a tree of records, open or not. */
  get hasPel(): boolean {
    return this.pelIfOpen !== undefined || this.pelRoot !== undefined
  }

  consumersToCopy(intactOnly: boolean): Iterable<Consumer> {
    return intactOnly ? this.#consumers.intact() : this.#consumers.toCopy()
  }

  /** Does not scan the consumers, of which there may be very many. */
  pendingRecords(from: number): Iterable<Buffer> {
    return (this.pelIfOpen ?? this.#openPel(this.#consumers)).pageBodies(from)
  }

  /** The caller has called onChange(). */
  restoreCounters({ nextConsumer, nextRelease }: Pick<StoredContents, 'nextConsumer' | 'nextRelease'>): void {
    this.nextConsumer = nextConsumer
    this.releases.next = nextRelease
  }

  consumers(): Consumers {
    this.#consumers.open()
    return this.#consumers
  }

  pel(): Pel {
    return this.pelIfOpen ?? this.#openPel(this.consumers())
  }

  writeBackRecent(): void {
    this.pelIfOpen!.writeBack()
  }

  observePel(observer: PelObserver | undefined): void {
    this.#observer = observer
    if (this.pelIfOpen !== undefined) this.pelIfOpen.observer = observer
  }

  #openPel(this: Mutable<GroupContents>, consumers: Consumers): Pel {
    const pel = new Pel(this, consumers, this.releases, () => this.onChange(), this.pelRoot)
    if (pel.count !== this.#pendingStored) {
      pel.release()
      throw new CorruptionError(`group ${this.object.id} and its PEL disagree about the number of pending entries`)
    }
    this.pelRoot = undefined
    pel.observer = this.#observer
    return (this.pelIfOpen = pel)
  }

  unload(): void {
    this.#consumers.unload()
    this.pelIfOpen?.release()
  }

  /** Drops the object with all of it. */
  drop(): void {
    // Only a PEL that was stored empty and never opened proves that no tree has a page: without any PEL, dropSome()
    // may have left consumers that still own some.
    const treeIds = this.pelRoot !== undefined && this.pendingCount === 0 ? [] : this.#releaseTrees()
    this.#consumers.release()
    this.rows.drop(this.object, treeIds)
  }

  /** Drops the records, then about `max` consumers; false when none is left. */
  dropSome(max: number): boolean {
    if (this.consumerCount === 0) return false
    this.onChange()
    this.pelIfOpen?.clear()
    const id = this.#storedTreeId
    if (id !== undefined) this.rows.drop(new StoreObject(id), [id])
    this.releases.count = 0
    this.pelRoot = undefined
    this.#pendingStored = 0
    let left = max
    for (const consumer of this.#consumers.drain()) {
      if (left-- <= 0) return true
      unlessCorrupt(() => consumer.dropTree(), undefined)
      this.#consumers.delete(consumer)
    }
    this.#consumers.drained()
    return false
  }

  /** Takes the pages of PEL and consumers out of the cache; the ids of the trees, as far as they are not corrupt. */
  #releaseTrees(): number[] {
    const treeIds = [this.pelIfOpen?.treeId ?? this.#storedTreeId]
    this.pelIfOpen?.release()
    const releaseConsumers = (): void => {
      for (const consumer of this.#consumers.drain()) {
        treeIds.push(unlessCorrupt(() => consumer.releaseTree(), undefined))
        consumer.release()
      }
    }
    if (this.consumerCount > 0) unlessCorrupt(releaseConsumers, undefined)
    return treeIds.filter(id => id !== undefined)
  }

  /** Undefined also if the root is corrupt. */
  get #storedTreeId(): number | undefined {
    return this.pelRoot && unlessCorrupt(() => treeIdOfRoot(this.pelRoot!), undefined)
  }

  memoryUsage(): number {
    return this.consumerCount * CONSUMER_BYTES + this.pendingCount * (RECORD_BYTES + OWNED_BYTES)
  }
}

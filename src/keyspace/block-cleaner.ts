// Reclaims the space of dead records: it marks the live records of sparse blocks dirty, so that the next checkpoint
// moves them and deletes the blocks. It needs no state of its own in the store, and a crash only undoes its last round.

import { unlessCorrupt } from '../base/errors.js'
import { MovedRun, RUN_OBJECT_BYTES } from '../storage/deltas/run-row.js'
import { blockKey } from '../storage/packed/block-format.js'
import type { KeyListReader } from '../storage/packed/block-format.js'
import type { PackedStore } from '../storage/packed/packed-store.js'
import { StoredBlock } from '../storage/packed/stored-blocks.js'
import type { Steps } from '../base/steps.js'
import { Table } from '../storage/row.js'
import { hashBytes } from './key-hash.js'
import { Mark, NO_RECORD } from './key-records.js'
import type { GenerationContext } from './generation.js'

/** Dead records may take this share of the live ones, and so many bytes more. */
export interface GarbageLimit {
  readonly share: number
  readonly bytes: number
}

export interface SparseBlock {
  readonly number: number
  readonly serial: number
}

const BLOCKS_PER_FETCH = 32
/** A round ends this far below the limit, so that the next one is not due at once. */
const TARGET_SHARE = 0.85
/** After so many rounds, blocks that could not be read are tried again, because a device may recover. */
const RETRY_ROUNDS = 64

export class BlockCleaner {
  readonly #context: GenerationContext
  readonly #store: PackedStore
  /** Serials of blocks with a live record that cannot be read. */
  readonly #stuck = new Set<number>()
  #rounds = 0

  constructor(context: GenerationContext, store: PackedStore) {
    this.#context = context
    this.#store = store
  }

  /** The blocks to clean now, whose live records take about `bytesMax` at most, and whether that is too few. */
  choose({ share, bytes }: GarbageLimit, bytesMax: number): { blocks: SparseBlock[]; isPartial: boolean } {
    if (++this.#rounds % RETRY_ROUNDS === 0) this.#stuck.clear()
    const { table, dirtyBytes, snapshotBytes } = this.#store
    // Dirty records are live too, although their stored copies are not.
    const allowed = (table.liveWeight + dirtyBytes + snapshotBytes) * share + bytes
    let excess = table.weight - table.liveWeight - allowed
    if (excess <= 0) return { blocks: [], isPartial: false }
    excess += allowed * (1 - TARGET_SHARE)
    const isReadable = (block: number): boolean =>
      table.isStored(block) && !this.#stuck.has(table.groupOf(block).serialOf(block))
    const blocks: SparseBlock[] = []
    // While the limit is exceeded, some block is below the mean.
    for (const number of table.sparsest(bytesMax, 1 / (1 + share * TARGET_SHARE), isReadable)) {
      const group = table.groupOf(number)
      blocks.push({ number, serial: group.serialOf(number) })
      if ((excess -= group.weightOf(number) - group.liveWeightOf(number)) <= 0) break
    }
    return { blocks, isPartial: excess > 0 }
  }

  /**
   * Each step runs between commands, and may give the rows to fetch before the next. False if it has stopped early,
   * because the records that it moved take `bytesMax` in memory.
   */
  *clean(blocks: readonly SparseBlock[], bytesMax: number): Steps<boolean> {
    let movedBytes = 0
    for (let at = 0; at < blocks.length; at += BLOCKS_PER_FETCH) {
      const some = blocks.slice(at, at + BLOCKS_PER_FETCH)
      yield some.flatMap(({ number }) => [
        { table: Table.KeyLists, key: blockKey(number) },
        { table: Table.Records, key: blockKey(number), bytes: this.#store.blockBytes },
      ])
      for (const [i, block] of some.entries()) {
        if (movedBytes > bytesMax && at + i >= 2) return false
        const before = this.#dirtyBytes
        this.#clean(block)
        movedBytes += this.#dirtyBytes - before
        yield
      }
    }
    return true
  }

  get #dirtyBytes(): number {
    return this.#store.dirtyBytes + this.#store.deltas.dirtyBytes
  }

  #clean({ number, serial }: SparseBlock): void {
    const { table } = this.#store
    if (!table.has(number) || table.groupOf(number).serialOf(number) !== serial) return
    const block = new StoredBlock(this.#context.rows, number, table.groupOf(number))
    const moveAll = (): boolean => {
      let isWhole = true
      for (const keys = block.keys(); block.nextLive(keys);) {
        if (!(block.hasRuns ? this.#moveRun(block, keys) : this.#moveRecord(block, keys))) isWhole = false
      }
      return isWhole
    }
    if (!unlessCorrupt(moveAll, false)) this.#stuck.add(serial)
  }

  /** False if it could not be read. */
  #moveRun(block: StoredBlock, { bytes, nameAt, nameBytes, serial, place, storedBytes }: KeyListReader): boolean {
    const changes = unlessCorrupt(() => block.record(place, storedBytes), undefined)
    if (changes === undefined) return false
    const old = { block: block.number, serial, place, storedBytes }
    this.#context.rows.markDirty(new MovedRun(bytes.subarray(nameAt, nameAt + nameBytes), changes, old))
    this.#store.deltas.hold(changes.length + RUN_OBJECT_BYTES)
    return true
  }

  /** As #moveRun(). */
  #moveRecord(block: StoredBlock, keys: KeyListReader): boolean {
    const { bytes, nameAt, nameBytes, place, storedBytes } = keys
    const generation = this.#context.generations.get(keys.generation)
    if (generation === undefined) return true
    const ref = generation.directory.findBytes(hashBytes(bytes, nameAt, nameBytes), bytes, nameAt, nameBytes)
    if (ref === NO_RECORD || !generation.directory.records.has(ref, Mark.Packed)) return true
    const stored = generation.packed.storedPlaceOf(ref)
    if (stored.block !== block.number || stored.place !== place) return true
    return unlessCorrupt(() => (generation.packed.rewrite(ref, () => block.record(place, storedBytes)), true), false)
  }
}

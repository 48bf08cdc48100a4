// Repairs the shared blocks of a store. A packed record is whole or lost; no older one ever takes its place. A stream
// whose record is whole loses only the entries of its corrupt chunks.

import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import { quoted } from '../../integrity/finding-text.js'
import type { Finding } from '../../integrity/key-check.js'
import { packedValueOf } from '../../keyspace/stored-keys.js'
import { DeltaBlocks } from '../../storage/deltas/delta-blocks.js'
import { RunImage } from '../../storage/deltas/run-row.js'
import { readRun, storedDeltas } from '../../storage/deltas/stored-delta.js'
import type { Environment } from '../../storage/lmdb/environment.js'
import { weightOf } from '../../storage/packed/block-format.js'
import { BlockGroup } from '../../storage/packed/block-group.js'
import { BlockTable, readGroup } from '../../storage/packed/block-table.js'
import type { PutRow } from '../../storage/packed/block-table.js'
import { StoredBlock } from '../../storage/packed/stored-blocks.js'
import { BorrowedImage, Table } from '../../storage/row.js'
import type { KeyValue } from '../../types/key-value.js'
import type { RepairRows } from './repair-rows.js'

/** A stream that was taken out of its block because of a corrupt chunk. It needs a directory row. */
export interface RescuedStream {
  readonly generation: number
  readonly name: string
  readonly expireAtMs: number
  readonly value: KeyValue
}

export class BlockRepair {
  readonly rescued: RescuedStream[] = []
  /** The values that were taken out of their blocks, by generation and name. */
  readonly #taken = new Map<string, KeyValue>()
  readonly #environment: Environment
  readonly #rows: RepairRows
  readonly #done: string[]
  readonly #table = new BlockTable()

  constructor(environment: Environment, rows: RepairRows, done: string[]) {
    this.#environment = environment
    this.#rows = rows
    this.#done = done
  }

  /** Removes corrupt records, and those of keys that also have a directory row: see take(). */
  run(findings: readonly Finding[]): void {
    const table = this.#table
    table.load(this.#environment, (_, number) => this.#group(number))
    const corrupt = new Set(findings.map(({ record }) => record && `${record.block}:${record.index}`))
    const marked = new Set(
      findings.map(({ directoryKey, key }) => directoryKey && `${directoryKey.readUInt32BE()}:${key}`),
    )
    for (const number of table.blocks()) this.#block(number, corrupt, marked)
    this.#rescueRuns()
    for (const rows of [Table.Records, Table.KeyLists]) {
      for (const key of this.#environment.keys(rows)) {
        if (key.length !== 4 || !table.has(key.readUInt32BE())) this.#rows.put(rows, key, undefined)
      }
    }
    Array.from(table.encoding((rows, key, value) => this.#rows.put(rows, key, value as Buffer | undefined)))
  }

  /** What the block had of a key in quarantine, with rows of its own. */
  take(generation: number, name: string): KeyValue | undefined {
    const value = this.#taken.get(`${generation}:${name}`)
    return value?.type === 'stream' ? value.salvaged(() => undefined) : value?.paged!()
  }

  /** Writes deltas again whose runs are intact, but lie in blocks that have lost their key list or their group. */
  #rescueRuns(): void {
    const environment = this.#environment
    const blocks = new DeltaBlocks(this.#table, environment, { heldBytes: 0 })
    const put: PutRow = (table, key, value) =>
      this.#rows.put(table, key, value instanceof BorrowedImage ? value.whole() : value && Buffer.from(value))
    let count = 0
    for (const { key, runs, isHeld } of storedDeltas(environment, this.#table)) {
      if (isHeld) continue
      const changes = unlessCorrupt(
        () => Buffer.concat(runs.map(run => Buffer.from(readRun(environment, run)))),
        undefined,
      )
      if (changes === undefined) continue
      blocks.add(key, new RunImage(changes, changes.length, 0), put)
      count++
    }
    Array.from(blocks.finishing(put))
    if (count > 0) this.#done.push(`${count} deltas and chunks were moved out of damaged blocks`)
  }

  #group(number: number): BlockGroup {
    // Both copies are written anew.
    this.#table.markChanged(number)
    const group = unlessCorrupt(() => readGroup(this.#environment, number), undefined)
    if (group === undefined) this.#done.push(`block group ${number}: its keys are lost, and their names unknown`)
    return group ?? new BlockGroup()
  }

  #block(number: number, corrupt: ReadonlySet<unknown>, marked: ReadonlySet<unknown>): void {
    const table = this.#table
    const block = new StoredBlock(this.#environment, number, table.groupOf(number))
    try {
      for (const keys = block.keys(); block.nextLive(keys);) {
        if (block.hasRuns) continue
        const id = `${keys.generation}:${keys.name}`
        if (corrupt.has(`${number}:${keys.index}`)) {
          const { generation, name, expireAtMs, hasChunks } = keys
          const value = hasChunks ? unlessCorrupt(packedValueOf(this.#rows, block, keys), undefined) : undefined
          if (value !== undefined && marked.has(id)) this.#taken.set(id, value)
          else if (value !== undefined) this.rescued.push({ generation, name, expireAtMs, value })
          else if (!marked.has(id)) this.#done.push(`key ${quoted(name)}: nothing could be saved`)
        } else if (marked.has(id)) this.#taken.set(id, packedValueOf(this.#rows, block, keys)())
        else continue
        table.markDead(number, keys.index, weightOf(keys.storedBytes, keys.nameBytes))
      }
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      const count = table.groupOf(number).liveRecordsOf(number)
      if (!block.hasRuns) this.#done.push(`block ${number}: its ${count} keys are lost, and their names unknown`)
      table.remove(number)
    }
  }
}

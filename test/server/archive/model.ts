// Nodes that write an archive's files as a server does, in simulated time, and know what each position held.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { zstdCompressSync } from 'node:zlib'
import { readTimeline } from '../../../src/archive/catalog.js'
import { encodeBlock, encodeHeader } from '../../../src/archive/file-format.js'
import type { ShardNote } from '../../../src/archive/file-format.js'
import { baseName, segmentFileName, timelineName } from '../../../src/archive/names.js'
import { outdatedFiles } from '../../../src/archive/retention.js'
import type { ShardEvidence } from '../../../src/cluster/evidence/shard-evidence.js'
import { crc32c } from '../../../src/native/crc32c.js'
import { RECORD } from '../../../src/native/journal-write.js'
import type { Epoch } from '../../../src/storage/wal/history.js'
import { RecordBuffer } from '../../../src/storage/wal/journal-record.js'

export const INTERVAL_MS = 1000
const buffer = new RecordBuffer()

export interface Entry {
  readonly epoch: Epoch
  readonly ms: number
  readonly command: readonly string[]
}

/** The list `q` after these records. */
export function stateOf(journal: readonly Entry[]): string {
  const deleted = journal.findLastIndex(({ command }) => command[0] !== 'RPUSH')
  return journal
    .slice(deleted + 1)
    .flatMap(({ command }) => command.slice(2))
    .join(' ')
}

export class World {
  nowMs = Date.UTC(2020, 0)
  readonly nodes: ModelNode[] = []
  /** By timeline. */
  readonly journals = new Map<string, readonly Entry[]>()
  #ids = 0

  constructor(readonly archive: string) {}

  id(): string {
    return (++this.#ids).toString(16).padStart(8, '0')
  }

  /** One `archive-interval`, at the end of which every running node ships. */
  tick(): void {
    this.nowMs += INTERVAL_MS - (this.nowMs % INTERVAL_MS)
    for (const node of this.nodes.filter(({ isRunning }) => isRunning)) {
      node.replicate()
      node.ship()
    }
    this.nowMs += 10
  }
}

export class ModelNode {
  journal: Entry[] = []
  isRunning = true
  /** How far its clock is ahead. */
  offsetMs = 0
  primary: ModelNode | undefined
  timeline = ''
  readonly #world: World
  readonly #id: string
  #history: string
  #epoch: Epoch | undefined
  #primaryMs = 0
  #number = 0
  #serial = 0
  #shipped = 0
  #shards: ShardNote[] = []

  /** Starts as a primary, or as a replica without data. @param restored the records that it starts with */
  constructor(world: World, primary?: ModelNode, restored: readonly Entry[] = []) {
    this.#world = world
    this.#id = world.id()
    this.#history = restored[0]?.epoch.historyId ?? world.id()
    this.journal = [...restored]
    this.#primaryMs = primary === undefined ? this.clockMs : 0
    world.nodes.push(this)
    this.#begin()
    if (primary !== undefined) this.follow(primary)
  }

  get clockMs(): number {
    return this.#world.nowMs + this.offsetMs
  }

  write(...command: string[]): void {
    this.#world.nowMs += 3
    this.#epoch ??= {
      historyId: this.#history,
      number: (this.journal.at(-1)?.epoch.number ?? 0) + 1,
      id: this.#world.id(),
    }
    this.journal.push({ epoch: this.#epoch, ms: this.clockMs, command })
    this.#world.nowMs += 3
  }

  replicate(): void {
    if (this.primary?.isRunning === true) this.journal.push(...this.primary.journal.slice(this.journal.length))
  }

  promote(): void {
    this.#world.nowMs += 3
    this.primary = this.#epoch = undefined
    this.#primaryMs = this.clockMs
  }

  /** With a full sync, unless its records are the primary's first ones. */
  follow(primary: ModelNode): void {
    if (this.#primaryMs > 0 && this.isRunning) this.ship()
    else if (this.#primaryMs > 0) this.ship('idle', 0)
    this.isRunning = true
    this.#primaryMs = 0
    this.primary = primary
    if (this.#history === primary.#history && this.journal.every((one, i) => one === primary.journal[i])) return
    this.ship('idle', 0)
    this.#history = primary.#history
    this.journal = [...primary.journal]
    this.#begin()
  }

  stop(isClean: boolean): void {
    if (isClean) this.ship('stop')
    this.isRunning = false
    this.#epoch = undefined
  }

  note(evidence: ShardEvidence): void {
    this.#shards.push({ atMs: this.clockMs, evidence })
  }

  takeBase(): void {
    const name = baseName({ sequence: this.journal.length + 1, atMs: this.clockMs })
    writeFileSync(join(this.#world.archive, this.timeline, name), encodeHeader({ name, bytes: 0 }))
  }

  prune(retentionMs: number): void {
    const names = [...this.#world.journals.keys()].filter(name => name.split('-')[1] === this.#id)
    const own = names.map(name => readTimeline(this.#world.archive, name))
    for (const { path } of outdatedFiles(own, { nowMs: this.clockMs, retentionMs, intervalMs: INTERVAL_MS }))
      rmSync(path)
  }

  ship(kind: 'idle' | 'stop' = 'idle', readingMs = this.#readingMs): void {
    const hadNews = this.#shipped < this.journal.length
    while (this.#shipped < this.journal.length) {
      const { epoch } = this.journal[this.#shipped]
      const run = this.journal.slice(this.#shipped).filter(one => one.epoch === epoch)
      this.#append('data', run, this.#shipped + run.length === this.journal.length ? readingMs : 0)
    }
    if (kind === 'stop' || !hadNews)
      this.#append(kind === 'idle' && this.#shards.length > 1 ? 'note' : kind, [], readingMs)
    this.#shards = this.#shards.slice(-1)
  }

  get #readingMs(): number {
    if (this.#primaryMs > 0) return this.clockMs - 1
    const isIdle = this.primary?.isRunning === true && this.#shipped === this.primary.journal.length
    return isIdle ? this.clockMs - 1000 : 0
  }

  #begin(): void {
    this.timeline = timelineName({ history: this.#history, node: this.#id, number: ++this.#number })
    this.#world.journals.set(this.timeline, this.journal)
    this.#serial = 0
    this.#shipped = this.journal.length
    mkdirSync(join(this.#world.archive, this.timeline))
    this.takeBase()
    this.ship()
  }

  #append(kind: 'data' | 'idle' | 'note' | 'stop', run: readonly Entry[], readingMs: number): void {
    const [first, times, primaryMs] = [this.#shipped + 1, run.map(({ ms }) => ms), this.#primaryMs]
    const [minMs, maxMs] = run.length === 0 ? [0, 0] : [Math.min(...times), Math.max(...times)]
    const throughMs = (primaryMs > 0 && readingMs) || Math.max(readingMs, maxMs - 1, 0)
    const end = (this.#shipped += run.length) + 1
    const name = segmentFileName({ serial: ++this.#serial, first, end, minMs, maxMs, throughMs, primaryMs, kind })
    const header = encodeHeader({ name, epoch: this.journal[end - 2]?.epoch, address: '', shards: this.#shards })
    const records = run.map((entry, i) => encodeBlock(zstdCompressSync(encodeRecord(first + i, entry))))
    writeFileSync(join(this.#world.archive, this.timeline, name), Buffer.concat([header, ...records]))
  }
}

function encodeRecord(sequence: number, { ms, command }: Entry): Buffer {
  buffer.used = 0
  buffer.begin(sequence, ms)
  buffer.add(0, command)
  buffer.end()
  const record = Buffer.from(buffer.bytes.subarray(0, buffer.used))
  record.writeUInt32LE(crc32c(record, RECORD.SEQUENCE, record.length), RECORD.CRC)
  return record
}

// An immutable view of all the cluster's records at one etcd revision.

import { GENERATION_KEY, SLOT_COUNT, SLOTS_KEY } from './records.js'
import type { GenerationRecord, NodeRecord, PresenceRecord, ShardRecord, SlotRange, SlotsRecord } from './records.js'

export interface StoredRecord {
  readonly record: object
  readonly revision: number
}

export class Topology {
  /** By id, in the order of the ids. */
  readonly nodes: ReadonlyMap<string, NodeRecord>
  readonly presence: ReadonlyMap<string, PresenceRecord>
  readonly shards: ReadonlyMap<string, ShardRecord>
  readonly ranges: readonly SlotRange[]
  readonly #shardsByNode = new Map<string, ShardRecord>()
  #owners: (ShardRecord | undefined)[] | undefined

  /** @param revision 0 until etcd has been read */
  constructor(
    readonly revision = 0,
    readonly records: ReadonlyMap<string, StoredRecord> = new Map(),
  ) {
    this.nodes = this.list('nodes/')
    this.presence = this.list('presence/')
    this.shards = this.list('shards/')
    this.ranges = this.get<SlotsRecord>(SLOTS_KEY)?.ranges ?? []
    for (const shard of this.shards.values()) for (const id of shard.nodes) this.#shardsByNode.set(id, shard)
  }

  get generation(): number {
    return this.get<GenerationRecord>(GENERATION_KEY)?.number ?? 0
  }

  get<T>(key: string): T | undefined {
    return this.records.get(key)?.record as T | undefined
  }

  /** The records under `prefix`, by the rest of their keys. */
  list<T>(prefix: string): Map<string, T> {
    const keys = [...this.records.keys()].filter(key => key.startsWith(prefix)).sort()
    return new Map(keys.map(key => [key.slice(prefix.length), this.get<T>(key)!]))
  }

  /** Of the record's last change; 0 if it is absent. */
  revisionOf(key: string): number {
    return this.records.get(key)?.revision ?? 0
  }

  shardOfNode(id: string): ShardRecord | undefined {
    return this.#shardsByNode.get(id)
  }

  shardOfSlot(slot: number): ShardRecord | undefined {
    if (this.#owners === undefined) {
      this.#owners = Array.from({ length: SLOT_COUNT })
      for (const { from, to, shard } of this.ranges) this.#owners.fill(this.shards.get(shard), from, to + 1)
    }
    return this.#owners[slot]
  }

  rangesOf(shardId: string): SlotRange[] {
    return this.ranges.filter(({ shard }) => shard === shardId)
  }

  /** Whether the node reaches etcd. One that does not may still serve. */
  isOnline(id: string): boolean {
    return this.presence.has(id)
  }

  isInSync(id: string): boolean {
    const incarnation = this.shardOfNode(id)?.inSync[id]
    return incarnation !== undefined && incarnation === this.nodes.get(id)?.incarnation
  }
}

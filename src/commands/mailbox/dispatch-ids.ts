// The dispatch ids that a shard knows (docs/format/mailbox.md). MBMATERIALIZE adds ids to the hash of the current
// period, and the library's scripts delete a period as a whole, so no index by offset is needed. The two sorted sets
// have the ids that scripts have claimed, and the ids of earlier logs. client/lua/mailbox/_periods.lua has the same
// rules.

import { hashName } from '../../keyspace/key-hash.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import { hashToWrite } from '../hash/hash-store.js'
import { setFields } from '../shared/set-fields.js'
import type { CommandContext } from '../table/context.js'
import { zsetToWrite } from '../zset/zset-store.js'
import { NO_OFFSET } from './mailbox-arguments.js'
import { textOf } from './mailbox-state.js'

export interface ShardKeys {
  readonly watermarks: string
  readonly claims: string
  readonly earlier: string
  readonly periods: string
  readonly ids: readonly [string, string]
}

export class DispatchIds {
  readonly #ctx: CommandContext
  readonly #keys: ShardKeys
  readonly #claims: ZsetValue | undefined
  readonly #earlier: ZsetValue | undefined
  readonly #hashes: readonly (HashValue | undefined)[]
  readonly #hasPeriods: boolean
  /** The index of the hash that takes new ids. */
  readonly #current: number
  /** Ids at or below this offset have left the deduplication window, although their period still exists. */
  readonly #forgotten: number
  readonly #watermark: number
  readonly #added: string[] = []
  readonly #addedOffsets: string[] = []
  readonly #addedHashes = new Set<number>()

  /** @param watermark ids above this offset are ignored: they predate a restore of the watermarks from a copy */
  constructor(ctx: CommandContext, keys: ShardKeys, watermark: number) {
    const periods = hashToWrite(ctx, keys.periods)
    this.#ctx = ctx
    this.#keys = keys
    this.#claims = zsetToWrite(ctx, keys.claims)
    this.#earlier = zsetToWrite(ctx, keys.earlier)
    this.#hashes = [hashToWrite(ctx, keys.ids[0]), hashToWrite(ctx, keys.ids[1])]
    this.#hasPeriods = periods !== undefined
    this.#current = periods !== undefined && textOf(periods, 'current') === '1' ? 1 : 0
    this.#forgotten = Number((periods && textOf(periods, 'forgotten')) ?? NO_OFFSET)
    this.#watermark = watermark
  }

  /** Whether a record at another offset has had this id. @throws PageMiss, CorruptionError */
  isDuplicate(id: string, offset: number): boolean {
    // The hashes are searched first, so that the page that save() will change is loaded.
    for (const hash of this.#hashes) {
      const seen = Number(hash && textOf(hash, id))
      if (seen > this.#forgotten && seen <= this.#watermark) return true
    }
    const claimed = this.#claims?.scoreOf(id)
    return claimed === undefined ? this.#earlier?.scoreOf(id) !== undefined : claimed !== offset
  }

  /** Whether add() has been given this id. */
  hasAdded(id: string): boolean {
    return this.#addedHashes.has(hashOf(id)) && this.#added.includes(id)
  }

  /** The id is stored by save(). */
  add(id: string, offset: number): void {
    this.#addedHashes.add(hashOf(id))
    this.#added.push(id)
    this.#addedOffsets.push(String(offset))
  }

  save(epoch: number): void {
    if (this.#added.length === 0) return
    if (!this.#hasPeriods) setFields(this.#ctx, this.#keys.periods, ['current', 'epoch'], ['0', `${epoch}`])
    setFields(this.#ctx, this.#keys.ids[this.#current], this.#added, this.#addedOffsets)
  }
}

/** A small integer. A Set of the ids themselves would enter each into V8's table of strings. */
function hashOf(id: string): number {
  return hashName(id) >> 2
}

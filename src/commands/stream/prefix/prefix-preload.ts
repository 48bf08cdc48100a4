// Loads what the turns of an XREADPREFIX will deliver, while the command can still wait off the main thread.

import { PackedGroup } from '../../../types/stream/packed/packed-group.js'
import { profileInEffect } from '../../../types/stream/prefix/counting.js'
import type { Ticket } from '../../../types/stream/prefix/ready-queue.js'
import { hasChunks, requestTogether } from '../../../types/stream/preload.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { FoundGroup } from '../stream-arguments.js'
import { preloadRead } from '../stream-preload.js'
import { ID_NEW } from '../stream-read-options.js'
import type { ReadOptions } from '../stream-read-options.js'

/** About how many entries a turn of `share` delivers. */
export function turnSize(ctx: CommandContext, { stream, group }: FoundGroup, share: number): number {
  const policy = stream.membership && profileInEffect(ctx.keyspace.prefixes, stream)?.groups.get(group.name)
  // The lag of a packed stream costs no read.
  const waiting = stream.record === undefined ? stream.length : group.lag() + group.releasedCount
  return Math.min(share, waiting, policy?.maxPending ?? Infinity)
}

/** @param options has the count of one turn @throws PageMiss */
export function preloadStreams(ctx: CommandContext, tickets: readonly Ticket[], options: ReadOptions): void {
  const { rows } = ctx.keyspace
  // The chunks of a packed stream are known only once its record has arrived.
  requestTogether(rows, tickets.length, (i, requests) => {
    const { key } = tickets[i]
    const record = ctx.db.generation.storedRecord(Buffer.from(key, 'latin1'), 0, key.length)
    if (record !== undefined && !requests.need(record)) return
    const found = ctx.db.findEvenExpired(key)?.isPacked === true ? groupToLoad(ctx, key, options.group) : undefined
    if (found?.group instanceof PackedGroup) found.group.requestNext(turnSize(ctx, found, options.count), requests)
  })
  rows.misses.gather(tickets.length, i => {
    const found = groupToLoad(ctx, tickets[i].key, options.group)
    if (found === undefined) return
    preloadRead(found, ID_NEW, { ...options, count: turnSize(ctx, found, options.count) }, ctx.nowMs)
  })
}

/** Undefined if the key's record has all that a read needs. */
function groupToLoad({ db }: CommandContext, key: string, name: string): FoundGroup | undefined {
  const entry = db.findEvenExpired(key)
  if (entry?.type !== 'stream' || entry.quarantined) return undefined
  const stream = entry.value as StreamValue
  const group = entry.isPacked && !hasChunks(stream) ? undefined : stream.group(name)
  return group && { stream, group }
}

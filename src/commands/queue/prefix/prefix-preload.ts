// Loads what the turns of an XREADPREFIX will deliver, while the command can still wait off the main thread.

import { unlessCorrupt } from '../../../base/errors.js'
import { membershipOf } from '../../../types/queue/accessors.js'
import { profileInEffect } from '../../../types/queue/prefix/counting.js'
import type { ReadyQueue, Ticket } from '../../../types/queue/prefix/ready-queue.js'
import { rangeAhead, requestAhead, requestTogether, waitingAtMost } from '../../../types/stream/preload.js'
import type { Requests } from '../../../types/stream/preload.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { FoundGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { preloadRead } from '../../stream/groups/preload.js'
import { ID_NEW } from '../../stream/read/options.js'
import type { ReadOptions } from '../../stream/read/options.js'
import { queuesOf } from '../queues-of.js'

/** A cold chunk takes two fetches in a row, and each read starts one of them. */
const READS_AHEAD = 2

/** About how many entries a turn of `share` delivers. */
export function turnSize(ctx: CommandContext, { stream, group }: FoundGroup, share: number): number {
  const policy =
    membershipOf(stream) && profileInEffect(queuesOf(ctx.keyspace).prefixes, stream)?.groups.get(group.name)
  return Math.min(share, waitingAtMost(group), policy?.maxPending ?? Infinity)
}

/** @param options has the count of one turn @throws PageMiss */
export function preloadStreams(ctx: CommandContext, tickets: readonly Ticket[], options: ReadOptions): void {
  const { rows } = ctx.keyspace
  requestTogether(rows, tickets.length, (i, requests) => requestTurn(ctx, tickets[i], options, requests))
  rows.misses.gather(tickets.length, i => {
    const found = groupToLoad(ctx, tickets[i].key, options.group)
    if (found === undefined) return
    preloadRead(found, ID_NEW, { ...options, count: turnSize(ctx, found, options.count) }, ctx.nowMs)
  })
}

/**
 * Fetches the chunks of the next reads, and the records of one further read, while the consumer works. It waits for
 * nothing, and leaves corrupt data to the read that needs them.
 * @param turns those of one read
 * @param options has the count of one turn
 */
export function readAhead(ctx: CommandContext, queue: ReadyQueue, turns: number, options: ReadOptions): void {
  const { rows } = ctx.keyspace
  const next = (): Ticket[] => queue.next(ctx.nowMs, (READS_AHEAD + 1) * turns)
  const tickets = unlessCorrupt(() => rows.misses.ifResident(next), undefined) ?? []
  requestAhead(rows, tickets.length, (i, requests) => {
    if (i < READS_AHEAD * turns) requestTurn(ctx, tickets[i], options, requests)
    else requestRecord(ctx, tickets[i], requests)
  })
}

/** Where the entries lie is known only once the stream's record has arrived, and whatever else describes them. */
function requestTurn(ctx: CommandContext, ticket: Ticket, options: ReadOptions, requests: Requests): void {
  if (!requestRecord(ctx, ticket, requests) || ctx.db.findEvenExpired(ticket.key) === undefined) return
  const range = ctx.keyspace.rows.misses.ifResident(() => {
    const found = groupToLoad(ctx, ticket.key, options.group)
    return found && rangeAhead(found.group, turnSize(ctx, found, options.count))
  })
  range?.request(requests)
}

/** False if the stream's record cannot be read yet. */
function requestRecord({ db }: CommandContext, { key }: Ticket, requests: Requests): boolean {
  const record = db.generation.storedRecord(Buffer.from(key, 'latin1'), 0, key.length)
  return record === undefined || requests.need(record)
}

/** Undefined if all that a read needs is in memory. */
function groupToLoad({ db }: CommandContext, key: string, name: string): FoundGroup | undefined {
  const entry = db.findEvenExpired(key)
  if (entry?.type !== 'stream' || entry.quarantined) return undefined
  const stream = entry.value as StreamValue
  const group = stream.mayBeCold ? stream.group(name) : undefined
  return group && { stream, group }
}

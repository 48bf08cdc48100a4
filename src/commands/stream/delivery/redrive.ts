// XREDRIVE: a group's dead letters become pending again under their original IDs. The group keeps its own copy of each
// entry, so the stream does not change, no other group sees them, and it does not matter what has been trimmed.

import { ReplyError } from '../../../base/errors.js'
import { formatId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { HOLD_NEW } from '../../../types/stream/scheduler/hold.js'
import { sliceOfEntry } from '../../../types/stream/delivery/entry-fields.js'
import type { EntryRun } from '../../../types/stream/entries/entry-run.js'
import type { Stream, WireSlice } from '../../../types/stream/stream-api.js'
import { letterTargetOf } from '../../../types/stream/prefix/resolve.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { pagedGroup, pagedStream } from '../stream-arguments.js'
import { originalOf, originsOf } from './dead-letters.js'
import { HeldEntries } from './deleted-entries.js'
import { movesThatFit } from './disk-limits.js'
import { PolicyOutcome } from './policy-outcome.js'
import type { KeyedGroup } from './policy-outcome.js'
import { checkDeadLetterSlot } from '../../cluster/restrictions.js'

/** One call stops after so many bytes of letters. */
const BYTES_MAX = 16 << 20
const STEP_BYTES = 256 << 10
const BAD_COUNT = 'ERR COUNT must be a positive integer'

interface RedriveOptions {
  readonly key: string
  readonly group: string
  readonly count: number
}

interface Original {
  readonly id: StreamId
  readonly entry: Buffer
}

interface Letter extends Original {
  readonly letterId: StreamId
}

function parseRedrive(a: Args): RedriveOptions {
  const options = { key: a.key(), group: a.text(), count: a.take('COUNT') ? a.integer(BAD_COUNT) : Infinity }
  if (options.count < 1) throw new ReplyError(BAD_COUNT)
  a.end()
  return options
}

/** A search of the dead-letter stream, which the command keeps while it yields to other clients. */
class LetterSearch {
  /** The letter's ID by the ID of its original. */
  readonly found = new Map<string, StreamId>()
  #from: StreamId | undefined = ID_MIN
  #bytes = 0

  constructor(readonly sourceId: number) {}

  /** False once the search is complete. */
  step(source: Stream, count: number, read: (letter: WireSlice) => Original | undefined): boolean {
    if (this.#from === undefined) return false
    let stepBytes = 0
    for (const run of source.range(this.#from, ID_MAX, source.length)) {
      for (const letter of (run as EntryRun).singly()) {
        stepBytes += letter.bytesOf(1)
        const original = read(letter)
        if (original === undefined || this.found.has(formatId(original.id))) continue
        this.found.set(formatId(original.id), letter.firstId)
        this.#bytes += letter.bytesOf(1)
        if (this.found.size === count || this.#bytes >= BYTES_MAX) return false
      }
      this.#from = nextId((run as EntryRun).lastId)
      if (stepBytes >= STEP_BYTES) return true
    }
    return false
  }
}

/** @throws PageMiss between the steps of a long search */
function findLetters(ctx: CommandContext, { key, group }: KeyedGroup, source: Stream, count: number): Letter[] {
  // A former name that is in use belongs to another stream, as after COPY.
  const formerKeys = originsOf(group.delivery!).filter(name => ctx.db.peek(name) === undefined)
  const keys = [key, ...formerKeys].map(name => Buffer.from(name, 'latin1'))
  const groupName = Buffer.from(group.name, 'latin1')
  const read = (letter: WireSlice | undefined): Original | undefined => {
    const original = letter && originalOf(letter, keys, groupName)
    if (original === undefined || group.delivery!.scheduler.backlog.has(original.id)) return undefined
    return group.pending(original.id) === undefined ? original : undefined
  }
  const { misses } = ctx.keyspace.rows
  const { id: sourceId } = source.object
  // The commands of a transaction or script would share what is kept.
  if (!ctx.mayBlock) misses.disarm()
  for (let kept = misses.armed ? misses.kept : undefined; ; kept = undefined) {
    const search = kept instanceof LetterSearch && kept.sourceId === sourceId ? kept : new LetterSearch(sourceId)
    if (misses.armed) misses.kept = search
    // Blocking reads, since a command that has missed too many pages may no longer yield.
    while (misses.suspended(() => search.step(source, count, read))) misses.rest()
    // Other clients may have taken letters meanwhile. A reply of 0 must still mean that none is left.
    const letters = misses.suspended(() =>
      Array.from(search.found).flatMap(([id, letterId]) => {
        const original = read(source.get(letterId))
        return original !== undefined && formatId(original.id) === id ? [{ ...original, letterId }] : []
      }),
    )
    if (letters.length === 0 && search.found.size > 0) continue
    misses.disarm()
    return letters
  }
}

function runRedrive(ctx: CommandContext, { key, group, count }: RedriveOptions): void {
  const target = { key, ...pagedGroup(ctx, key, group) }
  const sourceKey = letterTargetOf(ctx.db, key, target.group.delivery?.policy)
  if (sourceKey === undefined) throw new ReplyError('ERR the group has no DEADLETTER stream')
  checkDeadLetterSlot(ctx, key, sourceKey)
  requireKeyAccess(ctx, 'XREDRIVE', sourceKey, 'RW')
  const source = pagedStream(ctx, sourceKey)
  const found = source === undefined ? [] : findLetters(ctx, target, source, count)
  if (source === undefined || found.length === 0) return ctx.reply.integer(0)
  const overhead = 512 + Math.ceil((key.length + group.length) / 256)
  const bytesOf = ({ entry }: Letter): number => entry.length + overhead
  const fitting = movesThatFit(ctx, found, bytesOf)
  // Moves wait for a running checkpoint sooner than producers do, and a client should not get an error for that.
  const refusal = fitting === 0 ? ctx.server.durability.growthRefusal?.(bytesOf(found[0])) : undefined
  if (refusal !== undefined) throw new ReplyError(refusal)
  const letters = found.slice(0, Math.max(fitting, 1))
  const held = HeldEntries.of(ctx, sourceKey, source)
  PolicyOutcome.record(ctx, target, outcome => {
    outcome.reserve(letters.reduce((sum, { entry }) => sum + 2 * (entry.length + overhead), sourceKey.length))
    for (const { id, entry } of letters) {
      outcome.hold(id, 0, HOLD_NEW, outcome.delivery.routeFor(sliceOfEntry(entry), true))
      outcome.setPayload(id, entry)
      outcome.count('redriven')
    }
  })
  const ids = letters.map(({ letterId }) => letterId)
  source.deleteAll(ids)
  ctx.effect('XDEL', sourceKey, ids.map(formatId))
  ctx.signalModified(sourceKey)
  ctx.notify('t', 'xdel', sourceKey)
  ctx.reply.integer(letters.length)
  held?.releaseDeleted(ids)
}

export const xredrive = defineCommand<RedriveOptions>({
  name: 'xredrive',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  categories: ['stream'],
  keys: keysAt(['RW', 'access', 'update'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'Returns the dead letters of a group to that group, and replies with their number.',
  complexity: 'O(N) in the letters read, including those of other groups',
  syntax: 'key group [COUNT count]',
  parse: parseRedrive,
  run: runRedrive,
})

// XREDRIVE: a group's dead letters become pending again under their original IDs. The group keeps its own copy of each
// entry, so the stream does not change, no other group sees them, and it does not matter what has been trimmed.

import { ReplyError } from '../../../base/errors.js'
import { formatId, ID_MAX, ID_MIN, nextId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { HOLD_NEW } from '../../../types/stream/scheduler/hold.js'
import { sliceOfEntry, wordsOf } from '../../../types/stream/delivery/entry-fields.js'
import type { Stream, StreamGroup, WireSlice } from '../../../types/stream/stream-api.js'
import { letterTargetOf } from '../../../types/stream/prefix/resolve.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { pagedGroup, pagedStream } from '../stream-arguments.js'
import { originalOf, originsOf } from './dead-letters.js'
import type { Original } from './dead-letters.js'
import { HeldEntries } from './deleted-entries.js'
import { movesThatFit } from './disk-limits.js'
import { takeHeader } from './letter-header.js'
import type { LetterHeader } from './letter-header.js'
import { LetterIndex, originHash } from './letter-index.js'
import { PolicyOutcome } from './policy-outcome.js'
import type { KeyedGroup } from './policy-outcome.js'
import { checkDeadLetterSlot } from '../../cluster/restrictions.js'

/** One call stops after so many bytes of letters. */
export const BYTES_MAX = 16 << 20
const STEP_BYTES = 256 << 10
const BAD_COUNT = 'ERR COUNT must be a positive integer'

interface RedriveOptions {
  readonly key: string
  readonly group: string
  readonly count: number
}

export interface Letter extends Original {
  readonly letterId: StreamId
}

/** The optional last arguments of a redrive. @throws ReplyError */
export function takeRedriveCount(a: Args): number {
  const count = a.take('COUNT') ? a.integer(BAD_COUNT) : Infinity
  if (count < 1) throw new ReplyError(BAD_COUNT)
  a.end()
  return count
}

/** A letter stays while its ID is in use in the group, or FILTER excludes it. */
export function takesBack(group: StreamGroup, { id, entry }: Original): boolean {
  const { delivery } = group
  if (group.pending(id) !== undefined || delivery?.scheduler.backlog.has(id) === true) return false
  return delivery?.router.accepts(sliceOfEntry(entry)) !== false
}

/** A search of the dead-letter stream, which the command keeps while it yields to other clients. */
class LetterSearch {
  /** The letter's ID by the ID of its original. */
  readonly found = new Map<string, StreamId>()
  readonly sourceId: number
  readonly #index: LetterIndex
  /** The candidates up to `#after`. */
  readonly #indexed: Iterator<StreamId, undefined> | undefined
  #after = ID_MIN
  #bytes = 0

  /** @param origin undefined if the letters may have several */
  constructor(
    source: Stream,
    origin: number | undefined,
    private readonly count: number,
  ) {
    this.sourceId = source.object.id
    this.#index = LetterIndex.of(source)
    if (origin === undefined) return
    this.#indexed = this.#index.lettersOf(source, origin)
    this.#after = this.#index.lastId
  }

  /** False once the search is complete. */
  step(source: Stream, read: (letter: WireSlice) => Original | undefined): boolean {
    let stepBytes = 0
    for (let id; (id = this.#indexed?.next().value) !== undefined;) {
      const letter = source.get(id)
      if (letter !== undefined && !this.#add(letter, read(letter))) return false
      if ((stepBytes += letter?.bytesOf(1) ?? STREAM_ID_BYTES) >= STEP_BYTES) return true
    }
    const from = nextId(this.#after)
    for (const run of from === undefined ? [] : source.range(from, ID_MAX, source.length)) {
      for (const letter of run.singly()) {
        const header = takeHeader(wordsOf(letter))
        this.#index.append(this.#after, letter.firstId, header && originHash(header.stream, header.group))
        this.#after = letter.firstId
        if (!this.#add(letter, read(letter))) return false
        stepBytes += letter.bytesOf(1)
      }
      if (stepBytes >= STEP_BYTES) return true
    }
    return false
  }

  /** False once it has enough. */
  #add(letter: WireSlice, original: Original | undefined): boolean {
    if (original === undefined || this.found.has(formatId(original.id))) return true
    this.found.set(formatId(original.id), letter.firstId)
    this.#bytes += letter.bytesOf(1)
    return this.found.size < this.count && this.#bytes < BYTES_MAX
  }
}

/** @throws PageMiss between the steps of a long search */
function findLetters(ctx: CommandContext, { key, group }: KeyedGroup, source: Stream, count: number): Letter[] {
  // A former name that is in use belongs to another stream, as after COPY.
  const formerKeys = originsOf(group.delivery!).filter(name => ctx.db.peek(name) === undefined)
  const keys = [key, ...formerKeys].map(name => Buffer.from(name, 'latin1'))
  const groupName = Buffer.from(group.name, 'latin1')
  const origin = keys.length === 1 ? originHash(keys[0], groupName) : undefined
  const isOwn = (header: LetterHeader): boolean =>
    groupName.equals(header.group) && keys.some(name => name.equals(header.stream))
  const read = (letter: WireSlice | undefined): Original | undefined => {
    const original = letter && originalOf(letter, isOwn)
    return original !== undefined && takesBack(group, original) ? original : undefined
  }
  const { misses } = ctx.keyspace.rows
  // The commands of a transaction or script would share what is kept.
  if (!ctx.mayBlock) misses.disarm()
  for (let kept = misses.armed ? misses.kept : undefined; ; kept = undefined) {
    const isResumed = kept instanceof LetterSearch && kept.sourceId === source.object.id
    // Blocking reads, since a command that has missed too many pages may no longer yield.
    const search = isResumed ? (kept as LetterSearch) : misses.suspended(() => new LetterSearch(source, origin, count))
    if (misses.armed) misses.kept = search
    while (misses.suspended(() => search.step(source, read))) misses.rest()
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

/** The first of `found` that the disk has room for, and at least one. @throws ReplyError */
export function lettersThatFit<T>(ctx: CommandContext, found: readonly T[], bytesOf: (letter: T) => number): T[] {
  const fitting = movesThatFit(ctx, found, bytesOf)
  // Moves wait for a running checkpoint sooner than producers do, and a client should not get an error for that.
  const refusal = fitting === 0 ? ctx.server.durability.growthRefusal?.(bytesOf(found[0])) : undefined
  if (refusal !== undefined) throw new ReplyError(refusal)
  return found.slice(0, Math.max(fitting, 1))
}

/** What a letter takes in the store when it has returned. */
export function redrivenBytes(key: string, group: string, { entry }: Original): number {
  return entry.length + 512 + Math.ceil((key.length + group.length) / 256)
}

/** @param target in pages @param letters ascending @throws ReplyError before any change */
export function moveLetters(
  ctx: CommandContext,
  target: KeyedGroup,
  source: { readonly key: string; readonly stream: Stream },
  letters: readonly Letter[],
): void {
  const held = HeldEntries.of(ctx, source.key, source.stream)
  const bytes = letters.reduce((sum, letter) => sum + 2 * redrivenBytes(target.key, target.group.name, letter), 0)
  PolicyOutcome.record(ctx, target, outcome => {
    outcome.reserve(bytes + source.key.length)
    for (const { id, entry } of letters) {
      outcome.hold(id, 0, HOLD_NEW, outcome.delivery.routeFor(sliceOfEntry(entry), true))
      outcome.setPayload(id, entry)
      outcome.count('redriven')
    }
  })
  const ids = letters.map(({ letterId }) => letterId)
  source.stream.deleteAll(ids)
  ctx.effect('XDEL', source.key, ids.map(formatId))
  ctx.signalModified(source.key)
  ctx.notify('t', 'xdel', source.key)
  held?.releaseDeleted(ids)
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
  const letters = lettersThatFit(ctx, found, letter => redrivenBytes(key, group, letter))
  moveLetters(ctx, target, { key: sourceKey, stream: source }, letters)
  ctx.reply.integer(letters.length)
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
  complexity: 'O(N) in the letters read; those of other streams and groups are mostly read only once',
  syntax: 'key group [COUNT count]',
  parse: a => ({ key: a.key(), group: a.text(), count: takeRedriveCount(a) }),
  run: runRedrive,
})

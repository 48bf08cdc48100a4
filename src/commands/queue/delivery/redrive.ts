// XREDRIVE: a group's dead letters become pending again under their original IDs. The group keeps its own copy of each
// entry, so the stream does not change, no other group sees them, and it does not matter what has been trimmed.

import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { ReplyError } from '../../../base/errors.js'
import { compareIds, formatId, ID_MAX, ID_MIN, nextId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { HOLD_NEW } from '../../../types/queue/scheduler/hold.js'
import { sliceOfEntry, wordsOf } from '../../../types/queue/delivery/entry-fields.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { Router } from '../../../types/queue/scheduler/route.js'
import { isAheadOf } from '../../../types/queue/scheduler/unread-runs.js'
import type { Stream, StreamGroup, WireSlice } from '../../../types/stream/stream-api.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { inPages, pagedStream } from '../../stream/forms.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { Flag, keysAt } from '../../table/spec.js'
import { defineQueueCommand } from '../define.js'
import { isIdReused, reopenJobs } from '../jobs/job-letters.js'
import { createMember, STREAM_BYTES } from '../prefix/absent-streams.js'
import { originalOf } from './dead-letters.js'
import type { Letter, Original } from './dead-letters.js'
import { movesThatFit } from './disk-limits.js'
import { lettersOfGroup, prepareDeletion } from './group-letters.js'
import type { GroupLetters } from './group-letters.js'
import { countRedriven } from './letter-count.js'
import { takeHeader } from './letter-header.js'
import { LetterIndex, originHash } from './letter-index.js'
import { isSelected, takeSelection, TENANT_NEEDS_FAIRBY } from './letter-selection.js'
import type { LetterSelection } from './letter-selection.js'
import { PolicyOutcome } from './policy-outcome.js'

/** One call stops after so many bytes of letters. */
export const BYTES_MAX = 16 << 20
const STEP_BYTES = 256 << 10

/**
 * Whether the group can take a letter back: not while the entry's ID is in use in the group, or FILTER excludes it.
 * @param group undefined while the group's stream is absent; `policy` is used only in that case
 */
export function takesBack(group: StreamGroup | undefined, policy: GroupPolicy, { id, entry }: Original): boolean {
  if (group === undefined) return policy.filter === undefined || new Router(policy).accepts(sliceOfEntry(entry))
  const delivery = deliveryOf(group)
  const backlog = delivery?.scheduler.backlog
  if (group.pending(id) !== undefined || (backlog?.has(id) && compareIds(id, backlog.floor) >= 0)) return false
  return !isAwaited(group, { id, entry }) && delivery?.router.accepts(sliceOfEntry(entry)) !== false
}

/** After a rewind the group has yet to reach the entry itself, which its copy would overtake. */
function isAwaited(group: StreamGroup, { id, entry }: Original): boolean {
  const own = isAheadOf(group, id) ? group.entry(id) : undefined
  if (own === undefined || deliveryOf(group)?.scheduler.skips.has(id) === true) return false
  return entry.equals(own.bytes.subarray(own.from, own.to))
}

/** A search of the dead-letter stream, in steps. */
class LetterSearch {
  /** The letter's ID by the ID of its original. */
  readonly found = new Map<string, StreamId>()
  readonly sourceId: number
  readonly #index: LetterIndex
  /** The candidates up to `#after`. */
  readonly #indexed: Iterator<StreamId, undefined> | undefined
  readonly #count: number
  #after = ID_MIN
  #bytes = 0

  /** @param origin undefined if the letters may have several */
  constructor(source: Stream, origin: number | undefined, { count, ids, letterIds }: LetterSelection) {
    this.sourceId = source.object.id
    this.#count = Math.min(count, ids?.size ?? Infinity)
    this.#index = LetterIndex.of(source)
    if (letterIds !== undefined) {
      this.#indexed = letterIds.values()
      this.#after = ID_MAX
    } else if (origin !== undefined) {
      this.#indexed = this.#index.lettersOf(source, origin)
      this.#after = this.#index.lastId
    }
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
    return this.found.size < this.#count && this.#bytes < BYTES_MAX
  }
}

/** The searches of one command, by the key of their dead-letter stream. */
type Searches = Map<string, LetterSearch | 'empty'>

/** Takes one step of the search. Undefined if it needs another. */
function findLetters(
  letters: GroupLetters,
  { sourceKey, source }: { readonly sourceKey: string; readonly source: Stream },
  selection: LetterSelection,
  searches: Searches,
): Letter[] | undefined {
  const { group, policy, origin, isOwn } = letters
  const read = (letter: WireSlice | undefined): Original | undefined => {
    const original = letter && originalOf(letter, isOwn)
    const isTaken = original && isSelected(selection, policy, original) && takesBack(group, policy, original)
    return isTaken && !(selection.skipsReusedIds && group && isIdReused(group, original)) ? original : undefined
  }
  const earlier = searches.get(sourceKey)
  if (earlier === 'empty') return []
  const search = earlier?.sourceId === source.object.id ? earlier : new LetterSearch(source, origin, selection)
  searches.set(sourceKey, search)
  if (search.step(source, read)) return undefined
  // Other clients may have taken letters meanwhile. A reply of 0 must still mean that none is left.
  const found = Array.from(search.found).flatMap(([id, letterId]) => {
    const original = read(source.get(letterId))
    return original !== undefined && formatId(original.id) === id ? [{ ...original, letterId }] : []
  })
  if (search.found.size === 0) searches.set(sourceKey, 'empty')
  else searches.delete(sourceKey)
  return found.length === 0 && search.found.size > 0 ? undefined : found
}

/** The first of `found` that the disk has room for, and at least one. @throws ReplyError */
export function lettersThatFit<T>(ctx: CommandContext, found: readonly T[], bytesOf: (letter: T) => number): T[] {
  const fitting = movesThatFit(ctx, found, bytesOf)
  // Moves wait for a running checkpoint sooner than producers do, and a client should not get an error for that.
  const refusal = fitting === 0 ? ctx.server.durability.disk.refusal('growth', bytesOf(found[0])) : undefined
  if (refusal !== undefined) throw new ReplyError(refusal)
  return found.slice(0, Math.max(fitting, 1))
}

/** What a letter takes in the store when it has returned. */
export function redrivenBytes(key: string, group: string, { entry }: Original): number {
  return entry.length + 512 + Math.ceil((key.length + group.length) / 256)
}

/**
 * Moves letters back to the group, and returns how many it has moved. Creates the stream `key` if it is absent.
 * @param found ascending, all in the stream `sourceKey`
 * @throws ReplyError before any change
 */
export function returnLetters(
  ctx: CommandContext,
  { key, group: name, sourceKey }: { readonly key: string; readonly group: string; readonly sourceKey: string },
  found: readonly Letter[],
): number {
  if (streamToWrite(ctx, key) === undefined) createMember(ctx, key, name)
  const stream = inPages(ctx, key, streamToWrite(ctx, key)!)
  const group = stream.group(name)
  const delivery = deliveryOf(group)
  if (delivery === undefined) return 0
  const letters = found.filter(letter => takesBack(group, delivery.policy, letter))
  if (letters.length === 0) return 0
  const ids = letters.map(({ letterId }) => letterId)
  const remove = prepareDeletion(ctx, sourceKey, pagedStream(ctx, sourceKey)!, ids)
  const bytes = letters.reduce((sum, letter) => sum + 2 * redrivenBytes(key, name, letter), 0)
  PolicyOutcome.record(ctx, { key, stream, group: group! }, outcome => {
    outcome.reserve(bytes + sourceKey.length)
    returnToGroup(outcome, letters)
    countRedriven(outcome, letters.length)
  })
  remove()
  return letters.length
}

/** Makes the entries pending again, each with its own copy, and reopens their jobs. */
export function returnToGroup(outcome: PolicyOutcome, originals: readonly (Original | Letter)[]): void {
  // The index may still list an entry that was trimmed.
  outcome.drop(originals.map(({ id }) => id).filter(id => outcome.delivery.scheduler.backlog.has(id)))
  reopenJobs(outcome.ctx, outcome.target, originals, () => {
    for (const { id, entry } of originals) {
      outcome.hold(id, 0, HOLD_NEW, outcome.delivery.routeFor(sliceOfEntry(entry), true))
      outcome.setPayload(id, entry)
    }
  })
}

/** Returns how many letters it has moved, or undefined if the search needs another step. */
function redrive(
  ctx: CommandContext,
  key: string,
  group: string,
  selection: LetterSelection,
  searches: Searches,
): number | undefined {
  const own = lettersOfGroup(ctx, 'XREDRIVE', key, group)
  if (selection.tenant !== undefined && own.policy.fairBy === undefined) throw new ReplyError(TENANT_NEEDS_FAIRBY)
  let [sourceKey, found] = [own.sourceKey, [] as Letter[]]
  for (sourceKey of [...own.formerSourceKeys, own.sourceKey]) {
    const source = pagedStream(ctx, sourceKey)
    if (source === undefined) continue
    requireKeyAccess(ctx, 'XREDRIVE', sourceKey, 'RW')
    // A search cannot repeat a step, so its reads block.
    const some = source.rows.misses.blocking(() => findLetters(own, { sourceKey, source }, selection, searches))
    if (some === undefined) return undefined
    if ((found = some).length > 0) break
  }
  ctx.keyspace.rows.misses.disarm()
  if (found.length === 0) return 0
  const streamBytes = own.group === undefined ? STREAM_BYTES + key.length : 0
  const bytesOf = (letter: Letter): number =>
    redrivenBytes(key, group, letter) + (letter === found[0] ? streamBytes : 0)
  const letters = lettersThatFit(ctx, found, bytesOf)
  if (own.group === undefined) ctx.reserveEffects(letters.reduce((sum, letter) => sum + 2 * bytesOf(letter), 0))
  return returnLetters(ctx, { key, group, sourceKey }, letters)
}

export const xredrive = defineQueueCommand({
  name: 'xredrive',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary: 'Returns the dead letters of a group to that group, and replies with their number.',
  complexity: 'O(N) in the letters read; those of other streams and groups are mostly read only once',
  syntax:
    'key group [COUNT count] [TENANT tenant] [IDS numids:integer id [id ...]] ' +
    '[LETTERS numletters:integer letter-id [letter-id ...]] [NX]',
  parse: a => ({ key: a.key(), group: a.text(), selection: takeSelection(a, true) }),
  *run(ctx, { key, group, selection }): Steps {
    const searches: Searches = new Map()
    let moved: number | undefined
    while (moved === undefined) moved = yield* step(() => redrive(ctx, key, group, selection, searches))
    ctx.reply.integer(moved)
  },
})

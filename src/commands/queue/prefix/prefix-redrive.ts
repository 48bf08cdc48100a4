// XREDRIVEPREFIX: reads the dead-letter streams of a prefix group once, and returns each letter to its stream.

import { hashSlot } from 'millrace-shared/hash-slot'
import { isDefaultTargetUnder } from 'millrace-shared/queue-defaults'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { familyOf, isDeadLetterKey } from '../../../base/dead-letter-key.js'
import { ReplyError, unlessCorrupt } from '../../../base/errors.js'
import { formatId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import type { Catalog } from '../../../types/queue/prefix/catalog.js'
import { overlap } from '../../../types/queue/prefix/letter-origins.js'
import type { ReadyQueue } from '../../../types/queue/prefix/ready-queue.js'
import type { StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import { requireKeyAccess, requirePrefixAccess } from '../../acl/implied-access.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand } from '../define.js'
import { originalOf } from '../delivery/dead-letters.js'
import type { Letter } from '../delivery/dead-letters.js'
import { isSelected, takeSelection, TENANT_NEEDS_FAIRBY } from '../delivery/letter-selection.js'
import type { LetterSelection } from '../delivery/letter-selection.js'
import { BYTES_MAX, lettersThatFit, redrivenBytes, returnLetters, takesBack } from '../delivery/redrive.js'
import { queuesOf } from '../queues-of.js'
import { STREAM_BYTES } from './absent-streams.js'
import { prefixPolicyOf } from './adoption.js'
import { queueNeeded, takeName } from './prefix-commands.js'

/** The most streams that get letters back in one call. Each stream is converted to pages, which takes time. */
const STREAMS_MAX = 1000
/** The letters and key names that one step looks at. A letter counts once more for each BYTES_PER_ITEM. */
const STEP_ITEMS = 1024
const BYTES_PER_ITEM = 1024
const NAMES_AT_ONCE = 64

interface PrefixLetter extends Letter {
  readonly key: string
  readonly sourceKey: string
}

/** The DEADLETTER settings of a prefix group's streams. In a cluster, some stand for a family of keys. */
export interface Targets {
  readonly keys: readonly string[]
  readonly families: readonly string[]
  /** The prefix, if streams under it may use their default dead-letter streams. */
  readonly defaultsUnder: string | undefined
}

/** A place in one walk over all letters. */
class Walk {
  /** The streams that are left, the present one last. */
  readonly sources: string[]
  /** In the present one. */
  afterId = ID_MIN
  /** Of the search for the members of families; undefined once it has ended. */
  keyCursor: bigint | undefined
  /** Letters and names that it has had no use for. */
  passed = 0

  /** @param purpose identifies the targets and the selection; only a search with the same purpose resumes the walk */
  constructor(
    targets: Targets,
    readonly purpose: string,
  ) {
    this.sources = targets.keys.toReversed()
    this.keyCursor = needsScan(targets) ? 0n : undefined
  }
}

/** Where the last call stopped, if starting over would repeat much. Repeated calls then take linear time. */
const walks = new WeakMap<ReadyQueue, Walk>()

export function targetsOf(catalog: Catalog, queue: ReadyQueue): Targets {
  const [{ definitions, stamp }, { prefix, group }] = [catalog, queue]
  const named = definitions.flatMap(one => {
    const deadLetter = one.groups.find(({ name }) => name === group)?.settings.deadLetter
    return deadLetter === undefined ? [] : [{ prefix: one.prefix, deadLetter }]
  })
  const inEffect = named.filter(one => prefix.startsWith(one.prefix)).slice(-1)
  const all = new Set([...inEffect, ...named.filter(one => one.prefix.startsWith(prefix))].map(one => one.deadLetter))
  const families = [...all].filter(name => stamp > 0 && familyOf(name) !== undefined)
  const hasLimit = settingsOf(catalog, queue).some(one => one.maxDeliver !== undefined && !one.deadLetter)
  const defaultsUnder = hasLimit && inEffect.length === 0 ? prefix : undefined
  return { keys: [...all].filter(name => !families.includes(name)), families, defaultsUnder }
}

/** Whether only a scan of the keys finds all of them. */
export function needsScan({ families, defaultsUnder }: Targets): boolean {
  return families.length > 0 || defaultsUnder !== undefined
}

/** The group's settings in each definition that applies to some of its streams. */
function settingsOf({ definitions }: Catalog, { prefix, group }: ReadyQueue): GroupPolicy[] {
  const groups = definitions.flatMap(one => (overlap(one.prefix, prefix) ? one.groups : []))
  return groups.filter(({ name }) => name === group).map(({ settings }) => settings)
}

/** Undefined unless it is a stream that this server may change. */
function streamOf({ db }: CommandContext, key: string): StreamValue | undefined {
  const entry = db.mayChange(key) ? db.peek(key) : undefined
  return entry?.type === 'stream' && !entry.quarantined ? (entry.value as StreamValue) : undefined
}

/** Undefined unless the entry is a selected letter that a stream of the prefix group can take back now. */
function readLetter(
  ctx: CommandContext,
  { queue, selection }: PrefixSearch,
  sourceKey: string,
  slice: WireSlice,
): PrefixLetter | undefined {
  let key = ''
  const original = originalOf(slice, ({ stream, group }) => {
    key = stream.latin1Slice()
    return key.startsWith(queue.prefix) && key !== sourceKey && group.latin1Slice() === queue.group
  })
  if (original === undefined || !ctx.db.mayChange(key)) return undefined
  if (ctx.server.cluster !== undefined && hashSlot(key) !== hashSlot(sourceKey)) return undefined
  const isTaken = unlessCorrupt(() => {
    const stream = streamOf(ctx, key)
    if (stream === undefined && ctx.db.peek(key) !== undefined) return false
    const policy = prefixPolicyOf(ctx, key, queue.group, stream)
    const group = stream?.group(queue.group)
    if (policy === undefined) return false
    return isSelected(selection, deliveryOf(group)?.policy ?? policy, original) && takesBack(group, policy, original)
  }, false)
  return isTaken ? { ...original, letterId: slice.firstId, key, sourceKey } : undefined
}

/** The search of one call, in steps. */
class PrefixSearch {
  /** By the ID and the key of the original. */
  readonly found = new Map<string, { readonly sourceKey: string; readonly letterId: StreamId }>()
  walk: Walk
  readonly #keys = new Set<string>()
  #isFromStart: boolean
  #bytes = 0
  #work = 0

  constructor(
    readonly queue: ReadyQueue,
    private readonly targets: Targets,
    readonly selection: LetterSelection,
  ) {
    const last = walks.get(queue)
    walks.delete(queue)
    const purpose = JSON.stringify([targets, selection.tenant, [...(selection.ids ?? [])]])
    this.#isFromStart = last?.purpose !== purpose
    this.walk = this.#isFromStart ? new Walk(targets, purpose) : last!
  }

  /** False once it is complete. It finds nothing only after a whole walk. */
  step(ctx: CommandContext): boolean {
    for (this.#work = 0; this.#work < STEP_ITEMS; this.#work++) {
      const { walk } = this
      if (walk.sources.length > 0) {
        if (!this.#readLetters(ctx, walk.sources.at(-1)!)) return false
      } else if (walk.keyCursor !== undefined) this.#findSources(ctx, walk.keyCursor)
      else {
        this.walk = new Walk(this.targets, walk.purpose)
        if (this.#isFromStart || this.found.size > 0) return false
        this.#isFromStart = true
      }
    }
    return true
  }

  #findSources({ db }: CommandContext, keyCursor: bigint): void {
    const { cursor, entries } = db.scanner.scanAll(keyCursor, NAMES_AT_ONCE)
    const { families, defaultsUnder } = this.targets
    for (const { name } of entries) {
      const isDefault = defaultsUnder !== undefined && isDefaultTargetUnder(defaultsUnder, name)
      if (isDefault || families.some(target => isDeadLetterKey(target, name))) this.walk.sources.push(name)
    }
    this.walk.keyCursor = cursor === 0n ? undefined : cursor
    this.walk.passed += entries.length
    this.#work += entries.length
  }

  /** False once it has enough. */
  #readLetters(ctx: CommandContext, sourceKey: string): boolean {
    const { walk } = this
    const [source, from] = [streamOf(ctx, sourceKey), nextId(walk.afterId)]
    for (const run of source === undefined || from === undefined ? [] : source.range(from, ID_MAX, source.length)) {
      for (const slice of run.singly()) {
        if (this.#work >= STEP_ITEMS) return true
        this.#work += 1 + slice.bytesOf(1) / BYTES_PER_ITEM
        walk.afterId = slice.firstId
        const letter = readLetter(ctx, this, sourceKey, slice)
        if (letter === undefined || this.found.has(nameOf(letter))) walk.passed++
        else if (!this.#add(letter)) return false
      }
    }
    walk.sources.pop()
    walk.afterId = ID_MIN
    return true
  }

  #add(letter: PrefixLetter): boolean {
    this.found.set(nameOf(letter), { sourceKey: letter.sourceKey, letterId: letter.letterId })
    this.#keys.add(letter.key)
    this.#bytes += redrivenBytes(letter.key, this.queue.group, letter) + letter.key.length
    return this.found.size < this.selection.count && this.#bytes < BYTES_MAX && this.#keys.size < STREAMS_MAX
  }
}

function nameOf({ id, key }: PrefixLetter): string {
  return `${formatId(id)} ${key}`
}

/** What a complete search has found. Undefined if other clients have taken all of that, since 0 means none is left. */
function lettersOf(ctx: CommandContext, search: PrefixSearch): PrefixLetter[] | undefined {
  if (search.walk.passed >= STEP_ITEMS) walks.set(search.queue, search.walk)
  const letters = Array.from(search.found).flatMap(([name, { sourceKey, letterId }]) => {
    const slice = streamOf(ctx, sourceKey)?.get(letterId)
    const letter = slice && readLetter(ctx, search, sourceKey, slice)
    return letter !== undefined && nameOf(letter) === name ? [letter] : []
  })
  return letters.length === 0 && search.found.size > 0 ? undefined : letters
}

/** @throws ReplyError unless the client may redrive the group's letters */
function permittedTargets(ctx: CommandContext, queue: ReadyQueue, selection: LetterSelection): Targets {
  const { catalog } = queuesOf(ctx.db).prefixes!
  const targets = targetsOf(catalog, queue)
  if (targets.keys.length === 0 && !needsScan(targets)) throw new ReplyError('ERR the group has no DEADLETTER stream')
  for (const key of targets.keys) requireKeyAccess(ctx, 'XREDRIVEPREFIX', key, 'RW')
  for (const target of targets.families) requirePrefixAccess(ctx, 'XREDRIVEPREFIX', familyOf(target)!, 'RW')
  if (selection.tenant !== undefined && settingsOf(catalog, queue).every(({ fairBy }) => fairBy === undefined))
    throw new ReplyError(TENANT_NEEDS_FAIRBY)
  return targets
}

/** Returns how many it has moved. */
function returnAll(ctx: CommandContext, group: string, found: readonly PrefixLetter[]): number {
  if (found.length === 0) return 0
  const firsts = new Map(found.toReversed().map(letter => [letter.key, letter]))
  const bytesOf = (letter: PrefixLetter): number =>
    redrivenBytes(letter.key, group, letter) +
    (firsts.get(letter.key) === letter ? STREAM_BYTES + letter.key.length : 0)
  const letters = lettersThatFit(ctx, found, bytesOf)
  ctx.reserveEffects(letters.reduce((sum, letter) => sum + 2 * bytesOf(letter), 0))
  let moved = 0
  const byStream = Map.groupBy(letters, ({ key, sourceKey }) => `${key.length} ${key}${sourceKey}`)
  for (const batch of byStream.values()) moved += returnLetters(ctx, { ...batch[0], group }, batch)
  return moved
}

function* redrivePrefix(ctx: CommandContext, prefix: string, group: string, selection: LetterSelection): Steps {
  const { misses } = ctx.keyspace.rows
  let search: PrefixSearch | undefined
  const work = (): number | undefined => {
    const queue = queueNeeded(ctx, prefix, group)
    const targets = permittedTargets(ctx, queue, selection)
    const current = (search = search?.queue === queue ? search : new PrefixSearch(queue, targets, selection))
    // A search cannot repeat a step, so its reads block.
    if (misses.blocking(() => current.step(ctx))) return undefined
    misses.disarm()
    search = undefined
    const found = misses.blocking(() => lettersOf(ctx, current))
    return found && returnAll(ctx, group, found)
  }
  let moved: number | undefined
  while (moved === undefined) moved = yield* step(work)
  ctx.reply.integer(moved)
}

export const xredriveprefix = defineQueueCommand({
  name: 'xredriveprefix',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  prefix: 'RW',
  servesOwnSlots: true,
  summary: 'Returns the dead letters of a prefix group to their streams, and replies with their number.',
  complexity: 'O(N) in the letters, over all calls; in a cluster or without DEADLETTER also in the keys',
  syntax: 'prefix group [COUNT count] [TENANT tenant] [IDS numids:integer id [id ...]]',
  parse: a => ({ prefix: takeName(a, 'prefix'), group: takeName(a, 'group'), selection: takeSelection(a, false) }),
  run: (ctx, { prefix, group, selection }) => redrivePrefix(ctx, prefix, group, selection),
})

// What stream commands ask of an extended stream, and tell it. A command calls extensionOf() once it has found its
// stream. For a plain stream that gives undefined, and the command runs straight through.

import type { StreamIdList } from '../../base/stream-id-list.js'
import type { StreamId } from '../../base/stream-id.js'
import type { RoomSurvey } from '../../types/stream/groups/room-survey.js'
import type { PelMatches, Pending, StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import type { ChosenTarget } from './groups/delivery-plan.js'
import type { Nack, NackOptions } from './groups/nack-request.js'
import type { ReadOptions } from './read/options.js'
import type { KeyedGroup, ReadTarget } from './target.js'

export interface CommandExtension {
  /** A command has found the stream, and may change it. */
  onLookup(ctx: CommandContext, key: string, stream: StreamValue): void
  /** Brings up to date a stream that DatabaseExtension.mayBeOutdated() names. It may be plain so far. */
  update(ctx: CommandContext, key: string): void
  /** A command is about to read, claim or acknowledge in the group, and has taken no entry of the stream yet. */
  onUse(ctx: CommandContext, target: KeyedGroup): void
  /** Before XADD's first change. @param fieldsAt the index of the request's first field */
  beforeAdd(ctx: CommandContext, key: string, stream: StreamValue, fieldsAt: number): Addition | undefined
  /** Before a command that deletes or trims makes its first change. @throws PageMiss */
  beforeRemoval(ctx: CommandContext, key: string, stream: StreamValue): RemovalObserver | undefined
  /** Returns what follows the acknowledgement of `ids` and their deletion, if anything does. @throws PageMiss */
  beforeAcknowledgement(ctx: CommandContext, target: KeyedGroup, ids: StreamIdList): (() => void) | undefined
  /** As StreamGroup.ackAll(). */
  acknowledge(ctx: CommandContext, target: KeyedGroup, ids: StreamIdList): number
  /** As a command's last change. @param count the finished entries that are still in the stream, or 0 if unknown */
  afterAcknowledgement(ctx: CommandContext, target: KeyedGroup, count: number): void
  /**
   * Takes one step's entries from a consumer that is about to be deleted, to deliver them again, and returns how many.
   * Returns 0 for a group whose entries go with their consumer.
   */
  takeBack(ctx: CommandContext, target: KeyedGroup, consumer: string, isFirstStep: boolean): number
  /** Pending entries have gone with their consumer, and that is journaled. `ids` may be only the first of them. */
  afterDrop(ctx: CommandContext, target: KeyedGroup, ids: readonly StreamId[]): void
  /** False if the group cannot move to `id` yet. It then takes a step of the work that is in the way. */
  prepareMove(ctx: CommandContext, target: KeyedGroup, id: StreamId): boolean
  /** @param setId makes `id` the group's last delivered ID, and journals that @throws ReplyError */
  moveGroup(ctx: CommandContext, target: KeyedGroup, id: StreamId, setId: () => void): void
  /** XSETID has lowered the last ID. Replay calls this too, so it journals nothing. */
  afterLowering(stream: StreamValue): void
  /** Before XGROUP CREATE, also for a plain or a missing stream. @throws ReplyError */
  beforeCreate(ctx: CommandContext, key: string, group: string): void
  beforeDestroy(ctx: CommandContext, key: string, stream: StreamValue, group: string): void
  claimRules(ctx: CommandContext, target: KeyedGroup, consumer: string, justId: boolean): ClaimRules | undefined
  /** For the options of XNACK that Redis lacks, which work on plain streams too. */
  nackOptions(): NackOptions
  /** Runs XNACK, and replies. */
  nack(ctx: CommandContext, target: KeyedGroup, nack: Nack): void
  /**
   * Chooses the entries of an XREADGROUP, after any work that is due. Returns the streams to serve, which replace
   * `targets`. One without a `plan` is read plainly. @throws PageMiss
   */
  choose(ctx: CommandContext, options: ReadOptions, targets: readonly ReadTarget[]): readonly ChosenTarget[]
  /** Whether a blocked reader would get something, or get closer to it. Undefined if the group reads plainly. */
  canProgress(ctx: CommandContext, group: StreamGroup, options: ReadOptions): boolean | undefined
  /** Milliseconds until a blocked reader checks again unasked. @param claimMs that time for CLAIM alone */
  nextPollMs(ctx: CommandContext, group: StreamGroup, options: ReadOptions, claimMs: number): number
  /** Whether finishing the group's entries may take more disk space than it frees. */
  growsByDraining(group: StreamGroup): boolean
}

export interface Addition {
  /** The entry was added before, under this ID. The request then adds nothing. */
  readonly duplicateId: StreamId | undefined
  /**
   * False if it needs further steps, with one `survey` for all of them.
   * @throws ReplyError if the stream takes no such entry now
   */
  admit(survey: RoomSurvey | undefined): boolean
  /** Reads what it needs for the entry. Returns its own change, which follows the append. @throws PageMiss */
  prepare(id: StreamId): (() => void) | undefined
  /** As the command's last change. */
  finish(): void
}

/** Is told as the command's last change, once the removal is journaled. */
export interface RemovalObserver {
  /**
   * Before the first change. Returns those of `ids` of which the extension has a copy that onDeleted() will delete, as
   * text. The stream itself may lack them. @throws PageMiss
   */
  findCopies(ids: readonly StreamId[]): ReadonlySet<string>
  /** Some of these entries are gone. */
  onDeleted(ids: readonly StreamId[]): void
  onTrimmed(): void
}

/** What an extension changes about one plan of XCLAIM, XAUTOCLAIM or a history read. Only after() changes data. */
export interface ClaimRules {
  /**
   * Whether an entry that is idle long enough is claimed.
   * @param pending undefined when FORCE makes it pending
   * @param setsCount the claim has RETRYCOUNT
   */
  admits(id: StreamId, pending: Pending | undefined, setsCount: boolean): boolean
  /** Whether XCLAIM claims a repeated ID only once. admits() judges only the first claim of an ID. */
  readonly claimsOnce: boolean
  /** Whether the claim renews a pending entry although its entry is deleted. */
  renewsDeleted(pending: Pending | undefined): boolean
  /** Whether a pending entry stays although its entry is deleted. */
  keepsDeleted(id: StreamId, minIdleMs: number): boolean
  /** The part of a search that is claimed. */
  filter(matches: PelMatches, minIdleMs: number): PelMatches
  /** How a history read sends the entry: with others, alone in its reply, or not at all, because after() ends it. */
  rereads(pending: Pending): 'shared' | 'alone' | 'never'
  /** After the claim is journaled. */
  after(): void
}

let registered: CommandExtension | undefined

export function registerCommandExtension(extension: CommandExtension): void {
  registered = extension
}

/** For what does not depend on a stream being extended. */
export function commandExtension(): CommandExtension | undefined {
  return registered
}

export function extensionOf(stream: StreamValue | undefined): CommandExtension | undefined {
  return stream?.isExtended === true ? registered : undefined
}

/** As extensionOf(), for XADD. A plain stream with such a name may be reserved for dead letters. */
export function extensionToAdd(key: string, stream: StreamValue | undefined): CommandExtension | undefined {
  return stream !== undefined && (stream.isExtended || key.includes(':dead')) ? registered : undefined
}

// MBAPPEND: writes event groups into mailboxes. Each group that changes something is journaled as one MBAPPEND of its
// own, so corrupt data at replay cost only that mailbox. Replay runs these rules again, so they must not change.

import type { EncodedArguments } from '../../base/bulk.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Database, KeyEntry } from '../../keyspace/keyspace.js'
import type { Reply } from '../../resp/reply.js'
import { takeBetween } from '../stream/arguments.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag } from '../table/spec.js'
import type { CommandSpec, KeySpec } from '../table/spec.js'
import { addEntries, dayOfGroup, isStored, promoteInSteps, replaceGroup } from './group-entries.js'
import type { EventEntry } from './group-entries.js'
import {
  checkAhead,
  DAY_S,
  defineMailboxCommand,
  eventId,
  OFFSET_MAX,
  takeAhead,
  takeEpoch,
} from './mailbox-arguments.js'
import type { FoundPlace } from './mailbox-arguments.js'
import { corrupt, SPAN_DAYS_MAX } from './mailbox-state.js'
import { Mailbox } from './mailbox.js'

export const APPEND_COMMAND = 'MBAPPEND'
/** The same command under another name, for a group that took the place of another. Only the journal has it. */
export const REPLACE_COMMAND = 'MBREPLACED'

export const GROUPS_MAX = 1024
export const EVENTS_MAX = 1024
const ORDINAL_MAX = 2 ** 32 - 1
const DAY_MAX = 2 ** 31
const FUTURE_DAYS_MAX = 30
const RETENTION_S_MAX = (SPAN_DAYS_MAX + 1) * DAY_S
/** As for XADD. */
const BODY_BYTES_MAX = 1 << 30
/** An effect without its keys and its group. */
export const EFFECT_FRAMING_BYTES = 160
const NO_ARGUMENTS = [] as const
export const COUNTED_KEYS: KeySpec[] = [
  { flags: ['RW', 'update'], begin: { index: 1 }, find: { keyNumIndex: 0, firstKey: 1, step: 1 } },
]

type Outcome = 'appended' | 'replayed' | 'replaced' | 'expired' | 'trimmed'

export class Group implements FoundPlace {
  stateEntry: KeyEntry | undefined = undefined
  streamEntry: KeyEntry | undefined = undefined

  constructor(
    readonly stateKey: string,
    readonly streamKey: string,
    readonly epoch: number,
    readonly offset: number,
    readonly day: number,
    readonly entries: readonly EventEntry[],
    /** Its arguments of MBAPPEND. */
    readonly words: EncodedArguments,
  ) {}
}

export interface Groups {
  readonly retentionS: number
  readonly aheadS: number
  readonly groups: readonly Group[]
}

export interface Append extends Groups {
  readonly stopsAtRefusal: boolean
}

/** Takes `numkeys` and the keys: `leading` keys, then a state and a stream for each group. */
export function takeKeys(a: Args, leading: number): string[] {
  const count = takeBetween(a, 'numkeys', leading + 2, leading + 2 * GROUPS_MAX)
  if ((count - leading) % 2 === 1) {
    throw new ReplyError(
      `ERR numkeys must be ${leading % 2 === 0 ? 'even' : 'odd'}: each group has a state and a stream`,
    )
  }
  return a.keys(count)
}

export function takeRetention(a: Args): number {
  return takeBetween(a, 'retention', 1, RETENTION_S_MAX)
}

export function parseAppend(a: Args): Append {
  const keys = takeKeys(a, 0)
  const epoch = takeEpoch(a)
  const retentionS = takeRetention(a)
  const stopsAtRefusal = a.take('STOP')
  const aheadS = takeAhead(a)
  if (!a.take('GROUPS')) throw new ReplyError(replyErrors.syntax)
  const groups: Group[] = []
  for (let i = 0; i < keys.length; i += 2) groups.push(parseGroup(a, keys[i], keys[i + 1], epoch))
  a.end()
  return { retentionS, stopsAtRefusal, aheadS, groups }
}

export function parseGroup(a: Args, stateKey: string, streamKey: string, epoch: number): Group {
  const { request, at: from } = a
  const offset = takeBetween(a, 'offset', 0, OFFSET_MAX)
  const count = takeBetween(a, 'numevents', 1, EVENTS_MAX)
  if (a.remaining < 3 * count) throw new ReplyError(replyErrors.syntax)
  const entries: EventEntry[] = []
  let day = 0
  for (let i = 0; i < count; i++) {
    const ordinal = takeBetween(a, 'ordinal', 0, ORDINAL_MAX)
    if (i > 0 && ordinal <= entries[i - 1].id.seqLo) throw new ReplyError('ERR the ordinals of a group must ascend')
    const fieldAt = request.headerOf(a.at)
    const own = takeBetween(a, 'day', 0, DAY_MAX)
    if (i > 0 && own !== day) throw new ReplyError('ERR the events of a group must have the same day')
    day = own
    const body = a.at++
    if (request.lengths[body] > BODY_BYTES_MAX) throw new ReplyError('ERR the body of an event is too large')
    const to = request.starts[body] + request.lengths[body] + 2
    entries.push({ id: eventId(epoch, offset, ordinal), bytes: request.buffer, from: fieldAt, to })
  }
  return new Group(stateKey, streamKey, epoch, offset, day, entries, request.encoded(from, a.at))
}

/** @throws ReplyError before any change, when the mailbox refuses the group */
function appendGroup(ctx: CommandContext, { retentionS, aheadS }: Groups, group: Group): Outcome {
  const { offset, day: number, entries } = group
  // A day expires as a whole, so a shorter retention would drop new events. Old journals may have one.
  if (retentionS < DAY_S && !ctx.replaying) throw new ReplyError(`ERR retention must be at least ${DAY_S}`)
  const mailbox = Mailbox.toWrite(ctx, group, aheadS)
  const { state, nowS } = mailbox
  if (number > Math.floor(nowS / DAY_S) + FUTURE_DAYS_MAX) {
    throw new ReplyError(`MBXFUTURE day ${number} lies more than ${FUTURE_DAYS_MAX} days ahead`)
  }
  const home = dayOfGroup(mailbox, offset)
  if (home !== undefined) return repeatGroup(mailbox, group, home.number)
  if (offset <= state.trim) return 'trimmed'
  const day = state.day(number)
  const expiresAtS = day?.expiresAtS ?? number * DAY_S + retentionS
  if (expiresAtS <= nowS) {
    if (mailbox.hasExpiredDays) mailbox.removeOld()
    state.gap = Math.max(state.gap, offset)
    state.highest = Math.max(state.highest, offset)
    mailbox.save()
    return 'expired'
  }
  if (offset <= state.highest) {
    throw corrupt(`${state.seqText(offset)} is not above ${state.seqText(state.highest)} and is not in the stream`)
  }
  if (day === undefined) checkSpan(mailbox, number)
  mailbox.stream?.preload?.()
  if (mailbox.hasExpiredDays) mailbox.removeOld()
  addEntries(mailbox, entries)
  if (day === undefined) state.days.push({ number, expiresAtS, first: offset, last: offset })
  else day.last = offset
  state.highest = offset
  mailbox.save()
  return 'appended'
}

function repeatGroup(mailbox: Mailbox, { offset, day, entries }: Group, storedDay: number): Outcome {
  if (day !== storedDay) {
    throw new ReplyError(`MBXCONFLICT ${mailbox.state.seqText(offset)} lives in another day than ${day}`)
  }
  if (isStored(mailbox, offset, entries)) {
    mendExpiry(mailbox)
    return 'replayed'
  }
  replaceGroup(mailbox, offset, entries)
  if (mailbox.hasExpiredDays) mailbox.removeOld()
  mailbox.save()
  return 'replaced'
}

/** A stream that was restored from a copy may have lost its expiry. */
function mendExpiry(mailbox: Mailbox): void {
  const { ctx } = mailbox
  const { streamKey } = mailbox.place
  const expireAtMs = mailbox.setExpiry()
  if (expireAtMs === undefined) return
  ctx.effect('PEXPIREAT', streamKey, expireAtMs)
  ctx.signalModified(streamKey)
}

function checkSpan(mailbox: Mailbox, added: number): void {
  const numbers = [added, ...mailbox.state.days.filter(day => mailbox.isActive(day)).map(day => day.number)]
  const [low, high] = [Math.min(...numbers), Math.max(...numbers)]
  if (high - low > SPAN_DAYS_MAX) throw new ReplyError(`MBXSPAN the active days would be ${low} to ${high}`)
}

/** Finds each mailbox for all later passes of the command. @throws PageMiss */
export function preloadGroups(db: Database, { groups }: Groups): void {
  db.generation.rows.misses.gather(2 * groups.length, i => {
    const group = groups[i >> 1]
    const entry =
      i % 2 === 0
        ? (group.stateEntry = db.findEvenExpired(group.stateKey))
        : (group.streamEntry = db.findEvenExpired(group.streamKey))
    entry?.value.preload?.()
  })
}

/** Appends a group, and journals it if the mailbox has changed. Returns a refusal instead of throwing it. */
export function writeGroup(ctx: CommandContext, batch: Groups, group: Group): Outcome | ReplyError {
  let outcome: Outcome
  try {
    const append = (): Outcome => appendGroup(ctx, batch, group)
    // If corruption interrupts the write, only this mailbox must be quarantined, not all keys of the command.
    outcome = ctx.replaying ? append() : ctx.db.fenced(group.streamKey, append)
  } catch (error) {
    if (error instanceof ReplyError) return error
    throw error
  }
  if (outcome === 'replayed' || outcome === 'trimmed') return outcome
  const name = outcome === 'replaced' ? REPLACE_COMMAND : APPEND_COMMAND
  const { stateKey, streamKey, epoch, words } = group
  const ahead = batch.aheadS === 0 ? NO_ARGUMENTS : ['AHEAD', batch.aheadS]
  ctx.effect(name, 2, stateKey, streamKey, epoch, batch.retentionS, ahead, 'GROUPS', words)
  return outcome
}

export function writeOutcomes(reply: Reply, outcomes: readonly (string | ReplyError)[]): void {
  reply.array(outcomes.length)
  for (const outcome of outcomes) {
    if (typeof outcome === 'string') reply.latin1(outcome)
    else reply.error(outcome.message)
  }
}

function runAppend(ctx: CommandContext, append: Append): void {
  checkAhead(ctx, append.aheadS)
  // The keys that a script declares are in memory before it runs.
  if (!ctx.session.isScript) preloadGroups(ctx.db, append)
  promoteInSteps(ctx, append.groups)
  ctx.reserveEffects(append.groups.length * EFFECT_FRAMING_BYTES)
  const outcomes: (Outcome | ReplyError)[] = []
  for (const group of append.groups) {
    const outcome = writeGroup(ctx, append, group)
    outcomes.push(outcome)
    if (outcome instanceof ReplyError && append.stopsAtRefusal) break
  }
  writeOutcomes(ctx.reply, outcomes)
}

function appendCommand(name: string, flags: number): CommandSpec<never> {
  return defineMailboxCommand<Append>({
    name: name.toLowerCase(),
    arity: -12,
    flags: Flag.Write | Flag.DenyOom | Flag.MovableKeys | flags,
    keys: COUNTED_KEYS,
    summary: 'Writes event groups into mailboxes, each once, and answers for each group what became of it.',
    complexity: 'O(1) for each new event; O(N) in the later events to replace a group',
    syntax:
      'numkeys state:0 stream:0 [state:0 stream:0 ...] epoch:integer retention:integer [STOP] [AHEAD seconds] ' +
      'GROUPS offset numevents ordinal:integer day:integer body [argument ...]',
    parse: parseAppend,
    preload: preloadGroups,
    run: runAppend,
  })
}

export const mbappend = appendCommand(APPEND_COMMAND, 0)
export const mbreplaced = appendCommand(REPLACE_COMMAND, Flag.Internal)

// Suspends a command that needs rows which are not in memory. Reader threads fetch them, a later slice loads them, and
// the command runs again from its start, since it had changed nothing. Its client runs nothing else meanwhile.
//
// Invariants: (1) a retried command is admitted anew; (2) an aborted run leaves no trace; (3) after enough
// runs the command reads with blocking (retry.ts); (4) its keys' open values are pinned while it waits, so that
// each run gets further.

import { Flag } from '../../commands/table/spec.js'
import { keysOf } from '../../commands/table/table.js'
import type { CommandEntry } from '../../commands/table/table.js'
import type { Request } from '../../resp/request.js'
import { hashOfRow } from '../../storage/cache/page-misses.js'
import type { PageMiss, RowRef } from '../../storage/cache/page-misses.js'
import { Retry } from '../../storage/cache/retry.js'
import { isReadError } from '../../storage/lmdb/row-reader.js'
import type { StoreObject } from '../../storage/row.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { KeyValue } from '../../types/key-value.js'
import { ReplyWait } from '../clients/reply-budget.js'
import type { ClientSession } from '../clients/session.js'
import { Convoys } from './convoys.js'
import type { Convoy, Follower } from './convoys.js'
import { callsOf, DECLARED_MAX } from './declared-keys.js'
import type { CommandRunner } from '../command-runner.js'

/** A script finds its keys one by one. */
const SCRIPT_RUNS_MAX = 128
/** Yields included. A value that the command does not declare is not pinned, so work on it may start over each time. */
const ATTEMPTS_MAX = 16_384
/** What commands that read the store may take of a tick before other such commands wait for a time slice. */
const READING_US_PER_TICK = 500
/** If commands that read the store took this long in a tick, such commands get no time in the next tick. */
const LONG_READING_US = 1500
/** A client is expected to read the store again within this many commands. A worker's reads alternate with its acks. */
const READER_COMMANDS = 4

/** A command that waits for rows. */
export interface ColdRead {
  /** A copy, since the connection's buffer is reused. */
  readonly request: Request
  readonly retry: Retry
  readonly attempts: number
  /** False if the command was only postponed. Its first run must not count as a retry, which widens read-ahead. */
  readonly hasMissed: boolean
  /** Whether the command has yielded to other clients in the middle of a long load. */
  readonly hasYielded: boolean
  /** Once it has missed a long range, it stays throttled. */
  readonly isScan: boolean
  convoy: Convoy | undefined
}

export class ColdReads {
  readonly #host: CommandRunner
  readonly #convoys = new Convoys()
  /** Commands that wait at present. */
  waiting = 0
  /** How long the commands of this tick that read the store have run. */
  #readingUs = 0
  #lastReaderId = 0

  constructor(host: CommandRunner) {
    this.#host = host
  }

  /** False for a client that gets no replies, and for a command that was retried too often. */
  mayRetry({ retried, replyMode }: ClientSession): boolean {
    return replyMode === 'on' && (retried === undefined || (retried.retry.mayMiss && retried.attempts < ATTEMPTS_MAX))
  }

  /** A command of a client has run for `us`, and has read the store. */
  noteReader(session: ClientSession, us: number): void {
    session.readerCommandsLeft = READER_COMMANDS
    this.#readingUs += us
    this.#lastReaderId = session.id
  }

  tickBegins(): void {
    this.#readingUs = this.#readingUs >= LONG_READING_US ? READING_US_PER_TICK : 0
  }

  /** Suspends a command that has missed, and takes back what this run has counted and replied. */
  missed(session: ClientSession, command: CommandEntry, request: Request, miss: PageMiss, position: number): void {
    const { keyspace, replies } = this.#host
    keyspace.lookups.rollBack()
    session.reply.truncate(position)
    if (miss instanceof ReplyWait) return replies.budget.wait(session, miss, this.postpone(session, command, request))
    const isScan = miss.isScan || session.retried?.isScan === true
    const lane = miss.rows.length === 0 ? 'background' : isScan ? 'scan' : 'foreground'
    const before = session.retried
    const isContested = lane === 'foreground' && (command.flags & Flag.ReadOnly) === 0
    const contested = isContested ? (miss.queue ?? hashOfRow(miss.rows[0])) : undefined
    const ahead = contested === undefined ? undefined : this.#convoys.ahead(contested, before)
    const rows = ahead === undefined ? miss.rows : []
    const follower = this.#suspend(session, command, request, { rows, lane, isMiss: true })
    if (ahead !== undefined) return void ahead.followers.push(follower)
    if (contested !== undefined) this.#convoys.lead(contested, follower.wait, before)
    if (rows.length === 0) follower.resume()
    else void keyspace.rows.fetch(rows).then(follower.resume)
  }

  /** Suspends a command after one of its steps. The next step may miss as often as a new command. */
  pause(session: ClientSession, command: CommandEntry, request: Request): void {
    const copy = session.retried?.request
    session.retried = undefined
    const suspension = { rows: [], lane: 'background', isMiss: false, copy } as const
    this.#suspend(session, command, request, suspension).resume()
  }

  /** Suspends a command that has not begun, until the returned function is called. Only when mayRetry(). */
  postpone(session: ClientSession, command: CommandEntry, request: Request): () => void {
    return this.#suspend(session, command, request, { rows: [], lane: 'foreground', isMiss: false }).resume
  }

  /**
   * Suspends a command of a recent reader of the store if such commands have had their time, so that clients whose
   * data is in memory are served in between. A read from the kernel's cache does not wait, but still costs CPU time.
   */
  yields(session: ClientSession, command: CommandEntry, request: Request): boolean {
    if (!command.isData || session.retried !== undefined) return false
    if (!this.#isOutOfTime(session) || !this.mayRetry(session)) return false
    this.postpone(session, command, request)()
    return true
  }

  #isOutOfTime(session: ClientSession): boolean {
    const { scheduler, keyspace } = this.#host
    // A resumed pipeline goes on once its data is in memory, or it would never leave the queue of the cold ones.
    if (scheduler.isInTurn) return scheduler.isTurnOver && keyspace.rows.attempt.hasReadDirectly
    // A pipeline that has begun goes on, because suspending it would send its cached rows to the reader threads.
    return this.#readingUs >= READING_US_PER_TICK && session.id !== this.#lastReaderId
  }

  #suspend(
    session: ClientSession,
    command: CommandEntry,
    request: Request,
    { rows, lane, isMiss, copy }: Suspension,
  ): Follower {
    const before = session.retried
    // A step keeps only names and IDs, but a load that yields keeps its progress in the value's parts.
    const isYield = lane === 'background' && isMiss
    const hasYielded = isYield || before?.hasYielded === true
    const pins = new Pins()
    for (const call of callsOf(this.#host.keyspace, session, command, request, DECLARED_MAX)) {
      const positions = keysOf(call.command.spec, call.request) ?? []
      const { buffer, starts, lengths } = call.request
      for (const at of positions.slice(0, DECLARED_MAX)) {
        pins.addValue(call.db.generation.openValueAt(buffer, starts[at], lengths[at]), hasYielded)
      }
    }
    const keepsProgress = command.spec.keys.length > 0 || command.runsCommands || command.spec.prefix === 'RW'
    const progressed = lane === 'background' && keepsProgress
    const retry = before?.retry ?? new Retry(command.spec.group === 'scripting' ? SCRIPT_RUNS_MAX : undefined)
    retry.missed(rows)
    if (progressed) retry.runs = 0
    const cold: ColdRead = {
      request: before?.request ?? copy ?? request.detach(),
      retry,
      hasYielded: (progressed && isYield) || before?.hasYielded === true,
      attempts: (before?.attempts ?? 0) + 1,
      hasMissed: isMiss || before?.hasMissed === true,
      isScan: lane === 'scan' || before?.isScan === true,
      convoy: undefined,
    }
    session.beginWait({ kind: 'records', read: cold })
    this.waiting++
    const onEnd = (): void => {
      this.waiting--
      pins.release()
      this.#convoys.ended(cold)
    }
    return { wait: cold, resume: this.#resumption(session, cold, rows, lane, onEnd) }
  }

  /** Returns what queues the command, once `refs` can be read without waiting for the disk. */
  #resumption(
    session: ClientSession,
    cold: ColdRead,
    refs: readonly RowRef[],
    lane: Lane,
    onEnd: () => void,
  ): () => void {
    const host = this.#host
    // The store at the time of the miss; a reload replaces it.
    const { rows } = host.keyspace
    let next = 0
    const queue = (): void => {
      if (lane === 'scan') host.scheduler.addScan(work, session)
      else if (lane === 'foreground') host.scheduler.addForeground(work)
      else host.scheduler.add(work)
    }
    const work = (isOver: () => boolean): void => {
      if (session.wait?.kind !== 'records' || session.wait.read !== cold) return onEnd()
      while (next < refs.length && !host.held && host.keyspace.rows === rows) {
        load(refs[next++])
        if (isOver()) return queue()
      }
      session.retry()
      // Only now: admitting the command may unload values.
      onEnd()
    }
    return queue
  }
}

/** Which time slice of CommandScheduler a command resumes in. */
type Lane = 'foreground' | 'background' | 'scan'

interface Suspension {
  readonly rows: readonly RowRef[]
  readonly lane: Lane
  readonly isMiss: boolean
  /** Of the request, if an earlier step has made one. */
  readonly copy?: Request | undefined
}

/** Values that are kept from unloading. */
export class Pins {
  readonly #pinned: { readonly object: StoreObject; readonly parts: boolean }[] = []

  /**
   * Pins the key's value if it is open.
   * @param parts also its groups and consumers; only for work that yields, or a busy stream would never unload any
   */
  add(db: Database, key: string, parts: boolean): void {
    this.addValue(db.findEvenExpired(key)?.openValue, parts)
  }

  addValue(value: KeyValue | undefined, parts: boolean): void {
    const object = value?.object
    if (object === undefined) return
    object.pin(parts)
    this.#pinned.push({ object, parts })
  }

  release(): void {
    for (const { object, parts } of this.#pinned.splice(0)) object.unpin(parts)
  }
}

function load(row: RowRef): void {
  try {
    row.load?.()
  } catch (error) {
    // The command meets the same error, and reports it.
    if (!isReadError(error)) throw error
  }
}

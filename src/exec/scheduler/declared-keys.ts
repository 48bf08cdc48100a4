// The keys that a request declares, including those of the commands that EXEC runs. Transactions and scripts cannot be
// retried once they have changed something, so their keys are loaded beforehand.

import { ReplyError, unlessCorrupt } from '../../base/errors.js'
import { preloadRemovals } from '../../commands/keys/keys.js'
import { Args } from '../../commands/table/args.js'
import { Flag } from '../../commands/table/spec.js'
import { keysOf } from '../../commands/table/table.js'
import type { CommandEntry } from '../../commands/table/table.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import type { Request } from '../../resp/request.js'
import type { PageMiss } from '../../storage/cache/page-misses.js'
import { Requests } from '../../storage/cache/requests.js'
import { CollectionValue } from '../../types/collection-value.js'
import { StringValue } from '../../types/string/string-value.js'
import { PackedStream } from '../../types/stream/packed/packed-stream.js'
import { preloadLikely, preloadLikelyChunks } from '../../types/stream/preload.js'
import { Stream } from '../../types/stream/stream-api.js'
import type { ClientSession } from '../clients/session.js'

/** Commands of a transaction, and keys of a command, beyond which nothing is preloaded or pinned. */
export const DECLARED_MAX = 1024

export interface Call {
  readonly command: CommandEntry
  readonly request: Request
  readonly db: Database
}

/** The request itself, or for EXEC the first `max` queued commands. */
export function callsOf(
  keyspace: Keyspace,
  session: ClientSession,
  command: CommandEntry,
  request: Request,
  max: number,
): Call[] {
  let db = keyspace.database(session.databaseIndex)
  if (command.name !== 'exec' || session.multi === undefined) return [{ command, request, db }]
  const calls: Call[] = []
  for (const queued of session.multi.commands) {
    if (queued.command.name === 'select') db = keyspace.databases[Number(queued.request.text(1))] ?? db
    else if (calls.push({ command: queued.command, request: queued.request, db }) === max) break
  }
  return calls
}

/** Requests the packed records of the command's keys, so that the command waits once for all of the records. */
export function requestRecords(
  { generation }: Database,
  command: CommandEntry,
  request: Request,
): PageMiss | undefined {
  const { spec } = command
  if (spec.group === 'generic' || !(command.isData || command.runsCommands) || !readsValue(command, request))
    return undefined
  const positions = keysOf(spec, request) ?? []
  const { buffer, starts, lengths } = request
  let requests: Requests | undefined
  for (let i = 0; i < positions.length && i < DECLARED_MAX; i++) {
    const record = generation.storedRecord(buffer, starts[positions[i]], lengths[positions[i]])
    if (record !== undefined) (requests ??= new Requests(generation.rows)).add([record])
  }
  return requests?.miss
}

/** @throws PageMiss */
export function preloadDeclared(
  keyspace: Keyspace,
  session: ClientSession,
  command: CommandEntry,
  request: Request,
): void {
  const { misses } = keyspace.rows
  if (!misses.armed || session.multi?.aborted === true) return
  if (command.name !== 'exec') return preloadKeys(keyspace, command, request, keyspace.database(session.databaseIndex))
  const calls = callsOf(keyspace, session, command, request, DECLARED_MAX)
  misses.gather(calls.length, i => preloadCall(keyspace, calls[i]))
}

/** @throws PageMiss, CorruptionError */
export function preloadCall(keyspace: Keyspace, { command, request, db }: Call): void {
  const { spec } = command
  if (!readsValue(command, request) || coldKeys(command, request, db).length === 0) return
  try {
    if (spec.group === 'generic') return preloadRewritten(command, request, db)
    if (spec.preload !== undefined)
      return spec.preload(db, spec.parse(new Args(request, command.argsAt)), keyspace.nowMs)
    preloadKeys(keyspace, command, request, db)
  } catch (error) {
    // The command reports it when it runs.
    if (!(error instanceof ReplyError)) throw error
  }
}

/** As preloadCall(), of one call, or of several of one database and one command with preloadAll(). */
export function preloadCalls(keyspace: Keyspace, calls: readonly Call[]): void {
  const [{ command, db }] = calls
  const { spec } = command
  if (spec.preloadAll === undefined) return preloadCall(keyspace, calls[0])
  const all: never[] = []
  for (const { request } of calls) {
    try {
      all.push(spec.parse(new Args(request, command.argsAt)) as never)
    } catch (error) {
      // The command reports it when it runs.
      if (!(error instanceof ReplyError)) throw error
    }
  }
  spec.preloadAll(db, all, keyspace.nowMs)
}

/** Commands about keys need only the directory, except that a packed record is rewritten with its name and expiry. */
function preloadRewritten({ spec, flags, name }: CommandEntry, request: Request, db: Database): void {
  if ((flags & Flag.Write) === 0 || spec.keys.length === 0) return
  if (name === 'del' || name === 'unlink') return preloadRemovals(db, request)
  const entry = db.findEvenExpired(request.text(1))
  if (entry?.isPacked === true) void entry.value
}

function preloadKeys({ rows }: Keyspace, command: CommandEntry, request: Request, db: Database): void {
  const positions = coldKeys(command, request, db)
  if (positions.length === 0) return
  rows.misses.gather(positions.length, i => {
    const at = positions[i]
    const value = db.findEvenExpired(db.nameOf(request.buffer, request.starts[at], request.lengths[at]))?.value
    value?.preload?.()
    if (value instanceof Stream && command.runsCommands) preloadLikely(value)
    if (value instanceof PackedStream && command.runsCommands) preloadLikelyChunks(value)
  })
}

/** About what the call returns of single items, which no long reply can send later. @throws PageMiss */
export function heldReplyBytes({ command, request, db }: Call): number {
  const { spec } = command
  if (spec.group === 'stream' || !readsValue(command, request)) return 0
  if (!spec.keys.some(({ flags }) => flags.includes('access'))) return 0
  const positions = keysOf(spec, request) ?? []
  const items = Math.max(request.argc - 1 - positions.length, 1)
  return positions.reduce((sum, at) => {
    const value = unlessCorrupt(() => db.findEvenExpired(request.text(at))?.value, undefined)
    if (value instanceof StringValue) return sum + value.length
    return value instanceof CollectionValue ? sum + value.contentBytes * Math.min(items / value.count, 1) : sum
  }, 0)
}

/** The positions of the keys that may need a read. */
export function coldKeys(command: CommandEntry, request: Request, db: Database): number[] {
  const positions = keysOf(command.spec, request) ?? []
  const { buffer, starts, lengths } = request
  let cold = 0
  for (let i = 0; i < positions.length && i < DECLARED_MAX; i++) {
    const at = positions[i]
    if (db.generation.mayBeCold(buffer, starts[at], lengths[at])) positions[cold++] = at
  }
  positions.length = cold
  return positions
}

export function readsValue({ spec, name }: CommandEntry, request: Request): boolean {
  if (name !== 'set') return spec.keys.some(({ flags }) => flags[0] !== 'OW')
  for (let i = 3; i < request.argc; i++) if (request.is(i, 'GET')) return true
  return false
}

// While a command waits for the device, fetches what the client's next commands will need. The lookahead only reads, so
// it cannot change the order or the results of commands.

import { Flag } from '../../commands/table/spec.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import type { Request } from '../../resp/request.js'
import type { RowRef } from '../../storage/cache/page-misses.js'
import { Retry } from '../../storage/cache/retry.js'
import { isReadError } from '../../storage/lmdb/row-reader.js'
import { Table } from '../../storage/row.js'
import type { ClientSession } from '../clients/session.js'
import { coldKeys, preloadCalls, readsValue } from './declared-keys.js'
import type { Call } from './declared-keys.js'
import type { Executor } from '../executor.js'

/** Commands of one client that are looked at before their turn. More gain no speed, and delay others. */
const COMMANDS_MAX = 32
/** A paged value takes a fetch each for its metadata, its groups, an index block and its pages. */
const FETCHES_MAX = 5

/** Between commands, while the session's command waits. Each later command is looked at once. */
export function lookAhead(host: Executor, session: ClientSession): void {
  const { keyspace, held } = host
  if (held || !session.waitsFor('records')) return
  const rows: RowRef[] = []
  const batches: Call[][] = []
  let db = keyspace.database(session.databaseIndex)
  while (keyspace.rows.mayPrefetch === true) {
    const next = session.transport.peek?.(COMMANDS_MAX)
    const request = next && (host.table.renames === undefined ? next : host.table.renames.translate(next))
    if (request === undefined) break
    if (request.argc === 2 && request.is(0, 'SELECT')) db = keyspace.databases[Number(request.text(1))] ?? db
    else collect(host, db, request, rows, batches)
  }
  for (const calls of batches) preloadLater(host, calls, new Retry(FETCHES_MAX))
  if (rows.length > 0) void keyspace.rows.fetch(rows)
}

/** Adds the packed records that the request needs to `rows`, and a call that needs pages to `batches`. */
function collect(host: Executor, db: Database, request: Request, rows: RowRef[], batches: Call[][]): void {
  const command = host.table.lookup(request)
  // Loading a value would run its deferred replay.
  if (command?.takes(request.argc) !== true || db.generation.deferred !== undefined || !readsValue(command, request))
    return
  const { buffer, starts, lengths } = request
  let hasPaged = false
  for (const at of coldKeys(command, request, db)) {
    const record = db.generation.storedRecord(buffer, starts[at], lengths[at])
    if (record === undefined) hasPaged = true
    else if (command.spec.group !== 'generic') rows.push(record)
  }
  if (!hasPaged) return
  const call = { command, request: request.detach(), db }
  const batch = command.spec.preloadAll && batches.find(([first]) => first.command === command && first.db === db)
  if (batch === undefined) batches.push([call])
  else batch.push(call)
}

function preloadLater(host: Executor, calls: readonly Call[], retry: Retry): void {
  const { keyspace, scheduler } = host
  scheduler.addForeground(() => {
    if (host.held || host.keyspace !== keyspace || keyspace.rows.mayPrefetch !== true) return
    const rows = missed(keyspace, calls, retry)
    if (rows.length === 0) return
    // The command takes its pages from the fetch. Loaded now, they might be evicted before its turn.
    const isLast = (calls[0].command.flags & Flag.ReadOnly) !== 0 && rows[0].table === Table.Pages
    retry.fetch(keyspace.rows, rows, () => {
      if (!isLast && retry.mayMiss) preloadLater(host, calls, retry)
    })
  })
}

function missed(keyspace: Keyspace, calls: readonly Call[], retry: Retry): readonly RowRef[] {
  keyspace.releaseCursors()
  try {
    return retry.run(keyspace.rows.attempt, () => preloadCalls(keyspace, calls))?.rows ?? []
  } catch (error) {
    // The command reports the same error when it runs.
    if (isReadError(error)) return []
    throw error
  }
}

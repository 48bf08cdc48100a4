// Verifies the journal of a data directory as a startup would read it, and that every effect is a command of this
// version. It changes nothing, and works beside a running server.

import { isDeepStrictEqual } from 'node:util'
import { CorruptionError, UsageError } from '../../base/errors.js'
import { commandTable } from '../../commands/all-commands.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import type { Environment } from '../../storage/lmdb/environment.js'
import { decodePosition, EMPTY_POSITION, POSITION_KEY } from '../../storage/lmdb/store-position.js'
import type { StorePosition } from '../../storage/lmdb/store-position.js'
import { Table } from '../../storage/row.js'
import { eachEffect, recoverJournal } from '../../storage/wal/recovery.js'
import type { ReplayStart } from '../../storage/wal/recovery.js'

export interface JournalReport {
  /** Problems that prevent a startup. */
  readonly findings: readonly string[]
  /** What a startup would repair: a torn tail. */
  readonly notes: readonly string[]
  /** Records after the checkpoint. */
  readonly records: number
  readonly segments: number
}

const TRIES_MAX = 10

/** Moves `environment` to the latest checkpoint, and returns its position. */
export function latestPosition(environment: Environment): StorePosition {
  environment.refresh()
  const row = environment.read(Table.Server, POSITION_KEY)
  return row === undefined ? EMPTY_POSITION : decodePosition(row)
}

/** For a tool that reads the store without replaying the journal. @throws UsageError */
export function requireWholeRecords(environment: Environment): void {
  const row = environment.read(Table.Server, POSITION_KEY)
  if (row === undefined || decodePosition(row).effect === undefined) return
  throw new UsageError(
    'The last checkpoint holds only part of a command, transaction or script, because it was taken during a startup. ' +
      'Let the server finish its startup, and try again.',
  )
}

/** A running server's checkpoint may delete the segments that `read` needs, so it is retried if the position moved. */
export function readFromCheckpoint<P, T>(position: () => P, read: (position: P) => T): T {
  for (let tries = 1; ; tries++) {
    const before = position()
    try {
      return read(before)
    } catch (error) {
      if (tries === TRIES_MAX || isDeepStrictEqual(position(), before)) throw error
    }
  }
}

/** @param position reads the checkpoint's position anew @param inUse a server may be in the middle of a write */
export function checkJournal(dir: string, position: () => ReplayStart, inUse: boolean): JournalReport {
  try {
    return readFromCheckpoint(position, start => readOnce(dir, start, inUse))
  } catch (error) {
    if (error instanceof CorruptionError) return { findings: [error.message], notes: [], records: 0, segments: 0 }
    throw error
  }
}

function readOnce(dir: string, position: ReplayStart, inUse: boolean): JournalReport {
  const findings: string[] = []
  const notes: string[] = []
  const request = new Request()
  const table = commandTable()
  const check = eachEffect(({ sequence, bytes, from, to }) => {
    if (parseOne(bytes, from, request, to) !== to) {
      findings.push(`journal record ${sequence} holds something that is no command`)
    } else if (!table.lookup(request)?.takes(request.argc)) {
      findings.push(`journal record ${sequence} holds a command that this version does not know: ${request.text(0)}`)
    }
  })
  const log = { warning: (message: string) => void notes.push(message) }
  const { records, segments } = recoverJournal(dir, position, log, check, { readOnly: true, isIdle: !inUse })
  return { findings, notes: inUse ? [] : notes, records, segments: segments.length }
}

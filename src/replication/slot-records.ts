// What the nodes of a Redis or Valkey cluster log and replicate about the migration of hash slots.

import { hashSlot, SLOT_COUNT } from 'millrace-shared/hash-slot'
import { ReplyError } from '../base/errors.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { Request } from '../resp/request.js'
import { argumentsOf, encodeCommand, keywordAt } from './command-parts.js'
import type { DatabaseCommand } from './command-parts.js'

const KEYS_PER_DELETION = 1024

/** The commands with the same effect on the keys; undefined if `request` is no such record. @throws ReplyError */
export function fromSlotRecord(request: Request, keyspace: Keyspace): DatabaseCommand[] | undefined {
  if (request.is(0, 'TRIMSLOTS') && keywordAt(request, 1) === 'RANGES') {
    return slotDeletions(keyspace, slotsBetween(numbersOf(request, 3, request.argc)))
  }
  if (!request.is(0, 'CLUSTER')) return undefined
  if (keywordAt(request, 1) === 'SYNCSLOTS' || keywordAt(request, 1) === 'SETSLOT') return []
  if (keywordAt(request, 1) !== 'FLUSHSLOT') return undefined
  const [slot] = numbersOf(request, 2, Math.min(3, request.argc))
  return slotDeletions(keyspace, slotsBetween([slot, slot]))
}

/** @param bounds the first and last slot of each range @throws ReplyError */
export function slotsBetween(bounds: readonly number[]): Set<number> {
  const slots = new Set<number>()
  for (let i = 0; i === 0 || i < bounds.length; i += 2) {
    const [first, last] = [bounds[i], bounds[i + 1]]
    if (!(first <= last && last < SLOT_COUNT)) throw new ReplyError('invalid range of hash slots')
    for (let slot = first; slot <= last; slot++) slots.add(slot)
  }
  return slots
}

/** Reads the names of all keys: only a cluster node has them by slot. */
export function slotDeletions(keyspace: Keyspace, slots: ReadonlySet<number>): DatabaseCommand[] {
  const deletions: DatabaseCommand[] = []
  for (const db of keyspace.allDatabases()) {
    let cursor = 0n
    const names: string[] = []
    do {
      const page = db.scanner.scanAll(cursor, KEYS_PER_DELETION)
      for (const { name } of page.entries) if (slots.has(hashSlot(name))) names.push(name)
      cursor = page.cursor
      if (names.length < (cursor === 0n ? 1 : KEYS_PER_DELETION)) continue
      deletions.push({ database: db.index, bytes: encodeCommand(['UNLINK', ...names.splice(0)]) })
    } while (cursor !== 0n)
  }
  return deletions
}

/** Valkey logs where an import of slots begins and ends. `bounds` is undefined at the end. */
export function slotImportOf(request: Request): { name: string; bounds: number[] | undefined } | undefined {
  const step = request.is(0, 'CLUSTER') && keywordAt(request, 1) === 'SYNCSLOTS' ? keywordAt(request, 2) : ''
  if (step !== 'ESTABLISH' && step !== 'FINISH') return undefined
  const after = (keyword: string): number => {
    for (let at = 3; at + 1 < request.argc; at += 2) if (request.is(at, keyword)) return at + 1
    throw new ReplyError(`${keyword} is missing`)
  }
  const bounds = step === 'FINISH' ? undefined : numbersOf(request, after('SLOTSRANGE'), request.argc)
  return { name: request.text(after('NAME')), bounds }
}

function numbersOf(request: Request, from: number, to: number): number[] {
  return argumentsOf(request, from, to).map(word => (/^\d{1,5}$/.test(word.latin1Slice()) ? Number(word) : NaN))
}

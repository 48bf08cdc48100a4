// Finds the dead-letter settings of a single server's data that would stop working in a cluster, where a letter must
// be in the slot of its entry.

import { hashSlot } from 'millrace-shared/hash-slot'
import { deadLetterSuffix } from 'millrace-shared/queue-defaults'
import { deadLetterKey, familyOf, isReachableFrom } from '../base/dead-letter-key.js'
import { unlessCorrupt } from '../base/errors.js'
import { queuesOf } from '../commands/queue/queues-of.js'
import { quoted } from '../integrity/finding-text.js'
import type { Database } from '../keyspace/keyspace.js'
import { deliveryOf } from '../types/queue/accessors.js'
import { usesDefaultTarget } from '../types/queue/delivery/group-policy.js'
import { ownSettings } from '../types/queue/prefix/resolve.js'
import type { StreamValue } from '../types/stream/stream-api.js'

const KEYS_PER_STEP = 64
const LISTED_MAX = 10

/**
 * Reads every stream that may have a policy, with blocking reads. Returns what to change, or undefined for nothing.
 * @param freeMemory is called between batches of keys
 */
export function conversionObstacle(db: Database, freeMemory: () => void): string | undefined {
  const listed: string[] = []
  let count = 0
  for (const problems of [prefixProblems(db), streamProblems(db, freeMemory)]) {
    for (const problem of problems) if (++count <= LISTED_MAX) listed.push(problem)
  }
  if (count > LISTED_MAX) listed.push(`and ${count - LISTED_MAX} more`)
  return count === 0
    ? undefined
    : `In a cluster, dead letters must be in their stream's hash slot: ${listed.join('; ')}`
}

function* prefixProblems(db: Database): Generator<string> {
  const catalog = queuesOf(db).prefixes?.catalog
  for (const { prefix, groups } of catalog?.stamp === 0 ? catalog.definitions : []) {
    for (const { name, settings } of groups) {
      const target = settings.deadLetter
      if (target === undefined) continue
      const what = `group ${quoted(name)} of prefix ${quoted(prefix)} has DEADLETTER ${quoted(target)}`
      if (!isReachableFrom(prefix, target)) yield `${what} (use a name without '{')`
      else if (familyOf(target) !== undefined && unlessCorrupt(() => streamAt(db, target)?.length ?? 0, 0) > 0) {
        yield `${what}, whose letters could not be redriven (redrive them first, or rename that stream)`
      }
    }
  }
}

function* streamProblems(db: Database, freeMemory: () => void): Generator<string> {
  let cursor = 0n
  do {
    const found = db.scanner.scanAll(cursor, KEYS_PER_STEP)
    const streams = found.entries.filter(
      ({ name, type, isPacked }) => type === 'stream' && (!isPacked || queuesOf(db).isTracked({ name, isPacked })),
    )
    for (const key of streams.map(({ name }) => name)) yield* unlessCorrupt(() => groupProblems(db, key), [])
    freeMemory()
    cursor = found.cursor
  } while (cursor !== 0n)
}

function groupProblems(db: Database, key: string): string[] {
  const problems = Iterator.from(streamAt(db, key)?.eachGroup() ?? []).flatMap(group => {
    const [{ name }, target] = [group, ownSettings(deliveryOf(group)?.policy).deadLetter]
    const former = key + deadLetterSuffix(key, false)
    const isLeftBehind = usesDefaultTarget(deliveryOf(group)?.policy ?? {}) && hashSlot(former) !== hashSlot(key)
    if (isLeftBehind && (streamAt(db, former)?.length ?? 0) > 0) {
      const renamed = quoted(key + deadLetterSuffix(key, true))
      const where = `has dead letters in ${quoted(former)} (rename that to ${renamed})`
      return [`group ${quoted(name)} of ${quoted(key)} ${where}`]
    }
    if (typeof target !== 'string' || hashSlot(target) === hashSlot(key)) return []
    const fitting = quoted(deadLetterKey('dead', key))
    return [`group ${quoted(name)} of ${quoted(key)} has DEADLETTER ${quoted(target)} (use a name such as ${fitting})`]
  })
  return problems.toArray()
}

function streamAt(db: Database, key: string): StreamValue | undefined {
  const entry = db.findEvenExpired(key)
  return entry?.type === 'stream' && !entry.quarantined ? (entry.value as StreamValue) : undefined
}

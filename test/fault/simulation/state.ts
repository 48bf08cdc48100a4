// Compares everything that two servers must keep across a crash.

import { ID_MAX, ID_MIN, formatId } from '../../../src/base/stream-id.js'
import type { MillraceServer } from '../../../src/server/server.js'
import type { KeyValue } from '../../../src/types/key-value.js'
import { EMPTY_CATALOG, encodeCatalog } from '../../../src/types/queue/prefix/catalog.js'
import type { StreamGroup, StreamValue } from '../../../src/types/stream/stream-api.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { assertPrefixesRight } from '../../server/prefix/invariants.js'

/** @param ignored keys, as `database/name` */
export function assertSameState(actual: MillraceServer, expected: MillraceServer, ignored?: ReadonlySet<string>): void {
  // The totals of a prefix keep what they knew of a stream that could not be read.
  if (ignored === undefined) assertPrefixesRight(actual.keyspace)
  const [ours, theirs] = [describe(actual, ignored), describe(expected, ignored)]
  for (const key of new Set([...ours.keys(), ...theirs.keys()])) {
    assertSameText(`key ${key}`, ours.get(key) ?? '(missing)', theirs.get(key) ?? '(missing)')
  }
}

export function assertSameText(what: string, actual: string, expected: string): void {
  if (actual === expected) return
  let at = 0
  while (actual[at] === expected[at]) at++
  const excerpt = (text: string): string => JSON.stringify(text.slice(Math.max(0, at - 120), at + 160))
  throw new Error(`${what} differs at byte ${at}\n  actual   ${excerpt(actual)}\n  expected ${excerpt(expected)}`)
}

function describe({ keyspace }: MillraceServer, ignored?: ReadonlySet<string>): Map<string, string> {
  const state = new Map<string, string>()
  for (const db of keyspace.databases) {
    const catalog = queuesOf(db).prefixes?.catalog ?? EMPTY_CATALOG
    if (catalog.definitions.length > 0) state.set(`${db.index} (prefixes)`, encodeCatalog(catalog))
    for (const key of db.scanner.keys()) {
      if (ignored?.has(`${db.index}/${key.name}`) === true) continue
      const { name, type, expireAtMs, value } = key
      const contents = type === 'stream' ? describeStream(value as StreamValue) : describeValue(value)
      state.set(`${db.index}/${name}`, `${type} ${expireAtMs} ${contents.join(type === 'string' ? '' : '|')}`)
    }
  }
  return state
}

function describeValue(value: KeyValue): string[] {
  const parts: string[] = []
  value.digest!(bytes => parts.push((Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes)).toString('latin1')))
  return parts
}

function describeStream(stream: StreamValue): string[] {
  const parts = [`${formatId(stream.lastId)} ${formatId(stream.maxDeletedId)} ${stream.entriesAdded} ${stream.length}`]
  let entries = ''
  for (const { bytes, from, to } of stream.range(ID_MIN, ID_MAX, Infinity))
    entries += bytes.toString('latin1', from, to)
  parts.push(entries)
  for (const node of stream.macroNodes()) parts.push(`node ${formatId(node.firstId)} ${node.live}`)
  for (const group of stream.groups()) parts.push(describeGroup(group))
  if (!stream.usesIdempotence) return parts
  const { idempotence } = stream
  parts.push(JSON.stringify(Object.entries(idempotence.figures(0, { durationS: 0, sizeMax: 0 })).sort()))
  for (const producer of idempotence.producers())
    parts.push(
      JSON.stringify([
        producer.name,
        ...Array.from(producer.contents(), ({ digest, id, addedMs }) => [digest, formatId(id), addedMs]),
      ]),
    )
  return parts
}

/** Leaves out when consumers were last seen: a poll that delivers nothing is not journaled. */
function describeGroup(group: StreamGroup): string {
  let text = `group ${group.name} ${formatId(group.lastDeliveredId)} ${group.entriesRead} ${group.position}`
  for (const { name, activeMs, pendingCount } of group.consumers())
    text += `|consumer ${name} ${activeMs} ${pendingCount}`
  for (const { id, ownerName, deliveredMs, deliveries } of group.pendingRange(ID_MIN, ID_MAX)) {
    text += `|pending ${formatId(id)} ${ownerName} ${deliveredMs} ${deliveries}`
  }
  if (group.releasedCount > 0) for (const { id } of group.oldestPending(0)) text += `|released ${formatId(id)}`
  return text
}

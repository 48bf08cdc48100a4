// Reads a stream for a gateway's listener that is behind. The server finds the gaps, by the rules of XFOLLOW.

import type { Connection } from '../common/connection.js'
import type { Report, WireEntry } from '../common/follow-links.js'
import { CLOSED } from '../common/open-client.js'
import { decodeFields, pairsOf } from '../common/replies.js'
import { requireMillrace } from '../common/server-check.js'
import { UsageError } from 'millrace-shared/usage-error'

/** A slow listener holds one page. */
const PAGE_LIMITS = ['COUNT', 256, 'MAXSIZE', 256 << 10]
const PART_MAX = 2n ** 64n - 1n

/** An ID as one number, so that IDs compare. */
export type Position = bigint

export interface ReadEntry {
  readonly position: Position
  readonly id: string
  readonly fields: Record<string, string>
}

export interface Page {
  readonly entries: readonly ReadEntry[]
  readonly hasGap: boolean
  /** The last ID that the stream has had, or 0 if the stream is missing. */
  readonly head: Position
  /** No entry is left between this page and the head. */
  readonly isLast: boolean
  /** On the clock of performance.now(). */
  readonly startedMs: number
}

/** @throws UsageError */
export function positionOf(id: string): Position {
  const match = typeof id === 'string' ? /^(\d{1,20})(?:-(\d{1,20}))?$/.exec(id) : null
  const [ms, sequence] = [BigInt(match?.[1] ?? 0), BigInt(match?.[2] ?? 0)]
  if (match === null || ms > PART_MAX || sequence > PART_MAX) throw new UsageError("lastId must be an ID, '0' or '$'")
  return (ms << 64n) | sequence
}

export function idOf(position: Position): string {
  return `${position >> 64n}-${position & PART_MAX}`
}

export function readEntry([bytes, words]: WireEntry): ReadEntry {
  const id = bytes.toString()
  return { position: positionOf(id), id, fields: decodeFields(words) }
}

/** The connection to the server that has the key. */
export function nodeOf(connection: Connection, key: string): Connection {
  const node = connection.primaryOf(key)
  if (node === undefined) throw new Error(CLOSED)
  return node
}

/** @param after undefined to find only the head */
export async function readPage(connection: Connection, key: string, after: Position | undefined): Promise<Page> {
  const startedMs = performance.now()
  await requireMillrace(connection, key, 'StreamGateway')
  // This request also brings a cluster's slot map up to date.
  const { head, lastEntry } = await endOf(connection, key)
  if (after === undefined || after === head) return { entries: [], hasGap: false, head, isLast: true, startedMs }
  const [node, stored] = [nodeOf(connection, key), connection.keyPrefix + key]
  // No other request comes between these. The set has another key only if the server has refused an XUNFOLLOW.
  const [, reports] = await node.pipelined(() =>
    Promise.all([
      node.send('XFOLLOW', 'STREAMS', stored, idOf(after)),
      node.send<Report[] | null>('XREADFOLLOWED', PAGE_LIMITS),
      node.send('XUNFOLLOW', 'STREAMS', stored),
    ]),
  )
  const [, read = [], gap, reason] = reports?.find(([name]) => name.equals(Buffer.from(stored))) ?? []
  if (reason !== undefined) throw new Error(reason.toString())
  const entries = read.map(readEntry)
  const last = entries.at(-1)?.position
  const isLast = (last ?? after) >= lastEntry || (gap === 1 && last === undefined)
  return { entries, hasGap: gap === 1, head: last !== undefined && last > head ? last : head, isLast, startedMs }
}

/** The head lies after the last entry if XDEL or XSETID has put it there. */
async function endOf(connection: Connection, key: string): Promise<{ head: Position; lastEntry: Position }> {
  try {
    const info = new Map(pairsOf(await connection.textWithSubcommand<unknown[]>('XINFO', 'STREAM', key)))
    const [lastId] = (info.get('last-entry') as [id: string] | null) ?? ['0']
    return { head: positionOf(info.get('last-generated-id') as string), lastEntry: positionOf(lastId) }
  } catch (error) {
    if ((error as Error).message === 'ERR no such key') return { head: 0n, lastEntry: 0n }
    throw error
  }
}

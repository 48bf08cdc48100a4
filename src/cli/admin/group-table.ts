// The figures of consumer groups as a table for people, and rates between two looks. Pure.

import type { GroupFigures, StreamFigures } from 'millrace-client/worker'
import { printable } from '../../base/printable.js'

export interface Rates {
  /** Entries delivered to the group for the first time, per second. */
  readonly deliveredPerS: number
  /** Entries acknowledged, per second. */
  readonly acknowledgedPerS: number
}

const keyOf = (stream: string, group: string): string => `${stream} ${group}`

/** Rates of each group that both looks saw, by `<stream> <group>`. Unknown where the server does not count reads. */
export function groupRates(
  before: readonly StreamFigures[],
  now: readonly StreamFigures[],
  seconds: number,
): Map<string, Rates> {
  const [old, rates] = [groupsByKey(before), new Map<string, Rates>()]
  for (const [key, group] of groupsByKey(now)) {
    const was = old.get(key)
    if (was?.entriesRead === undefined || group.entriesRead === undefined || seconds <= 0) continue
    const delivered = Math.max(group.entriesRead - was.entriesRead, 0)
    const acknowledged = Math.max(delivered - (group.pending - was.pending), 0)
    rates.set(key, { deliveredPerS: delivered / seconds, acknowledgedPerS: acknowledged / seconds })
  }
  return rates
}

function groupsByKey(streams: readonly StreamFigures[]): Map<string, GroupFigures> {
  return new Map(streams.flatMap(({ stream, groups }) => groups.map(group => [keyOf(stream, group.name), group])))
}

const HEAD = ['STREAM', 'GROUP', 'CONSUMER', 'LENGTH', 'LAG', 'PENDING', 'OLDEST', 'IDLE', 'READ/S', 'ACK/S', 'BYTES']
/** From here on columns are numbers and stand to the right. */
const FIRST_NUMBER = 3

export function groupTable(streams: readonly StreamFigures[], rates: ReadonlyMap<string, Rates>): string {
  const rows: Record<string, string | number | undefined>[] = []
  for (const { stream, length, groups, capacity } of streams) {
    const bytes = capacity && `${sized(capacity.payloadBytes)}+${sized(capacity.deliveryBytes)}`
    const ofStream = { STREAM: stream, LENGTH: length, BYTES: bytes }
    if (groups.length === 0) rows.push({ ...ofStream, GROUP: '-' })
    for (const { name, consumers, lag = '?', pending, oldestPendingAgeMs } of groups) {
      const rate = rates.get(keyOf(stream, name))
      const [read, acked] = [rate?.deliveredPerS, rate?.acknowledgedPerS].map(perS => perS?.toFixed(0) ?? '-')
      const backlog = { LAG: lag, PENDING: pending, OLDEST: pending === 0 ? '-' : duration(oldestPendingAgeMs) }
      rows.push({ ...ofStream, GROUP: name, CONSUMER: consumers.length, ...backlog, 'READ/S': read, 'ACK/S': acked })
      for (const one of consumers) rows.push({ CONSUMER: one.name, PENDING: one.pending, IDLE: duration(one.idleMs) })
    }
  }
  return aligned([HEAD, ...rows.map(row => HEAD.map(column => printable(String(row[column] ?? ''))))])
}

function aligned(rows: readonly (readonly string[])[]): string {
  const widths = HEAD.map((_, column) => rows.reduce((width, row) => Math.max(width, row[column].length), 0))
  return rows
    .map(row => {
      const cells = row.map((cell, i) => (i < FIRST_NUMBER ? cell.padEnd(widths[i]) : cell.padStart(widths[i])))
      return `${cells.join('  ').trimEnd()}\n`
    })
    .join('')
}

const DURATIONS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'm'],
  [1000, 's'],
] as const

function duration(ms: number): string {
  for (const [unitMs, unit] of DURATIONS)
    if (ms >= unitMs) return `${(ms / unitMs).toFixed(ms < 10 * unitMs ? 1 : 0)}${unit}`
  return `${ms}ms`
}

function sized(bytes: number): string {
  const units = ['B', 'K', 'M', 'G', 'T']
  const at = units.findLastIndex((_, i) => bytes >= 1024 ** i)
  return at <= 0 ? `${bytes}B` : `${(bytes / 1024 ** at).toFixed(1)}${units[at]}`
}

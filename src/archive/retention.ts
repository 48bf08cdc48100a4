// Which files of an archive are no longer needed to restore any time since a cutoff.

import { lastMsOf, shardOf } from './catalog.js'
import type { Timeline } from './catalog.js'

/** Superseded idle segments stay so long, so that a program that copies the archive finds what it has listed. */
const IDLE_KEPT_MS = 600_000

export interface Outdated {
  /** Bases come before the segments that they need, so that an interrupted pruning leaves no gap. */
  readonly files: readonly string[]
  /** Timelines that have no other files. */
  readonly folders: readonly string[]
}

/** A node prunes its own timelines, and removes those of its data that other nodes ended before the cutoff. */
export function outdatedFiles(
  catalog: readonly Timeline[],
  currentName: string,
  nowMs: number,
  retentionMs: number,
): Outdated {
  const current = catalog.find(({ name }) => name === currentName)
  if (current === undefined) return { files: [], folders: [] }
  const cutoffMs = retentionMs === 0 ? 0 : nowMs - retentionMs
  const shard = shardOf(current)
  const isRelated = (other: Timeline): boolean =>
    other.node === current.node ||
    other.history === current.history ||
    (shard !== undefined && shardOf(other) === shard)
  const ended = catalog.filter(
    one => one !== current && current.bases.length > 0 && lastMsOf(one) < cutoffMs && isRelated(one),
  )
  const own = catalog.filter(one => one.node === current.node && !ended.includes(one))
  const files = [
    ...ended.flatMap(({ bases, segments }) => [...bases, ...segments]),
    ...own.flatMap(one => outdatedIn(one, cutoffMs, nowMs)),
  ]
  return { files: files.map(({ path }) => path), folders: ended.map(({ path }) => path) }
}

function outdatedIn({ bases, segments }: Timeline, cutoffMs: number, nowMs: number): { readonly path: string }[] {
  const young = bases.findIndex(({ atMs }) => atMs > cutoffMs)
  const index = (young < 0 ? bases.length : young) - 1
  const kept = bases[index]
  const needless = segments.filter(({ end, throughMs, kind, primaryMs }, i) => {
    const next = segments[i + 1]
    if (next === undefined) return false
    if (kept !== undefined && end <= kept.sequence && throughMs < kept.atMs) return true
    // Before a gap, it is the only proof of how far the timeline reaches.
    const isSuperseded = next.first === end && next.primaryMs === primaryMs && next.throughMs >= throughMs
    return kind === 'idle' && isSuperseded && throughMs < nowMs - IDLE_KEPT_MS
  })
  return [...bases.slice(0, Math.max(index, 0)), ...needless]
}

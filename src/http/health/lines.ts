// The ledger's line for a group with unfinished work: enough to rank it, and to tell when time alone may change its
// diagnosis. Its words are a tag, the unfinished entries, and the Unix second since which the oldest has waited.

import type { Diagnosis } from './diagnosis.js'

export const enum Word {
  Tag,
  Entries,
  SinceS,
}

/** The queue of the line that stands for a stream's groups outside prefixes. */
export const NO_QUEUE = 1
export const QUEUE_MAX = 0x7fff

/** A tag has the low bits of the second at which it is due, whether it is ever due, a level and a queue. */
const DUE_MASK = 0x3fff
const HAS_DUE = 0x4000
const LEVEL_SHIFT = 15
const QUEUE_SHIFT = 17
/** Well within half the range of the due bits. A later change is looked for again then. */
const HORIZON_MS = 3_600_000
const WORD_MAX = 0xffffffff

export const queueOf = (tag: number): number => tag >>> QUEUE_SHIFT
export const levelOf = (tag: number): number => (tag >>> LEVEL_SHIFT) & 3

export function isDue(tag: number, nowS: number): boolean {
  return (tag & HAS_DUE) !== 0 && ((tag - nowS - 1) & DUE_MASK) > DUE_MASK >>> 1
}

/** Appends a line, unless the group has nothing to do or to report. @param dueInMs Infinity for never */
export function addLine(lines: number[], queue: number, { level, observation }: Diagnosis, dueInMs: number): void {
  const { atMs, lag, pending, deadLetters, oldestUnfinishedMs: waitedMs } = observation
  const entries = lag + pending + deadLetters
  if (entries === 0 && level === 0 && dueInMs === Infinity) return
  const due = dueInMs === Infinity ? 0 : HAS_DUE | (Math.ceil((atMs + Math.min(dueInMs, HORIZON_MS)) / 1000) & DUE_MASK)
  lines.push(
    ((queue << QUEUE_SHIFT) | (level << LEVEL_SHIFT) | due) >>> 0,
    Math.min(entries, WORD_MAX),
    waitedMs === null ? WORD_MAX : Math.max(Math.ceil((atMs - waitedMs) / 1000), 0),
  )
}

/** 0 if no entry waits for a consumer or is held by one. */
export function waitedMsOf(sinceS: number, nowMs: number): number {
  return Math.max(nowMs - sinceS * 1000, 0)
}

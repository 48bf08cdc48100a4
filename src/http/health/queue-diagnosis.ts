// Judges a prefix group as one queue. A few streams in trouble are a warning: the others are still served.

import type { PrefixQueue, Severity } from '../api.js'
import { counted, duration, SEVERITIES } from './diagnosis.js'

export type QueueFigures = Omit<PrefixQueue, 'severity' | 'reasons'>

/**
 * @param ackWaitMs how long workers may hold entries without reading
 * @param seesReaders false on a replica, whose primary has them
 * @param isRated the health of all its streams is known
 */
export function describeQueue(
  queue: QueueFigures,
  stuckMs: number,
  ackWaitMs: number,
  seesReaders: boolean,
  isRated: boolean,
): PrefixQueue {
  const { oldestReadyMs, idleMs, stuckStreams, warningStreams, deadLetters } = queue
  const isBehind = (oldestReadyMs ?? 0) >= stuckMs
  const idleMaxMs = Math.max(stuckMs, queue.pending > 0 ? ackWaitMs : 0)
  const findings: [applies: boolean, severity: Severity, reason: () => string][] = [
    [isBehind && seesReaders && idleMs === null, 'stuck', () => 'no worker has read since the server started'],
    [isBehind && (idleMs ?? 0) >= idleMaxMs, 'stuck', () => `no worker has read for ${duration(idleMs!)}`],
    [stuckStreams > 0, 'warning', () => `${counted(stuckStreams, 'stream is', 'streams are')} stuck`],
    [isBehind, 'warning', () => `the next stream has waited ${duration(oldestReadyMs!)} for its turn`],
    [deadLetters > 0, 'warning', () => `${counted(deadLetters, 'dead letter is', 'dead letters are')} waiting`],
    [warningStreams > 0, 'warning', () => `${counted(warningStreams, 'stream has', 'streams have')} a warning`],
    [!isRated, 'unknown', () => 'some streams have not been rated yet'],
  ]
  const found = findings.filter(([applies]) => applies)
  return { ...queue, severity: found[0]?.[1] ?? 'ok', reasons: found.map(([, , reason]) => reason()) }
}

/** Healthy queues keep their order, so that capped series stay the same from one scrape to the next. */
export function worstQueueFirst(a: PrefixQueue, b: PrefixQueue): number {
  const levels = SEVERITIES.indexOf(b.severity) - SEVERITIES.indexOf(a.severity)
  return levels || (a.severity === 'ok' ? 0 : b.stuckStreams - a.stuckStreams || b.backlog - a.backlog)
}

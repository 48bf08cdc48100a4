// MAXAGE for IDs that a wrong clock has put in the future. IDs only grow, so until the clock catches up, all new
// entries share the future millisecond, and their IDs say nothing about their age. The stream then records its last ID
// with the current time, once in each MAXAGE period. Layout: docs/format/policy.md.

import { CorruptionError } from '../../../base/errors.js'
import { compareIds, formatId, parseId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PolicyRecord } from './policy-record.js'

/** The name under which the stream's policy state stores the marks. */
export const AGE_MARKS = 'age-marks'

/** The entries up to `id` existed at the Unix ms `atMs`. */
export interface AgeMark {
  readonly id: StreamId
  readonly atMs: number
}

/** The latest marks, at most two, in ascending order. @throws CorruptionError */
export function ageMarksOf(policy: PolicyRecord): AgeMark[] {
  const words = policy.value(AGE_MARKS)?.split(' ') ?? []
  const marks: AgeMark[] = []
  for (let i = 0; i < words.length; i += 2) {
    const [id, atMs] = [parseId(Buffer.from(words[i]), 0, words[i].length), Number(words[i + 1])]
    if (id === undefined || !Number.isSafeInteger(atMs)) throw new CorruptionError('a mark of MAXAGE is malformed')
    marks.push({ id, atMs })
  }
  return marks
}

export function setAgeMarks(policy: PolicyRecord, marks: readonly AgeMark[]): void {
  policy.setValue(AGE_MARKS, marks.length === 0 ? undefined : markWords(marks).join(' '))
}

/** The arguments of XCFGRESTORE after the key. */
export function ageMarkArguments(marks: readonly AgeMark[]): string[] {
  return ['AGES', String(marks.length), ...markWords(marks)]
}

function markWords(marks: readonly AgeMark[]): string[] {
  return marks.flatMap(({ id, atMs }) => [formatId(id), String(atMs)])
}

/** The Unix ms from which marks may make the first entry old, or a new mark is due; Infinity without marks. */
export function marksDueMs(policy: PolicyRecord, firstId: StreamId, maxAgeMs: number): number {
  if (policy.value(AGE_MARKS) === undefined) return Infinity
  const marks = ageMarksOf(policy)
  return (marks.find(({ id }) => compareIds(firstId, id) <= 0) ?? marks.at(-1)!).atMs + maxAgeMs + 1
}

/** The ID's millisecond part, which loses precision above 2^53. */
export function timeOf(id: StreamId): number {
  return id.msHi * 2 ** 32 + id.msLo
}

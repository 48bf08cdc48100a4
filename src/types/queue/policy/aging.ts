// The stored form of a stream's age marks, which arrival.ts explains. Layout: docs/format/policy.md.

import { CorruptionError } from '../../../base/errors.js'
import { formatId, parseId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PolicyRecord } from './policy-record.js'

/** The name under which the stream's policy state stores the marks. */
export const AGE_MARKS = 'age-marks'
export const AGE_MARKS_MAX = 16
export const NO_MARKS: readonly AgeMark[] = []

/** Each write to a stream with marks reads them again. */
let parsed = { text: '', marks: NO_MARKS }

/** The entries up to `id` existed at the Unix ms `atMs`. */
export interface AgeMark {
  readonly id: StreamId
  readonly atMs: number
}

/** In ascending order. @throws CorruptionError */
export function ageMarksOf(policy: PolicyRecord): readonly AgeMark[] {
  const text = policy.value(AGE_MARKS)
  if (text === undefined) return NO_MARKS
  if (text === parsed.text) return parsed.marks
  const words = text.split(' ')
  const marks: AgeMark[] = []
  for (let i = 0; i < words.length; i += 2) {
    const [id, atMs] = [parseId(Buffer.from(words[i]), 0, words[i].length), Number(words[i + 1])]
    if (id === undefined || !Number.isSafeInteger(atMs)) throw new CorruptionError('a mark of MAXAGE is malformed')
    marks.push({ id, atMs })
  }
  parsed = { text, marks }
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

/** The ID's millisecond part, which loses precision above 2^53. */
export function timeOf(id: StreamId): number {
  return id.msHi * 2 ** 32 + id.msLo
}

// The JSON in which RedisAuthority stores job descriptions and results.

import { isUtf8 } from 'node:buffer'
import { inspect } from 'node:util'
import { copyBytes } from '../common/bytes.js'
import type { Payload } from '../common/bytes.js'
import type { UnfinishedJob } from './authority.js'

/** A field value as it goes into the stream. @throws UsageError for an object that has no meaningful text */
export function fieldValue(name: string, value: unknown): string | Buffer {
  if (typeof value !== 'object' || value === null) return String(value ?? '')
  const hasText = typeof value.toString === 'function' && value.toString !== Object.prototype.toString
  if (hasText && !Array.isArray(value) && !ArrayBuffer.isView(value)) return String(value)
  return copyBytes(value as Payload, `the field '${name}'`)
}

/** A job id or version as text. Decoding bytes that are not UTF-8 would give different jobs the same id. */
export function idText(id: string | Buffer): string {
  return typeof id === 'string' || isUtf8(id) ? id.toString() : `\ufffd${id.toString('hex')}`
}

/** When the job was completed; NaN for a record that cannot be read. */
export function completedAtMs(record: string): number {
  return attempt(() => Number((JSON.parse(record) as { atMs: number }).atMs)) ?? NaN
}

/** Reads `<entry id> <fields as JSON>`. A description that cannot be read is left out, so the job can be reported. */
export function parseJob(jobId: string, record: string): UnfinishedJob {
  const [entryId] = record.split(' ', 1)
  try {
    const stored = JSON.parse(record.slice(entryId.length)) as Record<string, { data?: number[] } | null>
    // A Buffer is stored as its toJSON() gives it.
    const pairs = Object.entries(stored).map(([name, value]): [string, string | Buffer] => [
      name,
      Array.isArray(value?.data) ? Buffer.from(value.data) : String(value ?? ''),
    ])
    const fields = Object.fromEntries(pairs.map(([name, value]) => [name, String(value)]))
    if (pairs.every(([, value]) => typeof value === 'string')) return { jobId, entryId, fields }
    return { jobId, entryId, fields, words: pairs.flat().map(word => Buffer.from(word)) }
  } catch {
    return { jobId, entryId, fields: undefined }
  }
}

/** Never throws: the job is done whatever it returned. A BigInt becomes its digits, a cyclic value a description. */
export function completionRecord(atMs: number, result: unknown): string {
  const record = { atMs, result: result ?? null }
  return (
    attempt(() => JSON.stringify(record)) ??
    attempt(() => JSON.stringify(record, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value))) ??
    JSON.stringify({ atMs, result: attempt(() => inspect(result)) ?? null })
  )
}

function attempt<Result>(convert: () => Result): Result | undefined {
  try {
    return convert()
  } catch {
    return undefined
  }
}

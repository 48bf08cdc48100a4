// The trees that hold a stream's jobs, and the keys under which each index refers to a record. Changes, the check and
// the repair all derive the indexes from these functions. Layout: docs/format/jobs.md.

import { STREAM_ID_BYTES } from '../../../base/stream-id.js'
import { numberKey } from '../scheduler/keys.js'
import { LETTER } from './job-record.js'
import type { JobRecord } from './job-record.js'

/** Numbers of the policy's trees. */
export const JOB_TREE = {
  IDS: 5,
  OPEN: 6,
  ENDED: 7,
  ENDINGS: 8,
  CANCELLATIONS: 11,
  DEATHS: 12,
  DEAD: 13,
  LETTERS: 14,
  DETACHED: 15,
  FAILURES: 16,
  HISTORY: 17,
  RECEIPTS: 18,
  MISSING: 19,
} as const

/** The value of each item is the record's location. */
export interface JobIndex {
  readonly tree: number
  readonly name: string
  /** Undefined if the index leaves the job out. */
  readonly keyOf: (job: JobRecord) => string | undefined
}

export function idKeyOf(job: JobRecord): string | undefined {
  return job.isDetached ? undefined : job.id
}

export function endingKeyOf(job: JobRecord): string | undefined {
  return job.isDetached || job.ending === 0 ? undefined : numberKey(job.ending)
}

function deathKeyOf({ endedMs, ending, location }: JobRecord): string {
  return numberKey(endedMs) + numberKey(ending) + location
}

/** No ID's prefix begins with that of another. */
export function detachedPrefix(id: string): string {
  return String.fromCharCode(id.length - 1) + id
}

/** A job that succeeds is in none of these. */
export const UNSUCCESSFUL_INDEXES: readonly JobIndex[] = [
  {
    tree: JOB_TREE.CANCELLATIONS,
    name: 'cancellation order',
    keyOf: job => (job.outcome === 'cancelled' ? endingKeyOf(job) : undefined),
  },
  { tree: JOB_TREE.DEATHS, name: 'death order', keyOf: job => (job.outcome === 'dead' ? endingKeyOf(job) : undefined) },
  {
    tree: JOB_TREE.DEAD,
    name: 'dead list',
    keyOf: job => (job.letter === LETTER.ABSENT || job.missingMs > 0 ? undefined : deathKeyOf(job)),
  },
  {
    tree: JOB_TREE.LETTERS,
    name: 'letter index',
    keyOf: ({ letter }) => (letter.length === STREAM_ID_BYTES ? letter : undefined),
  },
  {
    tree: JOB_TREE.DETACHED,
    name: 'detached-ID index',
    keyOf: job => (job.isDetached && job.missingMs === 0 ? detachedPrefix(job.id) + deathKeyOf(job) : undefined),
  },
  {
    tree: JOB_TREE.MISSING,
    name: 'list of missing letters',
    keyOf: ({ missingMs, location }) => (missingMs === 0 ? undefined : numberKey(missingMs) + location),
  },
]

export const JOB_INDEXES: readonly JobIndex[] = [
  { tree: JOB_TREE.IDS, name: 'ID index', keyOf: idKeyOf },
  { tree: JOB_TREE.ENDINGS, name: 'completion order', keyOf: endingKeyOf },
  ...UNSUCCESSFUL_INDEXES,
]

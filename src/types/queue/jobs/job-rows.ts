// Records, failures, history and receipts as the journal and stream files have them: a key whose first byte tells the
// kind, and the stored value. Layout: docs/format/jobs.md.

import { CorruptionError } from '../../../base/errors.js'
import { STREAM_ID_BYTES } from '../../../base/stream-id.js'
import { keyOf, NUMBER_BYTES } from '../scheduler/keys.js'
import { decodeFailure, STACK_BYTES_MAX } from './job-failure.js'
import { HISTORY_ITEM_BYTES } from './job-history.js'
import { JOB_TREE } from './job-indexes.js'
import { TOKEN_BYTES_MAX } from './job-receipts.js'
import { decodeJob } from './job-record.js'
import type { JobRecord } from './job-record.js'
import type { JobRecords } from './job-records.js'

/** Any other key is the location of a record, which an empty value removes. */
export const ROW = { FAILURE: 'F', HISTORY: 'H', RECEIPT: 'R' } as const
const TREES: ReadonlyMap<string, number> = new Map([
  [ROW.FAILURE, JOB_TREE.FAILURES],
  [ROW.HISTORY, JOB_TREE.HISTORY],
  [ROW.RECEIPT, JOB_TREE.RECEIPTS],
])
const VALUE_BYTES_MAX = 2 * STACK_BYTES_MAX

export interface JobRow {
  readonly key: string
  readonly value: Buffer
  readonly job?: JobRecord
}

/** @throws CorruptionError */
export function decodeRow(key: string, value: Buffer): JobRow {
  const [kind, keyBytes] = [key[0], key.length - 1]
  if (!TREES.has(kind)) {
    return value.length === 0 && keyBytes <= STREAM_ID_BYTES
      ? { key, value }
      : { key, value, job: decodeJob(key, value) }
  }
  const hasKey = keyBytes >= NUMBER_BYTES && keyBytes <= NUMBER_BYTES + (kind === ROW.RECEIPT ? TOKEN_BYTES_MAX : 0)
  const hasValue = kind === ROW.HISTORY ? value.length === HISTORY_ITEM_BYTES : value.length <= VALUE_BYTES_MAX
  if (!hasKey || !hasValue) throw new CorruptionError('a job record is malformed')
  if (kind === ROW.FAILURE) decodeFailure(value)
  return { key, value }
}

export function storeRow(jobs: JobRecords, { key, value, job }: JobRow): void {
  const tree = TREES.get(key[0])
  if (job !== undefined) jobs.put(job, value)
  else if (tree === undefined) jobs.replace(jobs.at(key), undefined)
  else if (tree === JOB_TREE.RECEIPTS) jobs.receipts.set(key.slice(1), value)
  else jobs.policy.tree(tree).set(keyOf(key.slice(1)), value)
}

export function* rowsOf({ policy }: JobRecords): Generator<JobRow, undefined> {
  for (const [kind, tree] of [...TREES, ['', JOB_TREE.OPEN], ['', JOB_TREE.ENDED]] as const) {
    for (const { key, value } of policy.tree(tree).from()) yield { key: kind + key.latin1Slice(), value }
  }
}

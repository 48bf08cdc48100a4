// Lists, retries and deletes the dead jobs of a JobQueue. A dead letter outlasts its job's record, so the list comes
// from the dead-letter stream, which other queues may share.

import type { Connection } from '../../client/connection.js'
import { pairsOf } from '../../client/replies.js'
import { deleteLetters } from '../letters.js'
import { DATA_FIELD } from './job-fields.js'
import { decodeValue } from './job-values.js'
import type { QueueLayout } from './queue-setup.js'

export interface DeadJob<Data = unknown> {
  readonly id: string
  readonly data: Data
  /** The handler's last error, or else the server's reason, such as `timeout`. */
  readonly error: string
  readonly endedAt: Date
}

type Entry = [id: Buffer, words: Buffer[]]

/** A page is small, because each letter has its job's data. */
const PAGE_LETTERS = 32

/** Newest first, with each letter's ID. Jobs that die meanwhile are left out, so a loop that retries them ends. */
export async function* listDeadJobs<Data>(
  connection: Connection,
  name: string,
  { group, fields: names }: QueueLayout,
): AsyncGenerator<{ letterId: string; job: DeadJob<Data> }> {
  const policy = await connection.textWithKey<string[]>('XCFGGET', name, 'GROUP', group)
  const target = new Map(pairsOf(policy)).get('deadletter')
  if (typeof target !== 'string') return
  const key = Buffer.from(target)
  for (let start = '+', hasMore = true; hasMore;) {
    const page = await connection.sendAround<Entry[]>('XREVRANGE', [], key, start, '-', 'COUNT', PAGE_LETTERS)
    hasMore = page.length === PAGE_LETTERS
    for (const [entryId, words] of page) {
      const letterId = entryId.toString()
      start = `(${letterId}`
      // The first of two fields with one name is the server's.
      const fields = new Map(Array.from(pairsOf(words.map(String))).reverse())
      if (fields.get('dead.stream') !== connection.keyPrefix + name || fields.get('dead.group') !== group) continue
      const job = {
        id: fields.get(names.id) ?? fields.get('dead.id')!,
        data: decodeValue(fields.get(DATA_FIELD)) as Data,
        error: fields.get('dead.error') ?? fields.get('dead.reason')!,
        endedAt: new Date(parseInt(letterId)),
      }
      yield { letterId, job }
    }
  }
}

/** Without a record of that ID, it searches for the ID's newest dead letter. */
export async function retryDeadJob(
  connection: Connection,
  name: string,
  layout: QueueLayout,
  id: string,
): Promise<boolean> {
  const redrive = async (by: 'IDS' | 'LETTERS', streamId: string): Promise<boolean> =>
    Number(await connection.textWithKey('XREDRIVE', name, layout.group, by, 1, streamId)) > 0
  const [record] = await connection.textWithKey<(string[] | null)[]>('XJOBGET', name, id)
  if (record !== null) {
    const { state, entry } = Object.fromEntries(pairsOf(record))
    return state === 'dead' && redrive('IDS', entry)
  }
  for await (const { letterId, job } of listDeadJobs(connection, name, layout)) {
    if (job.id === id) return redrive('LETTERS', letterId)
  }
  return false
}

/** Searches all dead letters, because a reused ID may have several. */
export async function deleteDeadJob(
  connection: Connection,
  name: string,
  layout: QueueLayout,
  id: string,
): Promise<boolean> {
  let deleted = 0
  for await (const { letterId, job } of listDeadJobs(connection, name, layout)) {
    if (job.id === id) deleted += Number(await deleteLetters(connection.client, name, layout.group, letterId))
  }
  return deleted > 0
}

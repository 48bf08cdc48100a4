// The job records of a queue, for `erase`: as entries that a filter can judge, and their removal.

import type { WireEntry } from 'millrace-client/internal'
import { JOB_STATES } from 'millrace-shared/job-limits'
import { QUEUE_POLICY } from 'millrace-shared/queue-defaults'
import { fieldOf, unlessGone } from './server.js'
import type { Server } from './server.js'

export interface Job {
  /** Its ID, and all that a user has put into the job or its record. */
  readonly entry: WireEntry
  /** Undefined if it never had an entry in the stream. */
  readonly entryId: Buffer | undefined
  /** The filter of XJOBREMOVE that spares other jobs with this ID. */
  readonly own: readonly string[]
}

type Failure = [attempt: number, atMs: number, message: Buffer, stack: Buffer]

/** In pages. Nothing if the stream keeps no records. */
export async function* jobsOf(server: Server, key: string): AsyncGenerator<Job[]> {
  const settings = await unlessGone(server.send<unknown[] | null>('XJOBINFO', key))
  if (!settings) return
  const policy = await unlessGone(server.send<unknown[]>('XCFGGET', key, 'GROUP', fieldOf(settings, 'group') as Buffer))
  const labels = {
    id: fieldOf(settings, 'field') as Buffer,
    name: Buffer.from('name'),
    tenant: (fieldOf(policy ?? [], 'fairby') as Buffer | null) ?? Buffer.from(QUEUE_POLICY.fairBy),
  }
  // A job that goes on to a later state meanwhile is found there.
  for (const state of JOB_STATES) {
    let cursor = '0'
    do {
      const page = await unlessGone(
        server.send<[Buffer, unknown[][]]>('XJOBSCAN', key, cursor, 'STATE', state, 'DETAILS'),
      )
      if (page === undefined) return
      cursor = page[0].toString()
      yield page[1].map(record => {
        const atMs = String(fieldOf(record, 'ended') ?? fieldOf(record, 'added'))
        const entry: WireEntry = [fieldOf(record, 'id') as Buffer, wordsOf(record, labels)]
        return {
          entry,
          entryId: fieldOf(record, 'entry') as Buffer | undefined,
          own: ['STATE', state, 'SINCE', atMs, 'UNTIL', atMs],
        }
      })
    } while (cursor !== '0')
  }
}

/** @param labels the fields whose values a record keeps after its entry has gone, by their names in the record */
function wordsOf(record: readonly unknown[], labels: Readonly<Record<string, Buffer>>): Buffer[] {
  const fields = fieldOf(record, 'fields') as Buffer[] | undefined
  const failures = (fieldOf(record, 'failures') ?? []) as Failure[]
  const pairs = [
    ...(fields === undefined ? Object.entries(labels).map(([name, field]) => [field, fieldOf(record, name)]) : []),
    ...['progress', 'result'].map(name => [Buffer.from(`job.${name}`), fieldOf(record, name)]),
    ...failures.flatMap(([, , message, stack]) => [
      [Buffer.from('job.error'), message],
      [Buffer.from('job.stack'), stack],
    ]),
  ] as [Buffer, Buffer | undefined][]
  return [
    ...(fields ?? []),
    ...(pairs.filter(([, value]) => value !== undefined && value.length > 0).flat() as Buffer[]),
  ]
}

/** With its entry, its letter and its copies. False if the job has changed its state, or is gone. */
export async function removeJob(server: Server, key: string, { entry: [id], own }: Job): Promise<boolean> {
  return ((await unlessGone(server.send<number>('XJOBREMOVE', key, 'IDS', 1, id, [...own]))) ?? 0) > 0
}

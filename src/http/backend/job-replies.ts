// Turns the replies of the job commands into the API's types.

import type { JobState } from 'millrace-shared/job-limits'
import type { JobDetail, Name, Payload } from '../api.js'
import { bytesToName } from '../names.js'
import type { ListedJob } from '../queue-api.js'
import type { RawReply } from '../replies.js'
import { mapOf } from './http-client.js'
import { IN_FULL, payloadOf, takeFields } from './payloads.js'

type Text = 'entry' | 'consumer' | 'progress' | 'error' | 'result' | 'name' | 'tenant' | 'letter'

interface JobReply
  extends Partial<Record<Text, Buffer>>, Partial<Record<'due' | 'started' | 'ended' | 'result-lost', number>> {
  readonly id: Buffer
  readonly state: Buffer
  readonly attempt: number
  readonly added: number
  readonly fields?: Buffer[]
  readonly failures: [attempt: number, atMs: number, message: Buffer, stack: Buffer][]
}

const nameOf = (bytes: Buffer | undefined): Name | null => (bytes === undefined ? null : bytesToName(bytes))

export function listedJobOf(reply: RawReply): ListedJob {
  const job = mapOf<JobReply>(reply)
  return {
    job: bytesToName(job.id),
    atMs: job.ended ?? job.added,
    name: nameOf(job.name),
    tenant: nameOf(job.tenant),
    attempt: job.attempt,
    consumer: nameOf(job.consumer),
    error: job.error?.toString() ?? null,
    addedAtMs: job.added,
    dueAtMs: job.due ?? null,
    startedAtMs: job.started ?? null,
  }
}

export function jobDetailOf(
  reply: RawReply,
): Omit<JobDetail, 'db' | 'stream' | 'group' | 'idField' | 'nowMs' | 'allowed'> {
  const { fields, failures, ...job } = mapOf<JobReply>(reply)
  const shown = (bytes?: Buffer): Payload | null => (bytes === undefined ? null : payloadOf(bytes, IN_FULL.valueBytes))
  const { atMs: _atMs, ...listed } = listedJobOf(reply)
  return {
    ...listed,
    state: String(job.state) as JobState,
    entry: nameOf(job.entry),
    letter: nameOf(job.letter),
    endedAtMs: job.ended ?? null,
    progress: shown(job.progress),
    error: shown(job.error),
    result: shown(job.result),
    resultLost: job['result-lost'] === 1,
    payload: fields ? takeFields(fields.length / 2, i => [fields[2 * i], fields[2 * i + 1]], IN_FULL) : null,
    failures: failures.map(([attempt, atMs, message, stack]) => ({
      attempt,
      atMs,
      message: String(message),
      stack: String(stack),
    })),
  }
}

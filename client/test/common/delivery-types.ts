// Ways of using the types of millrace-client. This file is compiled, and never run.

import { add, JobQueue, Worker } from '../../src/delivery/index.js'
import type { Entry, Fields, JobHandler, RedisClient, schedule } from '../../src/delivery/index.js'

interface Mail {
  to: string
  tags: string[]
}
declare const redis: RedisClient
declare const mail: Mail
declare function logged<Args extends unknown[]>(handler: (...args: Args) => unknown): (...args: Args) => unknown
const source = { redis, key: 'q', group: 'g' }

await Worker.start({ ...source, handler: logged(entry => entry.fields.to) })
await Worker.start({ ...source, batch: { size: 2 }, handler: entries => entries[0].fields.to })
await Worker.start<Mail>({ ...source, batch: { size: 2 }, handler: logged(entries => entries[0].json('tags').length) })
export const typed: Worker<Mail> = await Worker.start({ ...source, handler: (entry: Entry<Mail>) => entry.id })

export const fieldsOf = (...args: Parameters<typeof add>): Fields => args[2]
export const addressOf = (...args: Parameters<typeof schedule>) => args[3].to
export const nested: Parameters<typeof add>[2] = mail
export const addAny = <Payload extends object>(payload: Payload, other: object) => [
  add<Payload>(redis, 'q', payload),
  add(redis, 'q', other),
]

const queue = new JobQueue<Mail, number>('q')
const count: JobHandler<Mail, number> = job => job.data.tags.length
count({ id: '1', data: mail, attempt: 1, isLastAttempt: false, progress() {} }, AbortSignal.abort())
await queue.work(count)
await queue.work(job => job.addedAt.getTime())
export const to: string | undefined = (await queue.get('1', { details: true }))?.data?.to

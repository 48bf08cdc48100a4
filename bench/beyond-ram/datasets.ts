// The data and the operations of the beyond-ram benchmark. Operations are spread over all of the data.

import { randomInt } from 'node:crypto'
import { Client } from '../harness/client.js'
import { check, ordered, payload, saturate } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { mailboxes } from './mailboxes.js'

export interface Case {
  readonly name: string
  readonly title: string
  readonly connections: number
  /** Operations in flight on each connection. */
  readonly depth?: number
  /** Resolves with the number of operations that it completed. */
  run(client: Client): Promise<number>
}

export interface Dataset {
  readonly name: string
  readonly title: string
  readonly isMillraceOnly?: boolean
  fill(context: Context): Promise<unknown>
  /** They run in this order on one server, so those that write come last. */
  readonly cases: readonly Case[]
}

type GroupReply = [key: string, entries: [id: string, fields: string[]][]][] | null

const ENTRY_BYTES = 2000
const INBOX_ENTRIES = 3
const NOTE_BYTES = 300
const LOGS_MAX = 2000
const LOG_ENTRIES_MIN = 100
const REPLAY_COUNT = 10
const CATCH_UP_COUNT = 20
const JOB_BYTES = 4000
const JOB_QUEUES = 100
const TENANT_ENTRIES = 100
const FAIR_COUNT = 10

const COUNT_INBOX = `return #redis.call('XRANGE', ARGV[1], '-', '+', 'COUNT', ${INBOX_ENTRIES})`
/** As in job libraries, the hash is known only after the first write. */
const RETRY_NEXT_JOB = `
local due = redis.call('ZPOPMIN', KEYS[1])
redis.call('ZADD', KEYS[1], due[2] + ARGV[1], due[1])
redis.call('HINCRBY', 'job:' .. due[1], 'attempts', 1)
return redis.call('HGET', 'job:' .. due[1], 'data')`

function one(what: string, actual: unknown, expected: number): 1 {
  check(what, actual, expected)
  return 1
}

/** Resolves with the number of entries. */
async function consume(client: Client, key: string, count: number): Promise<number> {
  const reply = await client.call<GroupReply>('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', count, 'STREAMS', key, '>')
  const ids = reply?.[0]?.[1].map(([id]) => id) ?? []
  if (ids.length > 0) await client.call('XACK', key, 'g', ...ids)
  return ids.length
}

function inboxes(bytes: number): Dataset {
  const users = Math.ceil(bytes / INBOX_ENTRIES / ENTRY_BYTES)
  const anyInbox = (): string => `inbox:${randomInt(users)}`
  const create = (client: Client, user: number): Promise<unknown> => {
    const adds = Array.from({ length: INBOX_ENTRIES }, (_, i) =>
      client.call('XADD', `inbox:${user}`, `${i + 1}-0`, 'b', payload(user * INBOX_ENTRIES + i, ENTRY_BYTES)),
    )
    return Promise.all([...adds, client.call('XGROUP', 'CREATE', `inbox:${user}`, 'g', '$')])
  }
  const read = async (client: Client): Promise<number> => {
    const entries = await client.call<unknown[]>('XRANGE', anyInbox(), '-', '+', 'COUNT', INBOX_ENTRIES)
    return one('the length of an inbox', entries.length, INBOX_ENTRIES)
  }
  const readInScript = async (client: Client): Promise<number> =>
    one('the length of an inbox', await client.call('EVAL', COUNT_INBOX, 0, anyInbox()), INBOX_ENTRIES)
  const deliver = async (client: Client): Promise<number> => {
    const key = anyInbox()
    const added = client.call<string>('XADD', key, '*', 'b', payload(randomInt(users), NOTE_BYTES))
    const delivered = client.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 10, 'STREAMS', key, '>')
    const [id] = await Promise.all([added, delivered])
    return one('the number of acknowledged entries', await client.call('XACK', key, 'g', id), 1)
  }
  return {
    name: 'inboxes',
    title: `${users.toLocaleString('en')} inboxes`,
    fill: context => saturate(context, users, create),
    cases: [
      { name: 'read', title: 'Read an inbox, 64 clients', connections: 64, run: read },
      { name: 'pipeline', title: 'Read an inbox, one pipelining client', connections: 1, depth: 64, run: read },
      {
        name: 'script',
        title: 'Read an inbox in a script that does not declare it',
        connections: 64,
        run: readInScript,
      },
      { name: 'deliver', title: 'Add, deliver, acknowledge', connections: 64, run: deliver },
    ],
  }
}

export function history(bytes: number): Dataset {
  const logs = Math.min(LOGS_MAX, Math.ceil(bytes / ENTRY_BYTES / LOG_ENTRIES_MIN))
  const batches = Math.ceil(Math.max(bytes / ENTRY_BYTES / logs, LOG_ENTRIES_MIN) / REPLAY_COUNT)
  const anyLog = (): string => `log:${randomInt(logs)}`
  const addBatch = (client: Client, i: number): Promise<unknown> => {
    const [key, before] = [`log:${i % logs}`, Math.floor(i / logs) * REPLAY_COUNT]
    const created = before === 0 && client.call('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
    const adds = Array.from({ length: REPLAY_COUNT }, (_, n) =>
      client.call('XADD', key, `${before + n + 1}-0`, 'b', payload(i * REPLAY_COUNT + n, ENTRY_BYTES)),
    )
    return Promise.all([created, ...adds])
  }
  const replay = async (client: Client): Promise<number> => {
    const first = 1 + randomInt((batches - 1) * REPLAY_COUNT)
    const entries = await client.call<unknown[]>('XRANGE', anyLog(), first, '+', 'COUNT', REPLAY_COUNT)
    return one('the length of a range', entries.length, REPLAY_COUNT)
  }
  const catchUp = async (client: Client): Promise<number> => {
    const key = anyLog()
    const count = await consume(client, key, CATCH_UP_COUNT)
    if (count === 0) await client.call('XGROUP', 'SETID', key, 'g', 0)
    return count
  }
  return {
    name: 'history',
    title: `${logs.toLocaleString('en')} long streams`,
    fill: context => saturate(context, logs * batches, ordered([logs], addBatch)),
    cases: [
      { name: 'replay', title: 'Replay 10 entries of a long stream', connections: 64, run: replay },
      { name: 'catch-up', title: 'Catch up, entries', connections: 16, run: catchUp },
    ],
  }
}

function delayedJobs(bytes: number): Dataset {
  const jobs = Math.max(Math.ceil(bytes / JOB_BYTES), JOB_QUEUES)
  const add = (client: Client, i: number): Promise<unknown> =>
    Promise.all([
      client.call('HSET', `job:${i}`, 'name', 'send', 'data', payload(i, JOB_BYTES), 'attempts', 0),
      client.call('ZADD', `delayed:${i % JOB_QUEUES}`, randomInt(jobs), i),
    ])
  const lookUp = async (client: Client): Promise<number> => {
    const fields = await client.call<string[]>('HGETALL', `job:${randomInt(jobs)}`)
    return one("the size of a job's data", fields[fields.indexOf('data') + 1]?.length, JOB_BYTES)
  }
  const retry = async (client: Client): Promise<number> => {
    const data = await client.call<string | null>('EVAL', RETRY_NEXT_JOB, 1, `delayed:${randomInt(JOB_QUEUES)}`, jobs)
    return one("the size of a job's data", data?.length, JOB_BYTES)
  }
  return {
    name: 'jobs',
    title: `${jobs.toLocaleString('en')} delayed jobs`,
    fill: context => saturate(context, jobs, add),
    cases: [
      { name: 'job', title: 'Read the hash of a delayed job', connections: 64, run: lookUp },
      { name: 'due-job', title: 'Take the next delayed job in a script', connections: 64, run: retry },
    ],
  }
}

/** A tenant's entries lie together, so taking turns jumps through the whole stream. */
function fairBacklog(bytes: number): Dataset {
  const tenants = Math.ceil(bytes / ENTRY_BYTES / TENANT_ENTRIES)
  const entries = tenants * TENANT_ENTRIES
  let unread = entries
  const add = (client: Client, i: number): Promise<unknown> =>
    client.call('XADD', 'backlog', '*', 'tenant', Math.floor(i / TENANT_ENTRIES), 'b', payload(i, ENTRY_BYTES))
  const fill = async (context: Context): Promise<unknown> => {
    const client = await Client.connect(context.peer.port)
    await client.call('XGROUP', 'CREATE', 'backlog', 'g', 0, 'MKSTREAM')
    await client.call('XCFGSET', 'backlog', 'GROUP', 'g', 'FAIRBY', 'tenant')
    return saturate(context, entries, add)
  }
  const drain = async (client: Client): Promise<number> => {
    const count = await consume(client, 'backlog', FAIR_COUNT)
    if ((unread -= count) > 0) return count
    unread = entries
    await client.call('XGROUP', 'SETID', 'backlog', 'g', 0)
    return count
  }
  return {
    name: 'backlog',
    title: `A backlog of ${tenants.toLocaleString('en')} tenants`,
    isMillraceOnly: true,
    fill,
    cases: [{ name: 'fair', title: 'Drain a `FAIRBY` backlog, entries', connections: 16, run: drain }],
  }
}

/** Each holds about `bytes` of random text. */
export function datasetsOf(bytes: number): Dataset[] {
  return [inboxes, history, delayedJobs, fairBacklog, mailboxes].map(make => make(bytes))
}

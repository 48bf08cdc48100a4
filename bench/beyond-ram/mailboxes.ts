// The mailbox dataset of the beyond-ram benchmark. It sends what `millraceMailbox` sends, without the cost of ioredis.

import { randomInt } from 'node:crypto'
import { DAY_S, dayOf, MailboxKeys } from '../../client/src/mailbox/index.js'
import { encodeLane } from '../../client/test/mailbox/contract/blobs.js'
import { Client } from '../harness/client.js'
import { check, payload, saturate } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { SHARDS } from '../mailbox/load.js'
import type { Dataset } from './datasets.js'

const STORED_EVENTS = 3
const STORED_BYTES = 2000
const MESSAGE_BYTES = 128
const BATCH = 16
const EPOCH = 1
const RETENTION_S = 7 * DAY_S

type ReadReply = [epoch: number, watermark: number, covered: number, events: unknown[]]

const keys = new MailboxKeys()
const keysOf = (shard: number, user: number): string[] => [
  keys.meta(shard, EPOCH, `user:${user}`),
  keys.stream(shard, EPOCH, `user:${user}`),
]

function pull(client: Client, shard: number, user: number, after: number, count: number): Promise<ReadReply> {
  const shardKeys = [keys.watermarks(shard), keys.registry(shard)]
  return client.call('MBREAD', ...keysOf(shard, user), ...shardKeys, EPOCH, 0, after, 'COUNT', count)
}

async function fill(context: Context, usersPerShard: number): Promise<unknown> {
  const client = await Client.connect(context.peer.port)
  const blob = encodeLane({ w: STORED_EVENTS - 1, floor: 0 }).toString('latin1')
  for (let shard = 0; shard < SHARDS; shard++) {
    await client.call('HSET', keys.watermarks(shard), 'wm_layout', 'packed-v2', 'wm_epoch', EPOCH, 'wm_blob', blob)
  }
  client.close()
  const day = dayOf(Date.now())
  return saturate(context, usersPerShard * SHARDS, (writer, i) => {
    const groups = Array.from({ length: STORED_EVENTS }, (_, n) => [n, 1, 0, day, payload(3 * i + n, STORED_BYTES)])
    const names = groups.flatMap(() => keysOf(i % SHARDS, Math.floor(i / SHARDS)))
    return writer.call('MBAPPEND', names.length, ...names, EPOCH, RETENTION_S, 'GROUPS', ...groups.flat())
  })
}

export function mailboxes(bytes: number): Dataset {
  const users = Math.ceil(bytes / STORED_EVENTS / STORED_BYTES / SHARDS)
  const owners = new Map<Client, { readonly shard: number; watermark: number }>()
  const read = async (client: Client): Promise<number> => {
    const [, , , events] = await pull(client, randomInt(SHARDS), randomInt(users), -1, STORED_EVENTS)
    check('the events of a pull', events.length, STORED_EVENTS)
    return 1
  }
  let nextShard = 0
  const materialize = async (client: Client): Promise<number> => {
    if (!owners.has(client)) {
      const shard = nextShard++
      owners.set(client, { shard, watermark: (await pull(client, shard, 0, -1, 1))[1] })
    }
    const owner = owners.get(client)!
    const { shard, watermark } = owner
    const recipients = Array.from({ length: BATCH }, () => randomInt(users))
    const names = [keys.watermarks(shard), keys.dispatches(shard), keys.earlierDispatches(shard)]
    names.push(...keys.dispatchPeriods(shard), ...recipients.flatMap(user => keysOf(shard, user)))
    const records = recipients.flatMap((user, i) => {
      const offset = watermark + 1 + i
      return [`dispatch-${offset}`, offset, 1, 0, dayOf(Date.now()), payload(user, MESSAGE_BYTES)]
    })
    await client.call('MBMATERIALIZE', names.length, ...names, EPOCH, watermark, RETENTION_S, 'RECORDS', ...records)
    owner.watermark += BATCH
    const pulls = await Promise.all(recipients.map((user, i) => pull(client, shard, user, watermark + i, 1)))
    for (const [, , , events] of pulls) check('the events of a pull', events.length, 1)
    return BATCH
  }
  return {
    name: 'mailboxes',
    title: `${(users * SHARDS).toLocaleString('en')} mailboxes`,
    isMillraceOnly: true,
    fill: context => fill(context, users),
    cases: [
      { name: 'pull', title: 'Pull a mailbox', connections: 64, run: read },
      { name: 'materialize', title: 'Materialize a message and pull it', connections: SHARDS, run: materialize },
    ],
  }
}

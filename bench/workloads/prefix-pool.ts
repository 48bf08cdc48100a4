// `inboxes` read by a pool of workers that name no stream: with a prefix group on Millrace, and with scripts that keep
// a list of ready streams on other servers.

import { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { check, ordered, payload, saturate, scaled, STRIDE, withProbe } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import type { Peer } from '../harness/peer.js'

export const PREFIX = 'inbox:'

type ReadReply = [key: string, entries: [id: string, fields: string[]][]][] | null

const ADD = `local key = KEYS[1]
if redis.call('EXISTS', key) == 0 then redis.call('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM') end
redis.call('XADD', key, ARGV[1], 'b', ARGV[2])
if redis.call('SADD', 'listed', key) == 1 then redis.call('RPUSH', 'ready', key) end`

const READ = `local left, replies = tonumber(ARGV[1]), {}
while left > 0 do
  local key = redis.call('LPOP', 'ready')
  if not key then break end
  local reply = redis.call('XREADGROUP', 'GROUP', 'g', 'worker', 'COUNT', left, 'STREAMS', key, '>')
  if reply then
    replies[#replies + 1] = reply[1]
    left = left - #reply[1][2]
  end
  if left == 0 then redis.call('RPUSH', 'ready', key) else redis.call('SREM', 'listed', key) end
end
return replies`

export interface Pool {
  add(client: Client, key: string, id: string, body: string): Promise<unknown>
  /** Reads and acknowledges up to `count` entries; resolves with their number. */
  work(client: Client, count: number): Promise<number>
}

/** @param options of the prefix group */
export async function openPool(peer: Peer, options: readonly string[] = []): Promise<Pool> {
  const admin = await Client.connect(peer.port)
  if (peer.name === 'millrace') {
    await admin.call('XPREFIXSET', PREFIX, 'GROUP', 'g', ...options)
    return {
      add: (client, key, id, body) => client.call('XADD', key, id, 'b', body),
      work: (client, count) => acknowledge(client, client.call('XREADPREFIX', PREFIX, 'g', 'worker', 'COUNT', count)),
    }
  }
  const [add, read] = await Promise.all([ADD, READ].map(script => admin.call<string>('SCRIPT', 'LOAD', script)))
  return {
    add: (client, key, id, body) => client.call('EVALSHA', add, 1, key, id, body),
    work: (client, count) => acknowledge(client, client.call('EVALSHA', read, 0, count)),
  }
}

async function acknowledge(client: Client, read: Promise<ReadReply>): Promise<number> {
  const acks = ((await read) ?? []).map(([key, all]) => client.call<number>('XACK', key, 'g', ...all.map(([id]) => id)))
  return (await Promise.all(acks)).reduce((sum, count) => sum + count, 0)
}

export async function pool(context: Context): Promise<Figures> {
  const users = scaled(200_000, context)
  const { add, work } = await openPool(context.peer)
  let acknowledged = 0
  const deliver = async (client: Client, i: number): Promise<void> => {
    const added = add(client, `${PREFIX}${(i * STRIDE) % users}`, `${i + 1}-0`, payload(i, 300))
    const [, count] = await Promise.all([added, work(client, 10)])
    acknowledged += count
  }
  const figures = await withProbe(context, () => saturate(context, 3 * users, ordered([users], deliver)))
  check('the number of acknowledged entries', acknowledged, figures.operations)
  return figures
}

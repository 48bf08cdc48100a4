// The ways in which a backlog piles up in many keys, which take turns.

import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { DAY_S, Materializer, MemoryDispatchLog, millraceMailbox, systemClock } from '../../client/src/mailbox/index.js'
import { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { check, metered, payload, saturate, STRIDE } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'

export interface Pile extends Context {
  readonly keys: number
  readonly entryBytes: number
  readonly entries: number
}

interface Load {
  prepare?(pile: Pile): Promise<unknown>
  fill(pile: Pile): Promise<Figures>
  drain?(pile: Pile, count: number): Promise<Figures>
}

const DISPATCHES_AHEAD = 2000

function keyOf({ keys }: Pile, i: number): string {
  return `q:${(i * STRIDE) % keys}`
}

/** @param between the arguments between the key and the payload */
function filling(command: string, between: (i: number) => (string | number)[]): Load['fill'] {
  return pile =>
    saturate(pile, pile.entries, (client, i) =>
      client.call(command, keyOf(pile, i), ...between(i), payload(i, pile.entryBytes)),
    )
}

function readAndAcknowledge(pile: Pile, count: number): Promise<Figures> {
  return saturate(pile, count, async (client, i) => {
    const read = ['GROUP', 'g', 'w', 'COUNT', 1, 'STREAMS', keyOf(pile, i), '>']
    const [[key, [[id]]]] = await client.call<[string, [string][]][]>('XREADGROUP', ...read)
    check('XACK', await client.call('XACK', key, 'g', id), 1)
  })
}

async function definePrefix({ peer }: Pile): Promise<void> {
  const client = await Client.connect(peer.port)
  await client.call('XPREFIXSET', 'q:', 'GROUP', 'g', 'ACKWAIT', 30_000, 'MAXDELIVER', 5)
  await client.call('XPREFIXSET', 'q:', 'MAXLEN', 0)
}

async function fillMailboxes(pile: Pile): Promise<Figures> {
  const redis = new Redis(pile.peer.port, pile.peer.host, { retryStrategy: () => null })
  const mailbox = millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S, durability: 'trusted' })
  const [log, stop, committedAtMs] = [new MemoryDispatchLog(), new AbortController(), Date.now()]
  const owner = new Materializer(mailbox, log, { shard: 0, owner: 'bench', clock: systemClock })
  await owner.open()
  const deadlineMs = performance.now() + pile.phaseSeconds * 1000
  const produce = async (): Promise<number> => {
    for (let sent = 0; ; await sleep(1)) {
      const stored = owner.position + 1
      if (stored === pile.entries || performance.now() > deadlineMs) return stored
      log.trimBefore(0, stored)
      for (; sent < Math.min(stored + DISPATCHES_AHEAD, pile.entries); sent++) {
        const events = [{ ordinal: 0, messageId: `m${sent}`, payload: Buffer.from(payload(sent, pile.entryBytes)) }]
        const recipients = [{ user: `u${(sent * STRIDE) % pile.keys}`, events }]
        await log.append({ partition: 0 }, { dispatchId: `d${sent}`, committedAtMs, recipients })
      }
    }
  }
  const filled = metered(pile.peer, pile.entries, produce).finally(() => stop.abort())
  const [figures] = await Promise.all([filled, owner.run(stop.signal)]).finally(() => redis.disconnect())
  return figures
}

const streams = { fill: filling('XADD', () => ['*', 'b']), drain: readAndAcknowledge }

export const LOADS: Readonly<Record<string, Load>> = {
  streams: {
    ...streams,
    prepare: pile =>
      saturate(pile, pile.keys, (client, i) => client.call('XGROUP', 'CREATE', `q:${i}`, 'g', 0, 'MKSTREAM')),
  },
  prefix: { ...streams, prepare: definePrefix },
  mailbox: { fill: fillMailboxes },
  lists: { fill: filling('RPUSH', () => []) },
  hashes: { fill: filling('HSET', i => [`f${i}`]) },
  'sorted-sets': { fill: filling('ZADD', i => [i]) },
}

// An application that keeps writing to Redis during a migration: producers, workers, counters, locks and caches.

import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { sized } from '../../support/seeded.js'

type Read = [key: string, entries: [id: string, fields: string[]][]][] | null
type Step = (redis: Redis, round: number) => Promise<unknown>

/** More than `millrace verify` reads at a time. */
const PENDING = 300
const PAUSE_MS = sized(20, 5)

/** `history` has entries from 1-0 on. The first ones are pending for a consumer that has gone. */
export function oldData(entries: number): string[] {
  const each = (count: number, words: string): string => `EVAL "for i = 1, ${count} do redis.call(${words}) end" 0`
  return [
    each(entries, `'XADD', 'history', i, 'text', 'message ' .. i`),
    each(entries / 10, `'SET', 'user:' .. i, i`),
    each(600, `'HSET', 'profile', 'field' .. i, i`),
    'XGROUP CREATE history g 0',
    `EVAL "redis.call('XREADGROUP', 'GROUP', 'g', 'gone', 'COUNT', ${PENDING}, 'STREAMS', 'history', '>')" 0`,
    'XGROUP SETID history g $',
    'XGROUP CREATE tasks g 0 MKSTREAM',
  ]
}

/** Leaves every fifth batch pending, and rereads what is pending. */
function worker(key: string, name: string): Step {
  return async (redis, round) => {
    const read = (await redis.xreadgroup('GROUP', 'g', name, 'COUNT', 10, 'STREAMS', key, '>')) as Read
    await redis.xreadgroup('GROUP', 'g', name, 'COUNT', 10, 'STREAMS', key, '0')
    if (read !== null && round % 5 !== 0) await redis.xack(key, 'g', ...read[0][1].map(([id]) => id))
  }
}

const STEPS: readonly Step[] = [
  (redis, round) => redis.xadd('history', '*', 'text', round),
  (redis, round) => redis.xadd('tasks', 'MAXLEN', round % 2 === 0 ? '=' : '~', 300, '*', 'task', round),
  worker('history', 'reader'),
  worker('tasks', 'first'),
  worker('tasks', 'second'),
  (redis, round) => redis.xautoclaim('tasks', 'g', round % 2 === 0 ? 'first' : 'second', 20, '0', 'COUNT', 5),
  redis => redis.multi().incr('counter').hincrby('profile', 'visits', 1).pexpire('profile', 3_600_000).exec(),
  (redis, round) => (round % 2 === 0 ? redis.set('lock', 'held') : redis.del('lock')),
  (redis, round) => (round % 2 === 0 ? redis.xgroup('CREATE', 'reply', 'g', '$', 'MKSTREAM') : redis.del('reply')),
  (redis, round) => redis.multi().set(`cache:${round}`, round, 'PX', 100).set('lease', 'held', 'PX', 5).exec(),
  (redis, round) => redis.multi().lpush('recent', round).ltrim('recent', 0, 299).exec(),
  (redis, round) => redis.zincrby('scores', round, `player${round % 300}`),
]

/** `stop` abandons the commands that Redis has paused, and resolves with the confirmed appends to `history`. */
export function startApplication(port: number): { stop(): Promise<number> } {
  let isRunning = true
  const clients = STEPS.map(() => new Redis(port, '127.0.0.1'))
  const loops = STEPS.map(async (step, i) => {
    let rounds = 0
    try {
      for (; isRunning; rounds++) await step(clients[i], rounds).then(() => sleep(PAUSE_MS))
    } catch (error) {
      if (isRunning) throw error
    }
    return rounds
  })
  const ended = Promise.all(loops)
  return {
    async stop() {
      isRunning = false
      for (const client of clients) client.disconnect()
      return (await ended)[0]
    },
  }
}

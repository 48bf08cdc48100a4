// A producer, an owner and a client around one mailbox backend, on shard 0.

import type { Redis } from 'ioredis'
import { CursorRebased, CursorSigner, MailboxReader, Materializer, systemClock } from '../../../src/mailbox/index.js'
import type { DispatchLog, Mailbox, MaterializerOptions } from '../../../src/mailbox/index.js'

export const BYTES = Buffer.from(Array.from({ length: 256 }, (_, i) => i))

export async function drain(owner: Materializer): Promise<Materializer> {
  while ((await owner.step()) > 0);
  return owner
}

/** How often the server has run each command. */
export async function callsDuring(redis: Redis, work: () => Promise<unknown>): Promise<Record<string, number>> {
  await redis.config('RESETSTAT')
  await work()
  const stats = (await redis.info('commandstats')).matchAll(/cmdstat_(\w+):calls=(\d+)/g)
  return Object.fromEntries(Array.from(stats, ([, name, count]) => [name, Number(count)]))
}

export function serviceOf<Log extends DispatchLog>(mailbox: Mailbox, log: Log, clock = systemClock) {
  const reader = new MailboxReader(mailbox, new CursorSigner([Buffer.alloc(32, 1)]))
  return {
    ...mailbox,
    log,
    reader,
    send(id: string, users = ['u'], committedAtMs = clock.nowMs(), payload: Buffer = BYTES) {
      const recipients = users.map(user => ({ user, events: [{ ordinal: 0, messageId: id, payload }] }))
      return log.append({ partition: 0 }, { dispatchId: id, committedAtMs, recipients })
    },
    async own(options: Partial<MaterializerOptions> = {}) {
      const owner = new Materializer(mailbox, log, { shard: 0, owner: 'owner', clock, ...options })
      await owner.open()
      return drain(owner)
    },
    /** The message ids that a client gets, joined. */
    async sync(user = 'u', from?: string): Promise<string> {
      for (let ids = '', token = from ?? (await reader.begin(user, 0)); ;) {
        try {
          const pull = await reader.pull(user, token, 2)
          ids += pull.events.map(({ messageId }) => messageId).join('')
          token = pull.token
          if (pull.isCaughtUp) return ids
        } catch (error) {
          if (!(error instanceof CursorRebased)) throw error
          token = error.newCursor
        }
      }
    },
  }
}

// The connection on which a Redis backend hears that something happened, made when somebody first listens. A message
// lost while the connection was away costs its listener one poll interval and nothing else.

import type { Cluster, Redis } from 'ioredis'
import { warnOfDenial, withRemedy } from '../common/denials.js'
import { closeClient } from '../common/open-client.js'
import { waitAtMost } from '../common/waiting.js'

type Hear = (text: string) => void

const SUBSCRIBE_MS = 1000

export class WakeChannels {
  #redis: Redis | Cluster | undefined
  readonly #channels = new Map<string, { readonly listeners: Set<Hear>; readonly subscribed: Promise<unknown> }>()
  constructor(private readonly connect: () => Redis | Cluster) {}

  /**
   * Resolves when it listens, or a little later when the server is away: then it listens as soon as that is back.
   * @returns what ends it; the last listener of a channel unsubscribes
   */
  async listen(channel: string, hear: Hear): Promise<() => Promise<void>> {
    const redis = this.#connection()
    const entry = this.#channels.getOrInsertComputed(channel, () => ({
      listeners: new Set(),
      subscribed: waitAtMost(this.#subscribe(redis, channel), SUBSCRIBE_MS),
    }))
    const { listeners, subscribed } = entry
    listeners.add(hear)
    await subscribed
    return async () => {
      listeners.delete(hear)
      if (listeners.size > 0 || this.#channels.get(channel) !== entry) return
      this.#channels.delete(channel)
      if (redis.status === 'ready') await redis.unsubscribe(channel).catch(() => undefined)
    }
  }

  close(): void {
    this.#channels.clear()
    if (this.#redis !== undefined) closeClient(this.#redis)
  }

  async #subscribe(redis: Redis | Cluster, channel: string): Promise<void> {
    await redis.subscribe(channel).catch(error => warnOfDenial(this, withRemedy(error), 'the queue library only polls'))
  }

  #connection(): Redis | Cluster {
    if (this.#redis !== undefined) return this.#redis
    const redis = (this.#redis = this.connect())
    redis.on('message', (channel: string, text: string) => {
      for (const hear of this.#channels.get(channel)?.listeners ?? []) hear(text)
    })
    // What was published while the connection was away is not repeated: everybody looks once. A subscription that the
    // break cut off is not known to ioredis, so all are made again.
    redis.on('ready', () => {
      for (const [channel, { listeners }] of this.#channels) {
        void this.#subscribe(redis, channel).then(() => listeners.forEach(hear => hear('')))
      }
    })
    return redis
  }
}

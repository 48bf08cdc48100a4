// Makes a client's quit() wait for the commands that the library holds back. ioredis waits only for the commands that
// it has been given and announces a quit by no event, so the method is wrapped.

import type { Cluster, Redis } from 'ioredis'
import type { RedisClient } from '../client/redis-client.js'

/** @param held the promises that a quit() at this moment must wait for. Without any, it is not delayed at all. */
export function delayQuit(target: RedisClient, held: () => Promise<unknown>[]): void {
  const client = target as Redis | Cluster
  const { quit } = client
  const value = (...args: unknown[]): Promise<unknown> => {
    const quitNow = (): Promise<unknown> => Reflect.apply(quit, client, args)
    const waits = client.status === 'end' ? [] : held()
    if (waits.length === 0) return quitNow()
    const reply = whileUsable(client, Promise.allSettled(waits)).then(quitNow)
    // A caller that passes a callback gets the error there.
    if (typeof args[0] === 'function') reply.catch(() => undefined)
    return reply
  }
  Reflect.defineProperty(client, 'quit', { value, configurable: true, writable: true })
}

/** A Cluster that reaches no node keeps its commands without limit, so a failed attempt to connect ends the wait. */
function whileUsable(client: Redis | Cluster, work: Promise<unknown>): Promise<void> {
  return new Promise(resolve => {
    let wasReady = client.status === 'ready'
    const ready = (): void => void (wasReady = true)
    const closed = (): void => {
      if (client.isCluster && !wasReady) end()
      wasReady = false
    }
    const end = (): void => {
      client.off('ready', ready).off('close', closed).off('end', end)
      resolve()
    }
    client.addListener('ready', ready).addListener('close', closed).addListener('end', end)
    void work.then(end)
  })
}

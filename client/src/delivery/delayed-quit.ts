// Makes a client's quit() wait for the commands that the library holds back. ioredis waits only for the commands that
// it has been given and announces a quit by no event, so the method is wrapped.

import type { Cluster, Redis } from 'ioredis'
import type { RedisClient } from '../common/redis-client.js'

/** Returns the promises that a quit() at this moment must wait for. Without any, it is not delayed at all. */
type Holder = () => Promise<unknown>[]

const holdersOf = new WeakMap<RedisClient, Set<Holder>>()

/** Returns a function that removes the holder. */
export function delayQuit(target: RedisClient, holder: Holder): () => void {
  const holders = holdersOf.getOrInsertComputed(target, wrapQuit)
  holders.add(holder)
  return () => void holders.delete(holder)
}

function wrapQuit(target: RedisClient): Set<Holder> {
  const holders = new Set<Holder>()
  const client = target as Redis | Cluster
  const { quit } = client
  const value = (...args: unknown[]): Promise<unknown> => {
    const quitNow = (): Promise<unknown> => Reflect.apply(quit, client, args)
    const waits = client.status === 'end' ? [] : [...holders].flatMap(held => held())
    if (waits.length === 0) return quitNow()
    const reply = whileUsable(client, Promise.allSettled(waits)).then(quitNow)
    // A caller that passes a callback gets the error there.
    if (typeof args[0] === 'function') reply.catch(() => undefined)
    return reply
  }
  Reflect.defineProperty(client, 'quit', { value, configurable: true, writable: true })
  return holders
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

// Tells the libraries' clients of the failovers that Sentinel announces. All clients of a process share one
// subscription at each sentinel, where ioredis' own detector would open one for each client.

import { Redis } from 'ioredis'
import type { RedisOptions, SentinelAddress } from 'ioredis'
import { learnSentinels } from './known-sentinels.js'

const CHANNEL = '+switch-master'
const SENTINEL_PORT = 26379

interface Subscription {
  readonly subscriber: Redis
  readonly followers: Set<Redis>
}

/** By the sentinel's address and credentials. */
const subscriptions = new Map<string, Subscription>()
/** The subscriptions of each client that follows failovers. */
const followed = new WeakMap<Redis, Set<string>>()
const lastAnnouncements = new WeakMap<Redis, string>()

/** From now on, the client reconnects when its primary has been replaced. Does nothing without Sentinel. */
export function followFailovers(client: Redis): void {
  if (!client.options.sentinels) return
  followed.set(client, new Set())
  subscribeAll(client)
  client.on('connect', () => subscribeAll(client)).on('end', () => stopFollowing(client))
}

export function stopFollowing(client: Redis): void {
  for (const name of followed.get(client) ?? []) {
    const { subscriber, followers } = subscriptions.get(name)!
    followers.delete(client)
    if (followers.size > 0) continue
    subscriptions.delete(name)
    subscriber.disconnect()
    subscriber.stream?.destroy()
  }
  followed.delete(client)
}

function subscribeAll(client: Redis): void {
  const names = followed.get(client)
  if (names === undefined) return
  const { options } = client
  for (const address of learnSentinels(client)!.slice(0, options.sentinelMaxConnections)) {
    const { host, port = SENTINEL_PORT } = address
    const name = JSON.stringify([host, port, options.sentinelUsername, options.sentinelPassword, !options.sentinelTLS])
    subscriptions.getOrInsertComputed(name, () => subscribe({ ...address, port }, options)).followers.add(client)
    names.add(name)
  }
}

function subscribe({ host, port, family }: Partial<SentinelAddress>, options: RedisOptions): Subscription {
  const followers = new Set<Redis>()
  const subscriber = new Redis({
    host,
    port,
    family: family ?? options.family,
    username: options.sentinelUsername,
    password: options.sentinelPassword,
    tls: options.sentinelTLS,
    connectTimeout: options.connectTimeout,
    retryStrategy: options.sentinelReconnectStrategy,
    protocol: 2,
    enableReadyCheck: false,
    autoResubscribe: false,
    autoResendUnfulfilledCommands: false,
    disconnectTimeout: 0,
  })
  // Without the announcements, a client still leaves a primary that is silent or demoted.
  const ignore = (): undefined => undefined
  subscriber.on('error', ignore).on('ready', () => void subscriber.subscribe(CHANNEL).catch(ignore))
  subscriber.on('message', (_, message) => followers.forEach(client => leaveOldPrimary(client, message)))
  return { subscriber, followers }
}

/** Each sentinel announces a failover, so the client may already be at the new primary. */
function leaveOldPrimary(client: Redis, message: string): void {
  const [name, oldHost, oldPort, newHost, newPort] = message.split(' ')
  const { stream, status, options } = client
  if (name !== options.name || stream === undefined) return
  // Node.js keeps the name to which a socket has connected in `_host`.
  const hosts = [stream.remoteAddress, Reflect.get(stream, '_host')]
  const isAt = (host: string, port: string): boolean => hosts.includes(host) && stream.remotePort === Number(port)
  // Behind a `natMap`, the socket has neither address.
  const hasLeft = lastAnnouncements.get(client) === message && status === 'ready' && !isAt(oldHost, oldPort)
  lastAnnouncements.set(client, message)
  if (hasLeft || isAt(newHost, newPort)) return
  if (status === 'ready') client.disconnect(true)
  else stream.destroy()
}

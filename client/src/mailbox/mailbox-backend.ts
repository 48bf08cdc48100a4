// A mailbox service's three parts on one backend.

import type { Clock } from 'millrace-shared/clock'
import type { RedisClient } from '../common/redis-client.js'
import { MailboxKeys } from './mailbox-keys.js'
import type { BetweenReads, MailboxStore } from './mailbox-store.js'
import { MemoryRegistry } from './memory-registry.js'
import { MemoryShards } from './memory-shards.js'
import { MemoryMailboxStore } from './memory-store.js'
import { MemoryWatermarks } from './memory-watermarks.js'
import { MillraceMailboxStore } from './millrace-store.js'
import { checkedRetention, checkOptions } from './options.js'
import { RedisRegistry } from './redis-registry.js'
import type { RegistryOptions } from './redis-registry.js'
import { RedisMailboxStore } from './redis-store.js'
import { RedisWatermarks } from './redis-watermarks.js'
import type { ShardRegistry } from './shard-registry.js'
import { StreamsMailboxStore } from './streams-store.js'
import type { Watermarks } from './watermarks.js'

export interface Mailbox<Store extends MailboxStore = MailboxStore> {
  readonly registry: ShardRegistry
  readonly watermarks: Watermarks
  readonly store: Store
}

export interface MemoryMailboxOptions {
  readonly clock: Clock
  /** Seconds from the beginning of an event's UTC day until it expires; 1 to 31 days. */
  readonly retentionS: number
  /** For tests: called between the two Promotes of a scan, before the read. */
  readonly betweenReads?: BetweenReads
}

export interface ServerMailboxOptions extends MemoryMailboxOptions {
  /** In front of all keys; empty. */
  readonly keyPrefix?: string
  readonly durability?: RegistryOptions['durability']
  readonly earlierDispatchesS?: number
  /** For tests: how far the scripts' clock runs ahead of the server's. */
  readonly clockAheadS?: () => number
}

const OPTIONS = [
  'clock',
  'retentionS',
  'keyPrefix',
  'durability',
  'earlierDispatchesS',
  'betweenReads',
  'clockAheadS',
] as const

export function memoryMailbox(options: MemoryMailboxOptions): Mailbox<MemoryMailboxStore> {
  checkOptions<ServerMailboxOptions>(options, OPTIONS)
  const shards = new MemoryShards()
  return {
    registry: new MemoryRegistry(shards, options.clock),
    watermarks: new MemoryWatermarks(shards),
    store: new MemoryMailboxStore(shards, options),
  }
}

/** One stream per user and epoch, kept by the server's mailbox commands; on Millrace only. */
export function millraceMailbox(client: RedisClient, options: ServerMailboxOptions): Mailbox {
  const store = new MillraceMailboxStore(client, options)
  return { ...serverParts(client, options, true), store }
}

/** Day buckets in sorted sets; on redis-server 7 and on Millrace. */
export function redisMailbox(client: RedisClient, options: ServerMailboxOptions): Mailbox<RedisMailboxStore> {
  return { ...serverParts(client, options), store: new RedisMailboxStore(client, options) }
}

/** One stream per user and epoch; on Millrace and on redis-server 7. */
export function streamsMailbox(client: RedisClient, options: ServerMailboxOptions): Mailbox<StreamsMailboxStore> {
  return { ...serverParts(client, options), store: new StreamsMailboxStore(client, options) }
}

function serverParts(client: RedisClient, options: ServerMailboxOptions, usesCommands = false): Omit<Mailbox, 'store'> {
  const keys = new MailboxKeys(options.keyPrefix)
  checkOptions(options, OPTIONS)
  const { clock, durability, earlierDispatchesS } = options
  // The log judges by the server's own clock.
  const retentionS = options.clockAheadS === undefined ? checkedRetention(options.retentionS) : undefined
  return {
    registry: new RedisRegistry(client, { keys, clock, durability, earlierDispatchesS, usesCommands, retentionS }),
    watermarks: new RedisWatermarks(client, keys),
  }
}

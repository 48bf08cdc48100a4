// The libraries' only way to a server: the same requests and replies over every supported client and its options.
//
// Requests are Command objects of our own ioredis, handed to the client's sendCommand. Its command methods would not
// do: ioredis 5 neither prefixes nor routes the keys of XGROUP and XINFO, and auto-pipelining breaks callBuffer.
// Upper-case names bypass the application's reply transformers and a cluster's `scaleReads`.

import { Command } from 'ioredis'
import type { Cluster, Redis } from 'ioredis'
import { UsageError } from 'millrace-shared/usage-error'
import { hashSlotOfBytes } from 'millrace-shared/hash-slot'
import { AnsweringNodes } from './answering-nodes.js'
import { encodeAsciiRequest } from './ascii-request.js'
import { ClusterOrder } from './cluster-order.js'
import { withRemedy } from './denials.js'
import { failIfForgotten } from './forgotten-commands.js'
import { dropFailingNodes } from './known-nodes.js'
import { closeClient, CLOSED, openClient } from './open-client.js'
import type { OpenOptions } from './open-client.js'
import { addressOf, isRedisClient } from './redis-client.js'
import type { ClientOptions, RedisClient, RedisTarget } from './redis-client.js'
import { asText, withPlainTypes, withResp2Nesting } from './replies.js'
import { sendAtMostOnce } from './single-send.js'

export type Argument = string | Buffer | number
/** An array stands for its elements, so that a long list needs no spread. */
type Arguments = readonly (Argument | readonly Argument[])[]
type CommandName = Uppercase<string>

const REQUESTS_PER_WRITE = 128

const borrowed = new WeakMap<RedisClient, Connection>()

function withAsciiEncoding(command: Command): Command {
  // The constructor has turned numbers into strings.
  command.toWritable = socket =>
    encodeAsciiRequest([command.name, ...(command.args as (string | Buffer)[])]) ??
    Command.prototype.toWritable.call(command, socket)
  return command
}

export class Connection {
  /** The client's `keyPrefix`. Key arguments and KEYS get it automatically; channels, patterns and ARGV do not. */
  readonly keyPrefix: string
  readonly #client: Redis | Cluster
  readonly #options: ClientOptions
  readonly #isOwned: boolean
  readonly #order: ClusterOrder | undefined
  readonly #answering: AnsweringNodes | undefined
  readonly #prefix: ClientOptions['keyPrefix']
  readonly #nodes = new WeakMap<Redis, Connection>()
  #isClosed = false
  #forbidsResends = false
  #requestsInTick = 0
  #writeShared: (() => void) | undefined

  private constructor(client: Redis | Cluster, isOwned: boolean, prefix = client.options.keyPrefix) {
    this.#prefix = prefix
    this.#answering = client.isCluster ? new AnsweringNodes(client as Cluster) : undefined
    this.#client = client
    this.#isOwned = isOwned
    if (client.isCluster && !isOwned) dropFailingNodes(client as Cluster)
    this.#order = client.isCluster && !isOwned ? new ClusterOrder(client as Cluster) : undefined
    this.#options = client.isCluster ? ((client as Cluster).options.redisOptions ?? {}) : (client as Redis).options
    this.keyPrefix = String(prefix ?? '')
  }

  /** A new connection to the server of `target`; `close` ends it. @throws UsageError */
  static open(target: RedisTarget, options?: OpenOptions): Connection {
    return new Connection(openClient(target, options), true)
  }

  /** Sends over the application's client, which it never closes. @throws UsageError */
  static borrow(client: RedisClient | Connection): Connection {
    if (client instanceof Connection) return client
    if (!isRedisClient(client)) throw new UsageError('expected an ioredis 5 or 6 client (Redis or Cluster)')
    let connection = borrowed.get(client)
    if (connection === undefined) borrowed.set(client, (connection = new Connection(client as Redis | Cluster, false)))
    return connection
  }

  get client(): RedisClient {
    return this.#client
  }

  get isCluster(): boolean {
    return this.#client.isCluster
  }

  /** Stream names are stored as the server knows them, and shown to the application as its client spells them. */
  withoutKeyPrefix(key: string): string {
    return key.startsWith(this.keyPrefix) ? key.slice(this.keyPrefix.length) : key
  }

  /** The reply has its RESP2 shape: Buffers, numbers, null and arrays. Read a score with `Number`. */
  send<Reply = unknown>(name: CommandName, ...args: Arguments): Promise<Reply> {
    return this.#dispatch(this.#command(name, args)) as Promise<Reply>
  }

  /** As `send`, with strings in place of Buffers. */
  async text<Reply = unknown>(name: CommandName, ...args: Arguments): Promise<Reply> {
    return asText(await this.send(name, ...args)) as Reply
  }

  /**
   * As `text`, for a command without keys that follows one on `key`: in a cluster it goes to the node that answered.
   */
  async textAt<Reply = unknown>(key: string, name: CommandName, ...args: Arguments): Promise<Reply> {
    if (this.nodeOf(key) === undefined) await this.send('EXISTS', key)
    const node = this.nodeOf(key)
    if (node === undefined) throw new Error(CLOSED)
    return node.text(name, ...args)
  }

  /**
   * In a cluster, the connection over which a command on the slot of `key` last succeeded, if it is still open. Its
   * commands are not redirected. Otherwise this connection.
   */
  nodeOf(key: string): Connection | undefined {
    if (this.#answering === undefined) return this
    const node = this.#answering.of(this.#command('EXISTS', [key]).getSlot()!)
    return node && new Connection(node, false, this.#prefix)
  }

  /** In a cluster, the address of the key's primary in the slot map, if it has one. Otherwise the empty string. */
  primaryAddress(key: string): string {
    if (!this.isCluster) return ''
    return (this.#client as Cluster).slots[this.#command('EXISTS', [key]).getSlot()!]?.[0] ?? ''
  }

  /**
   * In a cluster, the connection to the key's primary in the slot map, if that node takes commands. Its commands are
   * neither redirected nor retried. Otherwise this connection.
   */
  primaryOf(key: string): Connection | undefined {
    if (!this.isCluster) return this
    const cluster = this.#client as Cluster
    if (cluster.status !== 'ready') return undefined
    const address = this.primaryAddress(key)
    const node = cluster.nodes('master').find(one => addressOf(one) === address)
    if (node === undefined || (node.status !== 'ready' && !cluster.options.enableOfflineQueue)) return this.nodeOf(key)
    return this.#nodes.getOrInsertComputed(node, () => new Connection(node, false, this.#prefix))
  }

  /** As `send`, for a command that begins with its keys. ioredis would neither prefix nor route an unknown one. */
  sendWithKeys<Reply = unknown>(name: CommandName, keys: readonly string[], ...args: Arguments): Promise<Reply> {
    const command = new Command(name, [keys.map(key => this.keyPrefix + key), ...args] as Argument[])
    command.getSlot = () => this.#command('EXISTS', [keys[0]]).getSlot()
    return this.#dispatch(command) as Promise<Reply>
  }

  /** As `sendWithKeys`, for a command with many arguments that begins with the number of its keys. */
  sendWithCountedKeys<Reply = unknown>(name: CommandName, keys: readonly string[], ...args: Arguments): Promise<Reply> {
    const command = new Command(name, [keys.length, keys.map(key => this.keyPrefix + key), ...args] as Argument[])
    command.getSlot = () => this.#command('EXISTS', [keys[0]]).getSlot()
    return this.#dispatch(withAsciiEncoding(command)) as Promise<Reply>
  }

  /** As `sendWithKeys`, for one key, with strings in place of Buffers. */
  async textWithKey<Reply = unknown>(name: CommandName, key: string, ...args: Arguments): Promise<Reply> {
    return asText(await this.sendWithKeys(name, [key], ...args)) as Reply
  }

  /** As `textWithKey`, for a command whose key follows a subcommand. */
  async textWithSubcommand<Reply = unknown>(
    name: CommandName,
    subcommand: CommandName,
    key: string,
    ...args: Arguments
  ): Promise<Reply> {
    const command = new Command(name, [subcommand, this.keyPrefix + key, ...args] as Argument[])
    command.getSlot = () => this.#command('EXISTS', [key]).getSlot()
    return asText(await this.#dispatch(command)) as Reply
  }

  /** As `send`, for a command whose key follows the arguments `before`. `key` already includes the `keyPrefix`. */
  sendAround<Reply = unknown>(
    name: CommandName,
    before: readonly Argument[],
    key: Buffer,
    ...args: Arguments
  ): Promise<Reply> {
    const command = new Command(name, [before, key, ...args] as Argument[])
    command.getSlot = () => hashSlotOfBytes(key, 0, key.length)
    return this.#dispatch(withAsciiEncoding(command)) as Promise<Reply>
  }

  /** Requests that `send` makes synchronously fail if their reply is lost, even if the client would resend them. */
  atMostOnce<Result>(send: () => Result): Result {
    this.#forbidsResends = true
    try {
      return send()
    } finally {
      this.#forbidsResends = false
    }
  }

  /** Requests that `sendAll` makes synchronously share one write to each socket. */
  pipelined<Result>(sendAll: () => Result): Result {
    const uncork = this.#cork()
    try {
      return sendAll()
    } finally {
      uncork()
    }
  }

  /**
   * Call before a request. The first request of a tick is written at once, and the rest in groups, of which the last
   * goes at the tick's end. The server thus starts on a long burst while the client is still encoding it.
   */
  shareWrite(): void {
    if (++this.#requestsInTick === 1) process.nextTick(() => this.#endTick())
    if (this.#requestsInTick % REQUESTS_PER_WRITE !== 2) return
    this.#writeShared?.()
    this.#writeShared = this.#cork()
  }

  /** One connection for each known primary, for commands without keys. */
  primaries(): Connection[] {
    return this.isCluster ? (this.#client as Cluster).nodes('master').map(node => Connection.borrow(node)) : [this]
  }

  /** The longest BLOCK up to `wantedMs` that ends well before the client's timeouts. 0 stands for no limit. */
  safeBlockMs(wantedMs: number): number {
    const limitMs = Math.min(this.#options.commandTimeout || Infinity, this.#options.socketTimeout || Infinity)
    return limitMs === Infinity ? wantedMs : Math.min(wantedMs || Infinity, Math.ceil(limitMs / 2))
  }

  /** Calls `listener` whenever a socket was lost, and with it state such as the CLIENT ID. */
  onDisconnect(listener: () => void): void {
    this.#client.on(this.isCluster ? '-node' : 'close', listener)
  }

  /** Ends a connection made by `open`; requests that wait, and later ones, fail. */
  close(): void {
    if (!this.#isOwned || this.#isClosed) return
    this.#isClosed = true
    closeClient(this.#client)
  }

  #endTick(): void {
    const write = this.#writeShared
    this.#requestsInTick = 0
    this.#writeShared = undefined
    write?.()
  }

  /** Holds back writes to the sockets, and returns a function that releases them. */
  #cork(): () => void {
    const nodes = this.isCluster ? (this.#client as Cluster).nodes('master') : [this.#client]
    const sockets = nodes.map(node => (node as Partial<Redis>).stream)
    for (const socket of sockets) socket?.cork()
    return () => sockets.forEach(socket => socket?.uncork())
  }

  #command(name: string, args: Arguments): Command {
    return new Command(name, args as Argument[], { keyPrefix: this.#prefix })
  }

  #send(command: Command): Promise<unknown> {
    return this.#order?.send(command) ?? (this.#client.sendCommand(command) as Promise<unknown>)
  }

  async #dispatch(command: Command): Promise<unknown> {
    if (this.#isClosed) throw new Error(CLOSED)
    if (!this.#isOwned && !this.isCluster) failIfForgotten(this.#client as Redis, command)
    const answered = this.#answering?.watch(command)
    let reply: unknown
    try {
      reply = await (this.#forbidsResends ? sendAtMostOnce(command, () => this.#send(command)) : this.#send(command))
    } catch (error) {
      throw withRemedy(error)
    }
    answered?.()
    const isMapped = this.#options.stringNumbers || this.#options.replyMapping === 'resp3'
    return withResp2Nesting(command.name, isMapped ? withPlainTypes(reply) : reply)
  }
}

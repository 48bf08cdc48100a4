// The connection of `read`, `write` and `erase`, and what they ask about a stream. Keys are latin1, one character per
// byte.

import type { Cluster, Redis } from 'ioredis'
import { Connection, DECODED, positionOf } from 'millrace-client/internal'
import type { Position, WireEntry } from 'millrace-client/internal'
import { UsageError } from '../../base/errors.js'
import { takeHeader } from '../../commands/queue/delivery/letter-header.js'
import { quoted } from '../../integrity/finding-text.js'
import type { Flags } from '../admin/tool-arguments.js'
import { connectToolToAll, serverTarget, TLS_OPTIONS, CONNECTION_OPTIONS } from '../admin/tool-connection.js'
import type { ServerTarget } from '../admin/tool-connection.js'
import { leaveUndecoded } from './undecoded-replies.js'

export const URL_ARGUMENT = { '<url>': 'redis[s]://[[user]:password@]host[:port][/db]; of any node in a cluster' }

export const SERVER_OPTIONS = {
  '--user <name>': CONNECTION_OPTIONS['--user <name>'],
  '--pass <password>': CONNECTION_OPTIONS['--pass <password>'],
  ...TLS_OPTIONS,
}

export interface StreamInfo {
  readonly length: number
  /** How many entries it has ever had. Redis before 7.0 does not know, and then it is the length. */
  readonly added: number
  /** Undefined if it is empty. */
  readonly first: Position | undefined
  readonly beginsWithLetter: boolean
  /** What the first entry takes in memory. */
  readonly sampleBytes: number
  /** The last ID that it has had. */
  readonly head: Position
  readonly maxDeleted: Position
  readonly groups: number
}

const RECONNECT_MS = 500

export class Server implements Disposable {
  readonly connection: Connection

  private constructor(
    readonly target: ServerTarget,
    private readonly client: (Redis | Cluster) & Disposable,
  ) {
    this.connection = Connection.borrow(client)
  }

  /** Runs `work`, and turns a refusal or a lost connection into one sentence. @throws UsageError */
  static async use(
    url: string,
    flags: Flags<typeof SERVER_OPTIONS>,
    work: (server: Server) => Promise<void>,
  ): Promise<undefined> {
    const target = serverTarget({ ...flags, url })
    using server = new Server(target, await connectToolToAll(target))
    try {
      await work(server)
    } catch (error) {
      const isOurs = error instanceof TypeError || error instanceof RangeError || error instanceof UsageError
      throw isOurs || 'syscall' in (error as Error) ? error : new UsageError(server.describe(error))
    }
  }

  describe(error: unknown): string {
    return `${this.target.label}: ${(error as Error).message}`
  }

  /** From now on, a request waits for a server that is away, and is then sent again. */
  keepReconnecting(onLoss: () => void): void {
    const retry = (attempt: number): number => {
      if (attempt === 1) onLoss()
      return RECONNECT_MS
    }
    const ofCluster = {
      clusterRetryStrategy: retry,
      retryDelayOnFailover: RECONNECT_MS,
      retryDelayOnClusterDown: RECONNECT_MS,
      maxRedirections: Number.MAX_SAFE_INTEGER,
    }
    const { options, isCluster } = this.client
    Object.assign(options, isCluster ? ofCluster : { retryStrategy: retry, maxRetriesPerRequest: null })
  }

  /** From now on, XSCAN and XRANGE resolve with the bytes of their replies. Call while no request is under way. */
  leaveEntriesUndecoded(): void {
    leaveUndecoded(this.client, new Set(['XSCAN', 'XRANGE']))
  }

  /** Sends a command whose first argument is `key`. */
  send<Reply>(name: Uppercase<string>, key: string, ...args: (string | Buffer | number | string[])[]): Promise<Reply> {
    return this.connection.sendAround(name, [], bytesOf(key), ...args)
  }

  /** Undefined if there is no such key. @throws UsageError if it is no stream */
  async infoOf(key: string): Promise<StreamInfo | undefined> {
    let reply: unknown[]
    try {
      reply = await this.connection.sendAround('XINFO', ['STREAM'], bytesOf(key))
    } catch (error) {
      const { message } = error as Error
      if (message === 'ERR no such key') return undefined
      throw message.startsWith('WRONGTYPE') ? new UsageError(`The key ${quoted(key)} is not a stream.`) : error
    }
    const first = fieldOf(reply, 'first-entry') as WireEntry | null
    return {
      length: fieldOf(reply, 'length') as number,
      added: (fieldOf(reply, 'entries-added') ?? fieldOf(reply, 'length')) as number,
      first: first === null ? undefined : positionOf(first[0].toString()),
      beginsWithLetter: isLetter(first),
      sampleBytes: first === null ? 0 : DECODED.sizeOf([first]),
      head: positionOf(String(fieldOf(reply, 'last-generated-id'))),
      maxDeleted: positionOf(String(fieldOf(reply, 'max-deleted-entry-id') ?? 0)),
      groups: fieldOf(reply, 'groups') as number,
    }
  }

  [Symbol.dispose](): void {
    this.client[Symbol.dispose]()
  }
}

/** Of a reply that has names and values in turn. */
export function fieldOf(reply: readonly unknown[], name: string): unknown {
  for (let i = 0; i < reply.length; i += 2) {
    const word = reply[i] as Buffer
    if (word.length === name.length && word.toString('latin1') === name) return reply[i + 1]
  }
  return undefined
}

export function isLetter(entry: WireEntry | null): boolean {
  return entry !== null && takeHeader(entry[1].values()) !== undefined
}

export function bytesOf(key: string): Buffer {
  return Buffer.from(key, 'latin1')
}

/** The key that a word of the command line names. */
export function keyOf(word: string): string {
  return Buffer.from(word).toString('latin1')
}

export function counted(count: number, one: string, many: string): string {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`
}

/** Undefined if the stream, the group or the job records are missing, as when another client has just removed them. */
export async function unlessGone<Reply>(request: Promise<Reply>): Promise<Reply | undefined> {
  try {
    return await request
  } catch (error) {
    if (/^(NOGROUP|NOJOBS|WRONGTYPE|ERR no such key)/.test((error as Error).message)) return undefined
    throw error
  }
}

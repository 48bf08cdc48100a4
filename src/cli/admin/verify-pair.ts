// The two servers or clusters that `millrace verify` compares. Arguments and replies are latin1 strings.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { Redis } from 'ioredis'
import { UsageError } from '../../base/errors.js'
import { quoted } from '../../integrity/finding-text.js'
import type { Endpoint } from './endpoint.js'

export type Reply = string | number | null | Reply[]
type Words = readonly (string | number)[]

/** What a comparison of keys leaves out. */
export interface Tolerance {
  readonly ignoreDeliveryCounts?: boolean
  /** What only Millrace keeps. */
  readonly allowLoss?: boolean
}

export interface Finding {
  readonly what: string
  /** State that also differs between a Redis primary and its own replicas. */
  readonly minor?: boolean
  /** The option that accepts it. */
  readonly flag?: string
  /** Not a difference: `what` names something that changed too often to be compared. */
  readonly changing?: boolean
}

/** Yields undefined for a check that passed. The consumer stops at the first finding that no option accepts. */
export type Checks = AsyncGenerator<Finding | undefined, void, undefined>

/** Elements fetched at a time. */
export const PAGE = 256
const SHOWN_CHARS_MAX = 60
const LAG_MS_MAX = 60_000

export class ServerPair {
  /** One server is a replica of the other, which is `primary`. */
  isLive = false
  primary = 0
  readonly #sides: readonly Endpoint[]
  readonly #labels: readonly string[]
  readonly #unknown = new Set<string>()
  #catchingUp: Promise<void> | undefined

  constructor(sides: readonly Endpoint[], labels = sides.map(({ label }) => label)) {
    this.#sides = sides
    this.#labels = labels
  }

  async detectReplication(): Promise<void> {
    if (this.#sides.some(({ nodes }) => nodes.length > 1)) return
    const infos = await Promise.all([this.#replication(0), this.#replication(1)])
    this.primary = Number(infos[0].role === 'slave')
    const [primary, replica] = [infos[this.primary], infos[1 - this.primary]]
    // Offsets are comparable only under the same replication ID.
    this.isLive =
      primary.role === 'master' &&
      replica.master_link_status === 'up' &&
      primary.master_replid === replica.master_replid
  }

  /** Waits until the replica has applied the primary's writes so far. Calls of one turn share the polls. */
  caughtUp(): Promise<void> {
    return (this.#catchingUp ??= nextTurn().then(async () => {
      this.#catchingUp = undefined
      const { master_replid: id, master_repl_offset: offset } = await this.#replication(this.primary)
      for (let waitedMs = 0; waitedMs < LAG_MS_MAX;) {
        const replica = await this.#replication(1 - this.primary)
        if (replica.master_replid === id && Number(replica.slave_repl_offset) >= Number(offset)) return
        const pauseMs = 1 + (waitedMs >> 3)
        await sleep(pauseMs)
        waitedMs += pauseMs
      }
      throw new UsageError(`${this.#labels[1 - this.primary]} has not caught up with its primary in a minute`)
    }))
  }

  async #replication(side: number): Promise<Partial<Record<string, string>>> {
    const [info] = await this.everywhere<string>(side, ['INFO', 'replication'])
    return Object.fromEntries(info.split('\r\n').map(line => line.split(':', 2)))
  }

  /** @param node by default the one with the command's key @throws UsageError */
  async call<T extends Reply>(side: number, [name, ...words]: Words, node?: Redis): Promise<T> {
    const args = words.map(word => (typeof word === 'string' ? Buffer.from(word, 'latin1') : word))
    node ??= this.#sides[side].nodeOf(String(words[name === 'XINFO' ? 1 : 0]))
    try {
      return decode(await node.callBuffer(String(name), args)) as T
    } catch (error) {
      throw new UsageError(`${name} failed on ${this.#labels[side]}: ${(error as Error).message}`)
    }
  }

  /** For a command without keys: the reply of each node. */
  everywhere<T extends Reply>(side: number, words: Words): Promise<T[]> {
    return Promise.all(this.#sides[side].nodes.map(node => this.call<T>(side, words, node)))
  }

  both<T extends Reply>(words: Words): Promise<[T, T]> {
    return Promise.all([this.call<T>(0, words), this.call<T>(1, words)])
  }

  /** As call(); undefined if the server lacks the command, or gives the error `lacksForm`. */
  async callIfKnown<T extends Reply>(side: number, words: Words, lacksForm?: RegExp): Promise<T | undefined> {
    const command = `${side} ${words[0]} ${lacksForm}`
    if (this.#unknown.has(command)) return undefined
    return this.call<T>(side, words).catch((error: Error) => {
      if (!isUnknownCommand(error) && lacksForm?.test(error.message) !== true) throw error
      return void this.#unknown.add(command)
    })
  }

  ifKnown<T extends Reply>(words: Words, lacksForm?: RegExp): Promise<(T | undefined)[]> {
    return Promise.all([0, 1].map(side => this.callIfKnown<T>(side, words, lacksForm)))
  }

  async *keys(side: number, count: number): AsyncGenerator<string[], void, undefined> {
    for (const node of this.#sides[side].nodes) yield* this.scan(side, ['SCAN'], count, node)
  }

  async *scan(side: number, words: Words, count = PAGE, node?: Redis): AsyncGenerator<string[], void, undefined> {
    let cursor = '0'
    do {
      const [next, items] = await this.call<[string, string[]]>(side, [...words, cursor, 'COUNT', count], node)
      if (items.length > 0) yield items
      cursor = next
    } while (cursor !== '0')
  }

  differs(what: string, [a, b]: readonly (Reply | undefined)[]): Finding | undefined {
    if (isDeepStrictEqual(a, b)) return undefined
    return { what: `${what} is ${shown(a)} on ${this.#labels[0]} and ${shown(b)} on ${this.#labels[1]}` }
  }

  missing(what: string, inFirst: boolean, inSecond: boolean): Finding | undefined {
    return inFirst === inSecond
      ? undefined
      : { what: `${what && `${what} is `}missing on ${this.#labels[Number(inFirst)]}` }
  }
}

export function isUnknownCommand({ message }: Error): boolean {
  return message.includes('ERR unknown command')
}

/** A reply of alternating names and values. */
export function fieldsOf(reply: Reply): Partial<Record<string, Reply>> {
  const list = reply as Reply[]
  return Object.fromEntries(list.flatMap((name, i) => (i % 2 === 0 ? [[String(name), list[i + 1]]] : [])))
}

export function shown(value: Reply | undefined): string {
  if (value === undefined || value === null) return 'absent'
  if (typeof value === 'number') return String(value)
  const text = String(value)
  return quoted(text.slice(0, SHOWN_CHARS_MAX)) + (text.length > SHOWN_CHARS_MAX ? '...' : '')
}

function decode(reply: unknown): Reply {
  if (Array.isArray(reply)) return reply.map(decode)
  return Buffer.isBuffer(reply) ? reply.toString('latin1') : (reply as Reply)
}

// The two servers or clusters that `millrace verify` compares. Arguments and replies are latin1 strings.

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
}

/** Yields undefined for a check that passed. The consumer stops at the first finding that is not minor. */
export type Checks = AsyncGenerator<Finding | undefined, void, undefined>

/** Elements fetched at a time. */
export const PAGE = 256
const SHOWN_CHARS_MAX = 60

export class ServerPair {
  readonly #sides: readonly Endpoint[]
  readonly #labels: readonly string[]
  readonly #unknown = new Set<string>()

  constructor(sides: readonly Endpoint[], labels = sides.map(({ label }) => label)) {
    this.#sides = sides
    this.#labels = labels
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

  /** As both(); undefined for a server that lacks the command, or gives the error `lacksForm`. */
  ifKnown<T extends Reply>(words: Words, lacksForm?: RegExp): Promise<(T | undefined)[]> {
    const attempt = async (side: number): Promise<T | undefined> => {
      const command = `${side} ${words[0]} ${lacksForm}`
      if (this.#unknown.has(command)) return undefined
      return this.call<T>(side, words).catch((error: Error) => {
        if (!isUnknownCommand(error) && lacksForm?.test(error.message) !== true) throw error
        return void this.#unknown.add(command)
      })
    }
    return Promise.all([attempt(0), attempt(1)])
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

  /** The first position at which two lists differ. */
  listsDiffer(what: (index: number) => string, [a, b]: readonly (readonly Reply[])[]): Finding | undefined {
    for (let i = 0; i < Math.max(a.length, b.length); i++) {
      if (!isDeepStrictEqual(a[i], b[i])) return this.differs(what(i), [a[i], b[i]])
    }
    return undefined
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

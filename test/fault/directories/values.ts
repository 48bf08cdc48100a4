// Models of single values. Each holds numbered items, and gives the commands that change a server's value likewise.

import { pairsOf } from '../../../client/src/common/replies.js'
import type { Argument } from '../../cluster/client.js'

export type Command = Argument[]
type Item = readonly [number: number, text: string]
/** A read, the expected reply, and how to bring the actual reply into that form. */
export type Probe = readonly [Command, unknown, ((reply: never) => unknown)?]

export abstract class Value {
  items: Item[] = []
  protected added = 0

  constructor(readonly key: string) {}

  add(text: string): Command[] {
    const item = [++this.added, text] as const
    this.items.push(item)
    return this.adding(item)
  }

  /** Removes the oldest items, but never the last one. */
  trim(share: number): Command[] {
    const removed = this.items.splice(0, Math.floor((this.items.length - 1) * share))
    return removed.length === 0 ? [] : this.trimming(removed)
  }

  abstract probes(): Probe[]
  protected abstract adding(item: Item): Command[]
  protected abstract trimming(removed: readonly Item[]): Command[]

  protected get texts(): string[] {
    return this.items.map(([, text]) => text)
  }
}

const objectOf = (reply: string[]): Record<string, unknown> => Object.fromEntries(pairsOf(reply))

export class StringValue extends Value {
  probes = (): Probe[] => [[['GET', this.key], this.texts.join('')]]
  protected adding = ([, text]: Item): Command[] => [['APPEND', this.key, text]]
  protected trimming = (): Command[] => [['SET', this.key, this.texts.join('')]]
}

export class ListValue extends Value {
  probes = (): Probe[] => [[['LRANGE', this.key, 0, -1], this.texts]]
  protected adding = ([, text]: Item): Command[] => [['RPUSH', this.key, text]]
  protected trimming = ({ length }: readonly Item[]): Command[] => [['LTRIM', this.key, length, -1]]
}

export class HashValue extends Value {
  probes = (): Probe[] => [[['HGETALL', this.key], Object.fromEntries(this.items), objectOf]]
  protected adding = (item: Item): Command[] => [['HSET', this.key, ...item]]
  protected trimming = (removed: readonly Item[]): Command[] => removed.map(([number]) => ['HDEL', this.key, number])
}

export class SetValue extends Value {
  probes = (): Probe[] => [[['SMEMBERS', this.key], this.texts.sort(), (reply: string[]) => reply.sort()]]
  protected adding = ([, text]: Item): Command[] => [['SADD', this.key, text]]
  protected trimming = (removed: readonly Item[]): Command[] => removed.map(([, text]) => ['SREM', this.key, text])
}

export class SortedSetValue extends Value {
  probes = (): Probe[] => [[['ZRANGE', this.key, 0, -1], this.texts]]
  protected adding = (item: Item): Command[] => [['ZADD', this.key, ...item]]
  protected trimming = ({ length }: readonly Item[]): Command[] => [['ZREMRANGEBYRANK', this.key, 0, length - 1]]
}

/** Its group reads one entry for every two that are added, and leaves every third of them pending. */
export class StreamValue extends Value {
  protected readonly pending = new Set<number>()
  protected readonly finished = new Set<number>()
  #readUpTo = 0

  probes(): Probe[] {
    const entries = this.items.map(([number, text]) => [`${number}-0`, ['job', `${number}`, 'data', text]])
    const numbersOf = (rows: string[][]): number[] => rows.map(([id]) => parseInt(id))
    const positionOf = ([group]: string[][]): unknown => objectOf(group)['last-delivered-id']
    return [
      [['XRANGE', this.key, '-', '+'], entries],
      [['XPENDING', this.key, 'g', '-', '+', this.added], [...this.pending], numbersOf],
      [['XINFO', 'GROUPS', this.key], `${this.#readUpTo}-0`, positionOf],
    ]
  }

  protected adding([number, text]: Item): Command[] {
    const commands = number === 1 ? this.creating() : []
    commands.push(['XADD', this.key, number, 'job', number, 'data', text])
    if (number % 2 === 1) return commands
    const read = (this.#readUpTo = Math.max(this.#readUpTo + 1, this.items[0][0]))
    this.pending.add(read)
    commands.push(['XREADGROUP', 'GROUP', 'g', `c${read % 4}`, 'COUNT', 1, 'STREAMS', this.key, '>'])
    return read % 3 === 0 ? commands : [...commands, this.#finish(read)]
  }

  protected trimming(removed: readonly Item[]): Command[] {
    const answers = removed.filter(([number]) => this.pending.has(number)).map(([number]) => this.#finish(number))
    return [...answers, ['XTRIM', this.key, 'MAXLEN', this.items.length]]
  }

  protected creating(): Command[] {
    return [['XGROUP', 'CREATE', this.key, 'g', 0, 'MKSTREAM']]
  }

  protected finishing(number: number): Command {
    return ['XACK', this.key, 'g', number]
  }

  #finish(number: number): Command {
    this.pending.delete(number)
    this.finished.add(number)
    return this.finishing(number)
  }
}

/** A stream with a policy and job records. */
export class QueueValue extends StreamValue {
  override probes(): Probe[] {
    const outcomeOf = ([record]: (string[] | null)[]): unknown[] => {
      const { state, result } = objectOf(record ?? [])
      return [state, result]
    }
    const probe = (number: number): Probe => [['XJOBGET', this.key, number], this.#outcome(number), outcomeOf]
    return [...super.probes(), ...Array.from({ length: this.added }, (_, i) => probe(i + 1))]
  }

  protected override creating(): Command[] {
    const policy = ['XCFGSET', this.key, 'GROUP', 'g', 'ACKWAIT', 86_400_000]
    return [...super.creating(), policy, ['XJOBSET', this.key, 'g', 'job']]
  }

  protected override finishing(number: number): Command {
    return ['XJOBDONE', this.key, 'g', number, `result ${number}`, '']
  }

  #outcome(number: number): [state: string, result: string | undefined] {
    if (this.finished.has(number)) return ['done', `result ${number}`]
    if (this.pending.has(number)) return ['running', undefined]
    return [number < this.items[0][0] ? 'cancelled' : 'waiting', undefined]
  }
}

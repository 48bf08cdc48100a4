// A seeded data set of every type, which grows and shrinks together with a server's.

import { isDeepStrictEqual } from 'node:util'
import type { NodeClient } from '../../cluster/client.js'
import type { Seeded } from '../../support/seeded.js'
import { HashValue, ListValue, QueueValue, SetValue, SortedSetValue, StreamValue, StringValue } from './values.js'
import type { Command, Probe, Value } from './values.js'

export type Client = Pick<NodeClient, 'call'>

/** All keys share a slot. */
export const TAG = '{b}'
const KINDS = [StreamValue, HashValue, ListValue, SetValue, SortedSetValue, StringValue]
const SMALL_KEYS = 10

export class Model {
  readonly #rng: Seeded
  readonly #values = new Map<string, Value>()
  /** The digests of keys that the model did not write. */
  readonly #adopted = new Map<string, unknown>()

  constructor(rng: Seeded) {
    this.#rng = rng
  }

  async adopt(client: Client, keys: readonly string[]): Promise<void> {
    for (const key of keys) this.#adopted.set(key, await client.call('DEBUG', 'DIGEST-VALUE', key))
  }

  /** Adds about `bytes`, most of them to one stream. Each type gets a large value and some small ones. */
  async grow(client: Client, bytes: number, { jobRecords = true } = {}): Promise<void> {
    const rng = this.#rng
    for (const [kind, Kind] of (jobRecords ? [...KINDS, QueueValue] : KINDS).entries()) {
      const add = (name: string | number, count: number, itemBytes: number): Command[] => {
        const key = `${TAG}${kind}:${name}`
        const value = this.#values.get(key) ?? new Kind(key)
        this.#values.set(key, value)
        const text = (): string => rng.bytes(12 + Math.floor(itemBytes * (0.25 + rng.fraction()))).toString('base64')
        return Array.from({ length: count }, () => value.add(text())).flat()
      }
      const count = Math.ceil(Math.sqrt(bytes) / rng.between(5, 20))
      const large = add('large', count, (bytes * (Kind === StreamValue ? 0.7 : 0.05)) / count)
      const small = Array.from({ length: SMALL_KEYS }, () => add(rng.below(2 * SMALL_KEYS), rng.between(1, 4), 40))
      await send(client, [...large, ...small.flat()])
    }
  }

  /** Removes most items of every value. */
  trim(client: Client): Promise<unknown> {
    const commands = [...this.#values.values()].flatMap(value => value.trim(this.#rng.pick([0.9, 1])))
    return send(client, commands)
  }

  /** Removes most keys. */
  delete(client: Client): Promise<unknown> {
    const keys = this.#keys.filter(() => this.#rng.chance(0.85))
    for (const key of keys) if (!this.#values.delete(key)) this.#adopted.delete(key)
    const commands = keys.map(key => [this.#rng.pick(['DEL', 'UNLINK']), key])
    return send(client, commands)
  }

  flush(client: Client): Promise<unknown> {
    this.#values.clear()
    this.#adopted.clear()
    return client.call('FLUSHALL')
  }

  /** The reads to which the server gives another reply than the model. */
  async differences(client: Client): Promise<string[]> {
    const probes: Probe[] = [
      [['KEYS', '*'], this.#keys.sort(), (keys: string[]) => keys.sort()],
      ...Array.from(this.#adopted, ([key, digest]): Probe => [['DEBUG', 'DIGEST-VALUE', key], digest]),
      ...[...this.#values.values()].flatMap(value => value.probes()),
    ]
    const compare = async ([command, expected, convert]: Probe): Promise<string[]> => {
      const reply = await client.call<never>(...command)
      return isDeepStrictEqual(convert === undefined ? reply : convert(reply), expected) ? [] : [command.join(' ')]
    }
    return (await Promise.all(probes.map(compare))).flat()
  }

  get #keys(): string[] {
    return [...this.#values.keys(), ...this.#adopted.keys()]
  }
}

function send(client: Client, commands: readonly Command[]): Promise<unknown> {
  return Promise.all(commands.map(command => client.call(...command)))
}

// A prefix group over streams that keep appearing on all shards and in the moving slot. As in workload.ts, every node
// is tried all the time. No reader names a stream, so an entry that the ready set forgets is never delivered.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Seeded } from '../../support/seeded.js'
import { ConnectionLost, NodeClient } from '../client.js'
import type { Argument } from '../client.js'
import { REFUSED, until } from '../harness.js'
import type { ClusterNode, TestCluster } from '../harness.js'
import type { StreamState, Violation } from './history.js'
import { OrderedHistory, tick } from './prefix-history.js'
import { readState, sourceOf } from './workload.js'

type ReadReply = [key: string, entries: [id: string, fields: string[]][]][] | null

const POLICY = ['MAXPENDING', 1, 'ACKWAIT', 500]
const PAUSE_MS_MAX = 120
const PROBE_MS = 300
/** Appends after which one stream is left alone for good, and another appears. */
const APPENDS_PER_STREAM = 100
const ACTIVE_STREAMS = 2
const NOT_A_PRIMARY = /^(READONLY|UNBLOCKED) /
const NO_STREAM: StreamState = { entries: [], pending: [], lastDelivered: '0-0' }

export class PrefixWorkload {
  readonly histories = new Map<string, OrderedHistory>()
  readonly #violations: Violation[] = []
  readonly #clients: NodeClient[] = []
  /** Prefixes whose XPREFIXSET was acknowledged. */
  readonly #defined: string[] = []
  #definitions = 0
  #appends = 0
  #producing = true
  #consuming = true

  /** @param tags a hash tag for each slot to write to */
  constructor(
    readonly cluster: TestCluster,
    readonly prefix: string,
    readonly tags: readonly string[],
    readonly random: Seeded,
    readonly excused: (node: ClusterNode, code: string) => boolean,
  ) {}

  get delivered(): number {
    return [...this.histories.values()].reduce((sum, history) => sum + history.receivedCount, 0)
  }

  async start(): Promise<void> {
    const { cluster, prefix, tags } = this
    await until('the prefix is defined', () => cluster.call(tags[0], 'XPREFIXSET', prefix, 'GROUP', 'g', ...POLICY))
    this.#defined.push(prefix)
    for (const node of cluster.nodes) {
      const [producer, consumer] = [0, 1].map(() => new NodeClient(node.port))
      this.#clients.push(producer, consumer)
      void this.#produce(node, producer)
      void this.#consume(node, consumer)
    }
  }

  /** Starts to define one more prefix, which a fault may interrupt. */
  define(node: ClusterNode): void {
    const prefix = `${this.#definitions++}:${this.prefix}`
    const client = new NodeClient(node.port)
    this.#clients.push(client)
    client.call('XPREFIXSET', prefix, 'GROUP', 'g', ...POLICY).then(
      () => this.#defined.push(prefix),
      error => this.#isRefusal(node, error),
    )
  }

  stop(): void {
    this.#producing = this.#consuming = false
    for (const client of this.#clients) client.close()
  }

  /** On a healthy cluster. Lets the readers finish, and stops. */
  async check(): Promise<Violation[]> {
    this.#producing = false
    const unfinished = new Set(this.histories.keys())
    const states = new Map<string, StreamState>()
    await until('the prefix group has finished', async () => {
      for (const key of unfinished) {
        const state = await this.#stateOf(key)
        states.set(key, state)
        if (this.histories.get(key)!.check(state).length === 0) unfinished.delete(key)
      }
      return unfinished.size === 0
    }).catch(() => undefined)
    await until('all nodes have the definitions', () => this.#haveDefinitions()).catch((error: Error) =>
      this.#violations.push({ rule: 'definition lost', detail: error.message }),
    )
    this.stop()
    const left = Array.from(unfinished, key => this.histories.get(key)!.check(states.get(key) ?? NO_STREAM))
    return [...this.#violations, ...left.flat()]
  }

  async #stateOf(key: string): Promise<StreamState> {
    const primary = await this.cluster.primaryOf(key)
    return (await primary.call('EXISTS', key)) === 0 ? NO_STREAM : readState(primary, key)
  }

  async #haveDefinitions(): Promise<true> {
    const lists = new Set<string>()
    for (const node of this.cluster.nodes) {
      const list = await node.call<unknown[]>('XPREFIXLIST')
      const missing = this.#defined.find(prefix => !list.flat(Infinity).includes(prefix))
      if (missing !== undefined) throw new Error(`${node.name} lacks ${missing}`)
      if (lists.add(JSON.stringify(list)).size > 1) throw new Error(`${node.name} has others`)
    }
    return true
  }

  async #produce(node: ClusterNode, client: NodeClient): Promise<void> {
    const { random } = this
    while (this.#producing) {
      const number = Math.floor(this.#appends++ / APPENDS_PER_STREAM) + random.below(ACTIVE_STREAMS)
      const key = `${this.prefix}${random.pick(this.tags)}${number}`
      if (!this.histories.has(key)) this.histories.set(key, new OrderedHistory(key))
      const { value, acknowledged, refused } = this.histories.get(key)!.append()
      await client.call<string>('XADD', key, '1-*', 'v', value).then(
        id => acknowledged(id, sourceOf(node)),
        (error: Error) => this.#isRefusal(node, error) && refused(`${sourceOf(node)}: ${error.message}`),
      )
      await sleep(random.below(PAUSE_MS_MAX))
    }
  }

  async #consume(node: ClusterNode, client: NodeClient): Promise<void> {
    const call = <T>(...args: Argument[]): Promise<T> =>
      this.#consuming ? client.call<T>(...args) : Promise.reject(new ConnectionLost())
    while (this.#consuming) {
      try {
        const askedAt = tick()
        const reply = await call<ReadReply>('XREADPREFIX', this.prefix, 'g', node.name, 'COUNT', 20, 'BLOCK', 0)
        const entries = (reply ?? []).flatMap(([key, ofKey]) => ofKey.map(([id, [, value]]) => ({ key, id, value })))
        for (const { key, id, value } of entries) this.histories.get(key)!.received(id, value, sourceOf(node), askedAt)
        await Promise.all(entries.map(({ key, id }) => this.#answer(node, call, key, id)))
      } catch (error) {
        // A shard that missed the definition for the moment says NOGROUP.
        if (!(error as Error).message.startsWith('NOGROUP ')) this.#isRefusal(node, error)
        await sleep(PROBE_MS)
      }
    }
  }

  /** Some entries are nacked, and some left to ACKWAIT. */
  async #answer(node: ClusterNode, call: (...args: Argument[]) => Promise<unknown>, key: string, id: string) {
    const share = this.random.fraction()
    if (share < 0.03) return
    if (share < 0.1) return void (await call('XNACK', key, 'g', 'FAIL', 'IDS', 1, id, 'OWNER', node.name))
    const acknowledged = this.histories.get(key)!.ack([id])
    await call('XACK', key, 'g', id)
    acknowledged(sourceOf(node))
  }

  /** Reports an error that is neither a refusal nor an unknown outcome. */
  #isRefusal(node: ClusterNode, error: unknown): boolean {
    const { message } = error as Error
    const [code] = message.split(' ')
    const isExcused = this.excused(node, code)
    if (REFUSED.test(message) || NOT_A_PRIMARY.test(message) || (isExcused && code === 'MISCONF')) return true
    const isUnknown = isExcused || error instanceof ConnectionLost || code === 'UNCONFIRMED'
    if (!isUnknown) this.#violations.push({ rule: 'unexpected error', detail: `${message} (${sourceOf(node)})` })
    return false
  }
}

// Producers, consumers and readers of one stream. They do no routing and have no timeouts: every node is tried all the
// time, so any node that wrongly serves the stream gets to show it, and late replies are recorded too.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Seeded } from '../../support/seeded.js'
import { ConnectionLost, NodeClient } from '../client.js'
import { REFUSED, until } from '../harness.js'
import type { ClusterNode, TestCluster } from '../harness.js'
import { StreamHistory } from './history.js'
import type { StreamState, Violation } from './history.js'

type Entry = [id: string, fields: string[]]

export interface Mark {
  readonly id: string
  readonly text: string
}

const PAUSE_MS_MAX = 400
const PROBE_MS = 100
const IDLE_PROBES = 20
const PADDING_ENTRIES = 40
const PADDING_BYTES = 400
const SCRIPT = "return redis.call('XADD', KEYS[1], ARGV[1], 'v', ARGV[2])"

export const timeOfDay = (): string => new Date().toISOString().slice(11, 23)
export const sourceOf = (node: ClusterNode): string => `${node.name} at ${timeOfDay()}`

export class StreamWorkload {
  readonly history: StreamHistory
  /** Producers do not pause, so that a fault finds requests in flight. */
  burst = false
  readonly #writes: { node: ClusterNode; sentMs: number; repliedMs: number }[] = []
  /** Those that seem to have a copy. They are probed more often while writes fail. */
  readonly #holders = new Set<ClusterNode>()
  readonly #consuming = new Set<ClusterNode>()
  readonly #clients: NodeClient[] = []
  #running = true

  /**
   * @param idPattern with `1-*`, two primaries would hand out the same IDs
   * @param excused the error codes that faults of its disk allow a node to give
   */
  constructor(
    readonly cluster: TestCluster,
    readonly key: string,
    readonly idPattern: '*' | '1-*',
    readonly random: Seeded,
    readonly excused: (node: ClusterNode, code: string) => boolean,
  ) {
    this.history = new StreamHistory(key)
  }

  async start(): Promise<void> {
    const { cluster, key } = this
    await until('the group exists', () =>
      cluster
        .call(key, 'XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
        .catch(error => error.message.startsWith('BUSYGROUP')),
    )
    for (const node of cluster.nodes) {
      const [producer, consumer, reader] = [0, 1, 2].map(() => new NodeClient(node.port))
      this.#clients.push(producer, consumer, reader)
      void this.#produce(node, producer, consumer)
      void this.#read(node, reader)
    }
  }

  stop(): void {
    this.#running = false
    for (const client of this.#clients) client.close()
  }

  /** Waits for an acknowledged write that was sent after `sinceMs`. Resolves with the time of the first. */
  async writeAfter(sinceMs: number, by: (node: ClusterNode) => boolean = () => true): Promise<number> {
    const first = () => this.#writes.find(({ node, sentMs }) => sentMs > sinceMs && by(node))
    return (await until(`${this.key} takes writes`, first)).repliedMs
  }

  /**
   * Appends an entry with a text that can be found in a store's file.
   * @param buried whether it is followed by enough entries to keep later writes off its page
   */
  async mark(buried: boolean): Promise<Mark> {
    const { cluster, key, idPattern } = this
    return until(`${key} takes a mark`, async () => {
      const node = await cluster.primaryOf(key)
      const append = async (): Promise<Mark> => {
        const { value, acknowledged } = this.history.append()
        const text = randomBytes(PADDING_BYTES).toString('base64')
        const id = await node.call<string>('XADD', key, idPattern, 'v', value, 'text', text)
        acknowledged(id, sourceOf(node))
        return { id, text }
      }
      return (await Promise.all(Array.from({ length: buried ? PADDING_ENTRIES : 1 }, append)))[0]
    })
  }

  /** Until the node has a readable copy of the entry. */
  async readMark(node: ClusterNode, { id, text }: Mark): Promise<void> {
    const client = new NodeClient(node.port)
    const [, entries] = await until(`${node.name} reads ${this.key} ${id}`, () =>
      Promise.all([client.call('READONLY'), client.call<Entry[]>('XRANGE', this.key, id, id)]),
    ).finally(() => client.close())
    if (entries[0]?.[1][3] !== text) this.history.report('copies differ', `${id} is wrong (${sourceOf(node)})`)
  }

  /** After stop(), on a healthy cluster. */
  async check(): Promise<Violation[]> {
    const { cluster, key } = this
    const state = await until(`${key} is readable`, async () => readState(await cluster.primaryOf(key), key))
    const violations = this.history.check(state)
    if (violations.length > 0) return violations
    return until(`all copies of ${key} are equal`, async () => {
      const copies = await Promise.all(cluster.nodesOf(await cluster.shardOf(key)).map(node => readState(node, key)))
      return new Set(copies.map(copy => JSON.stringify(copy))).size === 1 && []
    }).catch((error: Error) => [{ rule: 'copies differ', detail: error.message }])
  }

  async #produce(node: ClusterNode, client: NodeClient, consumer: NodeClient): Promise<void> {
    for (let depth = 1; this.#running;) {
      const sentMs = performance.now()
      const served = (await Promise.all(Array.from({ length: depth }, () => this.#append(node, client)))).includes(true)
      depth = served ? this.random.between(1, 4) : 1
      if (!served) {
        await this.#untilNextProbe(node)
        continue
      }
      this.#writes.push({ node, sentMs, repliedMs: performance.now() })
      if (!this.#consuming.has(node)) void this.#consume(node, consumer)
      if (!this.burst) await sleep(this.random.below(PAUSE_MS_MAX))
    }
  }

  async #append(node: ClusterNode, client: NodeClient): Promise<boolean> {
    const { key, idPattern } = this
    const { value, acknowledged, refused } = this.history.append()
    try {
      const id = this.random.chance(0.1)
        ? await client.call<string>('EVAL', SCRIPT, 1, key, idPattern, value)
        : await client.call<string>('XADD', key, idPattern, 'v', value)
      acknowledged(id, sourceOf(node))
      return true
    } catch (error) {
      if (this.#isRefusal(node, error)) refused(`${sourceOf(node)}: ${(error as Error).message}`)
      return false
    }
  }

  /** Until the first error. Leaves a tenth of the entries pending. */
  async #consume(node: ClusterNode, client: NodeClient): Promise<void> {
    const { key, history } = this
    const read = ['XREADGROUP', 'GROUP', 'g', node.name, 'COUNT', 50, 'BLOCK', 0, 'STREAMS', key, '>']
    this.#consuming.add(node)
    try {
      while (this.#running) {
        const [[, entries]] = await client.call<[string, Entry[]][]>(...read)
        for (const [id, [, value]] of entries) history.delivered(id, value, sourceOf(node))
        const ids = entries.map(([id]) => id).filter(() => this.random.chance(0.9))
        if (ids.length === 0 || !this.#running) continue
        const acknowledged = history.ack(ids)
        const count = await client.call('XACK', key, 'g', ...ids)
        acknowledged(sourceOf(node))
        if (count !== ids.length) history.report('pending entry lost', `XACK ${ids} gave ${count} (${sourceOf(node)})`)
      }
    } catch (error) {
      this.#isRefusal(node, error)
    }
    this.#consuming.delete(node)
  }

  async #read(node: ClusterNode, client: NodeClient): Promise<void> {
    for (; this.#running; await this.#untilNextProbe(node)) {
      try {
        const [, entries] = await Promise.all([
          client.call('READONLY'),
          client.call<Entry[]>('XREVRANGE', this.key, '+', '-', 'COUNT', 1),
        ])
        for (const [id, [, value]] of entries) this.history.read(id, value, sourceOf(node))
        this.#holders.add(node)
      } catch (error) {
        if (this.#isRefusal(node, error) && (error as Error).message.startsWith('MOVED')) this.#holders.delete(node)
      }
    }
  }

  async #untilNextProbe(node: ClusterNode): Promise<void> {
    for (let i = 0; i < IDLE_PROBES && this.#running; i++) {
      await sleep(PROBE_MS)
      const silentMs = performance.now() - (this.#writes.at(-1)?.repliedMs ?? 0)
      // Probes slow down during a long outage, which an overloaded machine may be causing.
      if (this.#holders.has(node) && silentMs > PAUSE_MS_MAX && i >= silentMs / 1000 - 4) return
    }
  }

  /** Reports an error that is neither a refusal nor an unknown outcome. */
  #isRefusal(node: ClusterNode, error: unknown): boolean {
    const { message } = error as Error
    const [code] = message.split(' ')
    const isExcused = this.excused(node, code)
    if (REFUSED.test(message) || (isExcused && code === 'MISCONF')) return true
    const isUnknown = isExcused || error instanceof ConnectionLost || message.startsWith('UNCONFIRMED ')
    if (!isUnknown) this.history.report('unexpected error', `${message} (${sourceOf(node)})`)
    return false
  }
}

export async function readState(node: ClusterNode, key: string): Promise<StreamState> {
  const client = new NodeClient(node.port)
  const field = <T>(list: unknown[], name: string): T => list[list.indexOf(name) + 1] as T
  try {
    await client.call('READONLY')
    const stream = await client.call<unknown[]>('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0)
    const [group] = field<unknown[][]>(stream, 'groups')
    return {
      entries: field<Entry[]>(stream, 'entries').map(([id, [, value]]) => [id, value]),
      pending: field<string[][]>(group, 'pending').map(([id]) => id),
      lastDelivered: field(group, 'last-delivered-id'),
    }
  } finally {
    client.close()
  }
}

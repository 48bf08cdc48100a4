// Followers against a model under random adds, trims, deletions, reconnections and restarts: each entry arrives once
// and in order, or a gap is reported. A gap is reported only with a cause.

import assert from 'node:assert/strict'
import t from 'tap'
import type { Test } from 'tap'
import { startInProcess } from '../../support/in-process.js'
import type { InProcess } from '../../support/in-process.js'
import { seeded, sized } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { Follower } from './follower.js'
import type { Report } from './follower.js'

const KEYS = ['a', 'b', 'c', 'd', 'e']
const STEPS = sized(700, 5000)

/** Every entry that a key has had. IDs ascend across all keys, as automatic ones do. */
class History {
  live: number[] = []
  readonly gone: number[] = []
  /** Those of `gone` that went with their key or before it. */
  goneWithKey = 0

  remove(ids: readonly number[]): void {
    for (const id of ids) this.gone.push(id)
    this.live = this.live.filter(id => !ids.includes(id))
  }

  removeKey(): void {
    this.remove(this.live)
    this.goneWithKey = this.gone.length
  }
}

/** What a client knows of one key. */
class Cursor {
  lastId = 0
  /** How many of the key's `gone` it has been told of. */
  told = 0
  /** The server may report a gap although nothing was lost, because it cannot know. */
  isUncertain = false
  /** The key has changed since a read last found nothing. */
  isBehind = false
}

class Client {
  connection!: Follower
  id = 0
  readonly cursors = new Map(KEYS.map(key => [key, new Cursor()]))
}

class Run {
  readonly random = seeded()
  readonly histories = new Map(KEYS.map(key => [key, new History()]))
  readonly clients = [new Client(), new Client()]
  readonly seen = { entries: 0, gaps: 0, waits: 0, restarts: 0 }
  readonly dir: string
  node!: InProcess
  writer!: Follower
  nextId = 1

  constructor(
    readonly t: Test,
    readonly packedMaxBytes: number,
  ) {
    this.dir = tempDir(t)
  }

  async start(): Promise<void> {
    this.node = await startInProcess(this.t, this.dir, { packedMaxBytes: this.packedMaxBytes, streamNodeMaxEntries: 3 })
    this.writer = new Follower(this.t, this.node)
    for (const client of this.clients) await this.connect(client)
  }

  async connect(client: Client): Promise<void> {
    client.connection?.close()
    client.connection = new Follower(this.t, this.node)
    client.id = await client.connection.call<number>('CLIENT', 'ID')
    for (const key of KEYS) await this.resume(client, key)
  }

  async resume(client: Client, key: string): Promise<void> {
    const [cursor, history] = [client.cursors.get(key)!, this.histories.get(key)!]
    // The ID 0 means the start of the stream that exists now.
    if (cursor.lastId === 0) cursor.told = Math.max(cursor.told, history.goneWithKey)
    cursor.isUncertain = cursor.lastId > 0 && !history.live.includes(cursor.lastId)
    await this.writer.call('XFOLLOW', 'CLIENT', client.id, 'STREAMS', key, cursor.lastId)
  }

  noteChange(key: string): void {
    for (const { cursors } of this.clients) cursors.get(key)!.isBehind = true
  }

  async add(key: string): Promise<void> {
    this.noteChange(key)
    const id = this.nextId++
    this.histories.get(key)!.live.push(id)
    await this.writer.call('XADD', key, id, 'id', String(id).padEnd(this.random.pick([1, 1, 400]), ' '))
  }

  async remove(key: string): Promise<void> {
    const { random, writer } = this
    const history = this.histories.get(key)!
    const kind = random.below(10)
    if (kind < 6) {
      const clause = [random.pick(['=', '~']), random.below(6)]
      history.remove(history.live.slice(0, await writer.call<number>('XTRIM', key, 'MAXLEN', ...clause)))
    } else if (kind < 8 && history.live.length > 0) {
      const id = random.pick(history.live)
      await writer.call('XDEL', key, id)
      history.remove([id])
    } else await this.removeKeys(key)
    this.noteChange(key)
  }

  async removeKeys(key: string): Promise<void> {
    const ways = [`DEL ${key}`, `PEXPIREAT ${key} 1`, `RENAME ${key} away`, `SET ${key} text; DEL ${key}`, 'FLUSHALL']
    const way = this.random.pick(ways)
    for (const removed of way === 'FLUSHALL' ? KEYS : [key]) {
      // If such a stream is cold, the server does not load it to see what it holds.
      for (const { cursors } of this.clients) cursors.get(removed)!.isUncertain ||= cursors.get(removed)!.isBehind
      this.histories.get(removed)!.removeKey()
    }
    await this.writer.run(way)
    if (way === 'FLUSHALL') for (const flushed of KEYS) this.noteChange(flushed)
  }

  check(client: Client, reply: Report[] | null, count: number): void {
    assert((reply ?? []).flatMap(([, entries]) => entries).length <= count, 'COUNT limits the reply')
    for (const [key, entries, gap] of reply ?? []) {
      const [cursor, { live, gone }] = [client.cursors.get(key)!, this.histories.get(key)!]
      const ids = entries.map(([id]) => parseInt(id))
      assert.deepEqual(ids, live.filter(id => id > cursor.lastId).slice(0, ids.length), `the next entries of ${key}`)
      assert.deepEqual(
        entries.map(([, [, value]]) => Number(value)),
        ids,
      )
      if (gap === 0) assert(ids.length > 0 && !this.hasLost(client, key), `${key} has no gap`)
      else assert(cursor.isUncertain || gone.some(id => id > cursor.lastId), `the gap of ${key} has a cause`)
      Object.assign(cursor, { lastId: ids.at(-1) ?? cursor.lastId, told: gone.length, isUncertain: false })
      this.seen.entries += ids.length
      this.seen.gaps += gap
    }
    if (reply !== null) return
    for (const [key, cursor] of client.cursors) {
      const { lastId } = Object.assign(cursor, { isBehind: false, isUncertain: false })
      assert(!this.hasLost(client, key), `the gap of ${key} was reported`)
      assert((this.histories.get(key)!.live.at(-1) ?? 0) <= lastId, `all of ${key} has arrived`)
    }
  }

  hasLost({ cursors }: Client, key: string): boolean {
    const { lastId, told } = cursors.get(key)!
    return this.histories.get(key)!.gone.some((id, i) => i >= told && id > lastId)
  }

  /** False if there was nothing. */
  async read(client: Client): Promise<boolean> {
    const count = this.random.pick([1, 2, 5, 100])
    const options = ['COUNT', count, 'MAXSIZE', this.random.pick([100, 1_000_000])]
    const reply = await client.connection.call<Report[] | null>('XREADFOLLOWED', ...options)
    this.check(client, reply, count)
    return reply !== null
  }

  async wait(client: Client, key: string): Promise<void> {
    while (await this.read(client));
    const reply = client.connection.call<Report[]>('XREADFOLLOWED', 'BLOCK', 0)
    await this.add(key)
    this.check(client, await reply, 1)
    this.seen.waits++
  }

  async restart(): Promise<void> {
    await this.node.server.close({ save: this.random.chance(0.5) })
    await this.start()
    this.seen.restarts++
  }

  async step(number: number): Promise<unknown> {
    const { random } = this
    const [key, client, choice] = [random.pick(KEYS), random.pick(this.clients), random.below(100)]
    if (number % 300 === 200) return this.restart()
    if (choice < 45) return this.add(key)
    if (choice < 60) return this.remove(key)
    if (choice < 90) return this.read(client)
    if (choice < 94) return this.wait(client, key)
    if (choice < 96) return this.connect(client)
    if (choice < 99) return client.connection.run(`XUNFOLLOW STREAMS ${key}`).then(() => this.resume(client, key))
    await this.node.server.durability.checkpoint()
    return this.node.server.keyspace.unloadAll()
  }
}

for (const packedMaxBytes of [0, 2048]) {
  t.test(`followers match the model with packed-max-bytes ${packedMaxBytes}`, async t => {
    const run = new Run(t, packedMaxBytes)
    await run.start()
    for (let step = 0; step < STEPS; step++) await run.step(step)
    for (const client of run.clients) while (await run.read(client));
    for (const [what, count] of Object.entries(run.seen)) t.ok(count > 0, `${count} ${what}`)
  })
}

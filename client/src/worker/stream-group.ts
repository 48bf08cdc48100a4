// One consumer of one consumer group, as a client of the server: reads, claims, acknowledges, and the scripts between.
// Knows nothing of jobs.
//
// Two connections of its own: `reader` waits in XREADGROUP BLOCK, `redis` does everything else. What was on the way
// when a connection broke fails at once: a read that was lost is made good by the claim, an acknowledgement is
// repeated.

import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import type { RedisTarget } from '../common/redis-client.js'
import { objectOf } from '../common/replies.js'
import { BlockingReader } from './blocking-reader.js'
import { findIds } from './find-ids.js'
import { isUnscriptable, WORKER_SCRIPTS } from './worker-scripts.js'
import type { WorkerScript } from './worker-scripts.js'

export interface Entry {
  readonly id: string
  /** Names and values by turns, as stored. */
  readonly words: readonly Buffer[]
  /** How often it was delivered, this delivery included. */
  readonly deliveries: number
}

export type Renewed = { entries: Entry[]; lost: string[]; gone: string[] }

const NEVER_IDLE_MS = 10 ** 13

export interface Claimed {
  /** '0-0' when the end was reached. */
  readonly cursor: string
  readonly entries: readonly Entry[]
  /** Pending entries whose payload was deleted or trimmed; they are not pending any more. */
  readonly gone: readonly string[]
}

export class StreamGroup {
  readonly redis: Connection
  /** Whether the server retries entries, under a policy that this worker has stored. */
  hasPolicy = false
  readonly #reader: BlockingReader
  /** Whether XREADGROUP takes CLAIM; undefined until it was tried. */
  #readClaims: boolean | undefined

  constructor(
    where: RedisTarget,
    readonly stream: string,
    readonly group: string,
    readonly consumer: string,
    /** Whether reads try to claim as well. */
    readClaims: boolean,
    /** The longest that a read will wait. */
    blockMs: number,
  ) {
    if (!readClaims) this.#readClaims = false
    this.redis = Connection.open(where)
    this.#reader = new BlockingReader(where, stream, { blockMs })
  }

  /** @returns whether the group was made now */
  async create(position: string): Promise<boolean> {
    try {
      await this.redis.text('XGROUP', 'CREATE', this.stream, this.group, position, 'MKSTREAM')
      return true
    } catch (error) {
      if ((error as Error).message.startsWith('BUSYGROUP')) return false
      if (!/^OOM|^MISCONF/.test((error as Error).message)) throw error
      // A full server refuses the command even when the group exists, and needs its workers most.
      const groups = await this.redis.text<unknown[][]>('XINFO', 'GROUPS', this.stream).catch(() => [])
      if (groups.some(fields => objectOf(fields).name === this.group)) return false
      throw error
    }
  }

  /** Delivers from `position` on again. What is pending stays pending. */
  async rewind(position: string): Promise<void> {
    await this.redis.text('XGROUP', 'SETID', this.stream, this.group, position)
  }

  /**
   * New entries, up to `count`; waits up to `blockMs` for a first one. On a server that can, entries idle for `idleMs`
   * come before them.
   */
  async read(count: number, blockMs: number, idleMs: number): Promise<Entry[]> {
    const words = ['GROUP', this.group, this.consumer, 'COUNT', count]
    const read = (...claim: (string | number)[]): Promise<unknown> =>
      this.#reader.read(blockMs, (connection, waitMs) =>
        connection.send('XREADGROUP', words, 'BLOCK', waitMs, claim, 'STREAMS', this.stream, '>'),
      )
    if (this.hasPolicy) {
      // This CLAIM takes nothing, but makes the reply show which entries are retries.
      return this.#withDeliveries(await read('CLAIM', NEVER_IDLE_MS))
    }
    if (this.#readClaims !== false) {
      try {
        const reply = await read('CLAIM', idleMs)
        this.#readClaims = true
        return await this.#withDeliveries(reply)
      } catch (error) {
        if (this.#readClaims === true || !/^ERR.*(syntax|CLAIM|Unrecognized)/i.test((error as Error).message))
          throw error
        this.#readClaims = false
      }
    }
    return this.#withDeliveries(await read())
  }

  /** Makes a read that waits answer at once; nothing when none waits. */
  wakeReader(): Promise<void> {
    return this.#reader.wake(this.redis)
  }

  async acknowledge(ids: readonly string[]): Promise<void> {
    await this.redis.text('XACK', this.stream, this.group, ids)
  }

  /** The cursor is '0-0' at the end. `gone` were pending with a deleted or trimmed payload, and are not any more. */
  async claim(idleMs: number, cursor: string, count: number): Promise<Claimed> {
    const reply = await this.#run('claim', [this.stream], [this.group, this.consumer, idleMs, cursor, count])
    const [next, entries, gone] = reply as [Buffer, RawEntry[], Buffer[]]
    return { cursor: next.toString(), entries: entries.map(entryFrom), gone: gone.map(String) }
  }

  /** Ids of this consumer's own pending entries, from the start; a consumer that came back finds its old ones. */
  async ownPending(count: number): Promise<string[]> {
    return (await this.#pending('-', '+', count, this.consumer)).map(([id]) => id)
  }

  #pending(...range: Argument[]): Promise<[id: string, consumer: string, idleMs: number][]> {
    return this.redis.text('XPENDING', this.stream, this.group, range)
  }

  redeliver(ids: readonly string[]): Promise<Renewed> {
    return this.renew(ids, true)
  }

  /** Whether `deadLetter` would take the entry. If so its idle time restarts, so that this stays true for a while. */
  async mayGiveUp(id: string): Promise<boolean> {
    return (await this.renew([id], false, 'renew')).lost.length === 0
  }

  /** Restarts the idle times of entries: as a heartbeat, or as a delivery that `counts`. */
  async renew(ids: readonly string[], counts = false, script?: WorkerScript): Promise<Renewed> {
    script ??= this.hasPolicy ? 'policy-renew' : 'renew'
    const reply = await this.#run(script, [this.stream], [this.group, this.consumer, Number(counts), ...ids])
    const [entries, lost, gone] = reply as [RawEntry[], Buffer[], Buffer[]]
    return { entries: entries.map(entryFrom), lost: lost.map(String), gone: gone.map(String) }
  }

  /** Has the server deliver a failed entry again after `delayMs`. Needs a policy. */
  async retryAfter(id: string, delayMs: number): Promise<void> {
    await this.#run('policy-nack', [this.stream], [this.group, this.consumer, Math.ceil(delayMs), id, 0])
  }

  /** @returns how many were still ours and are claimable now */
  async handBack(jobs: readonly { id: string; begun: boolean }[], idleMs: number): Promise<number> {
    if (jobs.length === 0) return 0
    const words = jobs.flatMap(({ id, begun }) => [id, begun ? '0' : '1'])
    const [script, ms] = this.hasPolicy ? (['policy-nack', 0] as const) : (['hand-back', idleMs] as const)
    return Number(await this.#run(script, [this.stream], [this.group, this.consumer, ms, ...words]))
  }

  /** @returns the dead letter's id; undefined when the entry is not ours any more */
  async deadLetter(
    key: string,
    { id, deliveries, words }: Entry,
    reason: string,
    job: string,
  ): Promise<string | undefined> {
    const { stream, group, consumer, redis } = this
    const header = { stream: redis.keyPrefix + stream, id, group, consumer, deliveries, reason, job }
    const fields = [...Object.entries(header).flatMap(([name, value]) => [`dead.${name}`, value]), ...words]
    try {
      const reply = await this.#run('dead-letter', [stream, key], [group, consumer, id, ...fields])
      return reply === null ? undefined : String(reply)
    } catch (error) {
      if (!isUnscriptable(error)) throw error
      if ((await this.renew([id])).lost.length > 0) return undefined
      // In this order a crash can repeat the letter, but not lose it.
      const letterId = await redis.text<string>('XADD', key, '*', fields)
      await this.acknowledge([id])
      return letterId
    }
  }

  async retire(afterMs: number, idleMs: number, limit: number): Promise<{ retired: string[]; handedBack: number }> {
    const reply = await this.#run('retire', [this.stream], [this.group, this.consumer, afterMs, idleMs, limit])
    const [retired, handedBack] = reply as [Buffer[], number]
    return { retired: retired.map(String), handedBack }
  }

  /** Removes this consumer unless something is pending with it. */
  async leave(): Promise<boolean> {
    return (await this.#run('leave', [this.stream], [this.group, this.consumer])) === 1
  }

  /** Which of the entries can still be read. */
  async exist(ids: readonly string[]): Promise<boolean[]> {
    const found = await findIds(ids, async (from, to, count) => {
      const entries = await this.redis.send<Buffer[][]>('XRANGE', this.stream, from, to, 'COUNT', count)
      return entries.map(([id]) => String(id))
    })
    return ids.map(id => found.has(id))
  }

  /** The heartbeat for trimmed entries, whose idle time the server cannot reset. It replaces their pending records. */
  async lease(ids: readonly string[], ms: number): Promise<void> {
    await this.#run('lease', [this.#keyOf('leases')], [ms, ...ids])
    await this.acknowledge(ids)
  }

  /** Which of these trimmed entries a worker has shown to be holding within `idleMs`. */
  async inProgress(ids: readonly string[], idleMs: number): Promise<Set<string>> {
    const active = new Set<string>()
    await findIds(ids, async (from, to, count) => {
      const rows = await this.#pending(from, to, count)
      for (const [id, , idle] of rows) if (idle < idleMs) active.add(id)
      return rows.map(([id]) => id)
    })
    // Read last: a lease is written before the pending record goes.
    for (const id of (await this.#run('lease', [this.#keyOf('leases')], [0])) as Buffer[]) active.add(String(id))
    return new Set(ids.filter(id => active.has(id)))
  }

  #keyOf(name: string): string {
    return `${this.stream}:${this.group}:${name}`
  }

  /** @returns the new entry's id */
  async add(words: readonly (string | Buffer)[]): Promise<string> {
    return this.redis.text<string>('XADD', this.stream, '*', words)
  }

  async remove(id: string): Promise<void> {
    await this.redis.text('XDEL', this.stream, id)
  }

  /** Takes a short-lived key; false when somebody else has it. */
  async lock(name: string, ms: number): Promise<boolean> {
    return (await this.redis.text('SET', this.#keyOf(name), this.consumer, 'PX', ms, 'NX')) === 'OK'
  }

  async unlock(name: string): Promise<void> {
    await this.redis.text('DEL', this.#keyOf(name))
  }

  close(): void {
    this.#reader.close()
    this.redis.close()
  }

  /** The entries of a read. With CLAIM a taken over entry carries how often it was delivered. */
  async #withDeliveries(reply: unknown): Promise<Entry[]> {
    const entries = (reply as ReadReply)?.[0][1] ?? []
    // Servers do not agree whether the count of a claimed entry includes this delivery: ask for those.
    const claimed = entries.filter(([, , , deliveries = 0]) => deliveries > 0).map(([id]) => id)
    const counts = claimed.length === 0 ? [] : await this.#run('deliveries', [this.stream], [this.group, ...claimed])
    const byId = new Map(claimed.map((id, i) => [id, (counts as number[])[i]]))
    return entries.map(([id, words]) => entryFrom([id, words ?? [], byId.get(id) ?? 1]))
  }

  #run(script: WorkerScript, keys: readonly string[], args: readonly Argument[]): Promise<unknown> {
    return WORKER_SCRIPTS.run(this.redis, script, keys, args)
  }
}

type RawEntry = readonly [Buffer, Buffer[], number]
type ReadReply = [[key: Buffer, [id: Buffer, words: Buffer[] | null, idleMs?: number, deliveries?: number][]]] | null

function entryFrom([id, words, deliveries]: RawEntry): Entry {
  return { id: id.toString(), words, deliveries }
}

// A completion record in hashes of a server that speaks Redis' protocol.
//
//   {<name>}:jobs  hash  job id -> `<entry id> <description as JSON>` of unfinished jobs
//   {<name>}:done  hash  job id -> {"atMs", "result"} as JSON                {<name>}:dead  hash  job id -> reason
//   {<name>}:jobs:streams  hash  job id -> key of its stream, where known
//   {<name>}:jobs:progress  hash  job id -> `<count> <digest>` of the applied commands of an effect that failed
//   {<name>}:first  hash  stream -> its first group; '' -> the first stream
//
// Completions that come together share a round trip. In a cluster `dispatch` wants the stream in the same slot, and
// `effect` the keys it touches.

import { Command } from 'ioredis'
import type { Clock } from 'millrace-shared/clock'
import { systemClock } from 'millrace-shared/clock'
import { UsageError } from 'millrace-shared/usage-error'
import { checkNames } from '../common/call-checks.js'
import type { Argument } from '../common/connection.js'
import { GroupCommit } from '../common/group-commit.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import type { CompletionAuthority, UnfinishedJob } from './authority.js'
import { versionedJobId } from './authority.js'
import { completedAtMs, completionRecord, fieldValue, idText, parseJob } from './job-records.js'
import { WORKER_SCRIPTS } from './worker-scripts.js'
import type { WorkerScript } from './worker-scripts.js'

const BATCH_MAX = 500
const SCAN_COUNT = 200
/** Lua passes fewer than 8,000 arguments to a command. */
const FIELDS_MAX = 3_990

/** Names of the fields by which a worker knows job and version of an entry. */
export const JOB_FIELD = 'job'
export const VERSION_FIELD = 'version'

export interface DispatchOptions {
  readonly stream: string
  readonly jobId: string
  /** A new one means to do the job again. */
  readonly version?: string
  readonly fields: Readonly<Record<string, string | Uint8Array>>
}

export type EffectCommand = readonly [command: string, ...words: (string | number | Buffer)[]]

export class RedisAuthority implements CompletionAuthority {
  readonly #connection: Connection
  readonly #jobs: string
  readonly #streams: string
  readonly #progress: string
  readonly #done: string
  readonly #dead: string
  readonly #first: string
  readonly #completions: GroupCommit<readonly [string, string], unknown>

  /** @param redis a client of the caller's, which stays open */
  constructor(
    redis: RedisClient,
    name: string,
    private readonly clock: Clock = systemClock,
  ) {
    if (name === '' || /[{}]/.test(name)) throw new UsageError(`an authority is named without braces, not '${name}'`)
    this.#connection = Connection.borrow(redis)
    this.#jobs = `{${name}}:jobs`
    this.#streams = `{${name}}:jobs:streams`
    this.#progress = `{${name}}:jobs:progress`
    this.#done = `{${name}}:done`
    this.#dead = `{${name}}:dead`
    this.#first = `{${name}}:first`
    const store = (records: (readonly [string, string])[]): Promise<unknown[]> =>
      this.#run('authority-done', [this.#jobs, this.#streams, this.#done], records.flat()) as Promise<unknown[]>
    this.#completions = new GroupCommit(store, { itemsMax: BATCH_MAX })
  }

  /**
   * Registers the job and adds its entry, in one step: no crash leaves one without the other.
   * @returns the entry's id; undefined when the job is done or dead. A job registered before answers the entry it has.
   * @throws UsageError when the id is that of an unfinished job of another stream, or a field is not text or bytes
   */
  async dispatch(options: DispatchOptions): Promise<string | undefined> {
    checkNames(options, ['stream', 'jobId', 'version', 'fields'])
    const { stream, jobId, version, fields } = options
    if (jobId === undefined || jobId === null) throw new UsageError('dispatch needs a jobId')
    const given = { ...fields, [JOB_FIELD]: jobId, ...(version === undefined ? {} : { [VERSION_FIELD]: version }) }
    const pairs = Object.entries(given).map(([name, value]) => [name, fieldValue(name, value)] as const)
    if (pairs.length > FIELDS_MAX) throw new UsageError(`a job has at most ${FIELDS_MAX} fields, not ${pairs.length}`)
    const all = Object.fromEntries(pairs)
    const fullId = versionedJobId(idText(all[JOB_FIELD]), VERSION_FIELD in all ? idText(all[VERSION_FIELD]) : undefined)
    const args = [fullId, JSON.stringify(all), ...pairs.flat()]
    const keys = [this.#jobs, this.#done, this.#dead, stream, this.#streams]
    const [status, id] = (await this.#run('authority-dispatch', keys, args)) as [number, Buffer]
    if (status < 0) throw new UsageError(`the job id '${jobId}' is in use in the stream '${id}' of this authority`)
    return id.length === 0 ? undefined : id.toString()
  }

  async enroll(stream: string, group: string): Promise<[string, string]> {
    const reply = await this.#run('authority-enroll', [this.#first], [stream, group])
    return (reply as Buffer[]).map(String) as [string, string]
  }

  async isDone(jobId: string): Promise<boolean> {
    return (await this.#connection.send('HEXISTS', this.#done, jobId)) === 1
  }

  async areDone(jobIds: readonly string[]): Promise<boolean[]> {
    if (jobIds.length === 0) return []
    return (await this.#connection.send<unknown[]>('HMGET', this.#done, jobIds)).map(record => record !== null)
  }

  async markDone(jobId: string, result: unknown): Promise<void> {
    await this.#completions.add([jobId, completionRecord(this.clock.nowMs(), result)])
  }

  async unregister(jobId: string): Promise<void> {
    await this.#completions.add([jobId, ''])
  }

  async markDead(jobId: string, reason: string): Promise<void> {
    await this.#run('authority-dead', [this.#jobs, this.#streams, this.#done, this.#dead], [jobId, reason])
  }

  /**
   * Runs commands and records the job as done in one step, unless it is done already: an effect on this server that no
   * crash repeats or loses. @param keys those the commands touch. @returns whether it was done now
   */
  async effect(
    jobId: string,
    result: unknown,
    keys: readonly string[],
    commands: readonly EffectCommand[],
  ): Promise<boolean> {
    const words = commands.flatMap(command => {
      const sent = this.#prefixed(command, keys)
      return [sent.length, ...sent]
    })
    const all = [this.#jobs, this.#streams, this.#progress, this.#done, ...keys]
    const args = [jobId, completionRecord(this.clock.nowMs(), result), ...words]
    return (await this.#run('authority-effect', all, args)) === 1
  }

  /** What markDone was given; undefined when the job is not done. */
  async resultOf(jobId: string): Promise<unknown> {
    const record = await this.#connection.text<string | null>('HGET', this.#done, jobId)
    return record === null ? undefined : (JSON.parse(record) as { result: unknown }).result
  }

  async *listUnfinished(): AsyncGenerator<UnfinishedJob> {
    for await (const pairs of this.#scan(this.#jobs)) {
      const jobs = pairs.map(([jobId, record]) => parseJob(jobId, record))
      const ids = jobs.map(({ jobId }) => jobId)
      const streams =
        ids.length === 0 ? [] : await this.#connection.text<(string | null)[]>('HMGET', this.#streams, ids)
      // A job that finished between the two reads has lost its stream, and must not pass for one that never had any.
      const remaining = streams.includes(null) ? await this.#connection.send<unknown[]>('HMGET', this.#jobs, ids) : []
      for (const [i, job] of jobs.entries()) {
        const stream = streams[i]
        if (stream !== null) yield { ...job, stream: this.#connection.withoutKeyPrefix(stream) }
        else if (remaining[i] !== null) yield job
      }
    }
  }

  async relocate(jobId: string, from: string | undefined, to: string): Promise<boolean> {
    return (await this.#run('authority-relocate', [this.#jobs], [jobId, from ?? '', to])) === 1
  }

  /** Forgets completions older than `ageMs`, in slices: then their jobs would run again. @returns how many */
  async prune(ageMs: number, signal?: AbortSignal): Promise<number> {
    const beforeMs = this.clock.nowMs() - ageMs
    let pruned = 0
    for await (const pairs of this.#scan(this.#done, signal)) {
      const old = pairs.filter(([, record]) => completedAtMs(record) < beforeMs).map(([jobId]) => jobId)
      if (old.length > 0) pruned += await this.#connection.send<number>('HDEL', this.#done, old)
    }
    return pruned
  }

  /** The fields and values of a hash, a slice at a time. */
  async *#scan(key: string, signal?: AbortSignal): AsyncGenerator<[string, string][]> {
    for (let cursor = '0'; !signal?.aborted;) {
      const [next, words] = await this.#connection.text<[string, string[]]>('HSCAN', key, cursor, 'COUNT', SCAN_COUNT)
      yield pairsOf(words)
      if (next === '0') return
      cursor = next
    }
  }

  /** The commands travel as ARGV, which the client does not prefix. ioredis knows which arguments are keys. */
  #prefixed([name, ...given]: EffectCommand, keys: readonly string[]): Argument[] {
    const { keyPrefix } = this.#connection
    const words = given.flat().map(word => fieldValue(name, word))
    if (keyPrefix === '') return [name, ...words]
    const { args } = new Command(name.toLowerCase(), words, { keyPrefix })
    return [name, ...words.map((word, i) => (keys.includes(String(word)) ? (args[i] as Argument) : word))]
  }

  #run(script: WorkerScript, keys: readonly string[], args: readonly Argument[]): Promise<unknown> {
    return WORKER_SCRIPTS.run(this.#connection, script, keys, args)
  }
}

// `millrace cluster host` as a process, with data to put into it and ways to look at it.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster } from 'ioredis'
import type { RedisOptions } from 'ioredis'
import { MAIN } from '../../../bench/harness/programs.js'
import { readHostRecord } from '../../../src/cli/cluster/host/directory.js'
import { NODE_READY } from '../../../src/cli/cluster/local-process.js'
import type { ClusterStatus } from '../../../src/cli/cluster/status.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { WatchedProcess } from '../../support/watched-process.js'
import { runCli, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'

const SHARDS_MAX = 3
const STREAMS = Array.from({ length: 60 }, (_, i) => `stream:${i}`)

/** Undefined for a process that has ended, even if nobody has collected its status. */
function parentOf(pid: number): number | undefined {
  try {
    const [state, parent] = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)!.split(' ')
    return state === 'Z' ? undefined : Number(parent)
  } catch {
    return undefined
  }
}

export const isRunning = (pid: number): boolean => parentOf(pid) !== undefined

export class TestHost {
  /** Of the latest start. */
  process!: WatchedProcess
  /** The command before `millrace`. */
  through: readonly string[] = []
  readonly #t: Teardown

  private constructor(
    t: Teardown,
    public dir: string,
    readonly port: number,
    /** For every start. */
    public args: readonly string[],
  ) {
    this.#t = t
  }

  /** Starts nothing, and its directory does not exist yet. */
  static async reserve(t: Teardown, args: readonly string[] = [], name = 'host'): Promise<TestHost> {
    return new TestHost(t, join(tempDir(t), name), await reservePort(SHARDS_MAX + 1), args)
  }

  get httpPort(): number {
    return this.port + SHARDS_MAX
  }

  get etcd(): string {
    return `unix:${this.dir}/etcd.sock`
  }

  /** The process ids of etcd and the shards. */
  get children(): number[] {
    const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
    return pids.filter(pid => parentOf(pid) === this.process.pid)
  }

  address(shard: number): string {
    return `127.0.0.1:${this.port + shard}`
  }

  childWith(word: string): number {
    return this.children.find(pid => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(word))!
  }

  /** Resolves when the output matches `ready`, and rejects with the end of the output if the host exits first. */
  start(shards: number | undefined, more: readonly string[] = [], ready = NODE_READY): Promise<void> {
    const place = ['--dir', this.dir, '--bind', '127.0.0.1', '--port', String(this.port)]
    const count = shards === undefined ? [] : ['--shards', String(shards)]
    const command = [...this.through, MAIN, 'cluster', 'host', ...this.args, ...place, ...count, ...more]
    const started = (this.process = new WatchedProcess('the host', command, ready))
    this.#t.teardown(() => started.kill())
    return started.start()
  }

  /** Resolves with the exit status. */
  async stop(): Promise<unknown> {
    await this.process.kill('SIGTERM')
    return this.process.ending
  }

  /** Kills the supervisor alone, and waits until its children are gone too. */
  async crash(): Promise<void> {
    const { children } = this
    await this.process.kill()
    await until('no child is left', () => !children.some(isRunning))
  }

  async balanced(shards: number): Promise<void> {
    await until(`the slots are spread over ${shards} shards`, () => readHostRecord(this.dir).balanced === shards)
  }

  /** The number of slots of each shard, ascending. */
  async slotCounts(...flags: string[]): Promise<number[]> {
    const { out, err } = await runCli(['status', '--json', '--etcd', this.etcd, ...flags])
    if (out === '') throw new Error(err)
    const { shards } = JSON.parse(out) as ClusterStatus
    return shards.map(({ slots }) => slots.reduce((sum, [from, to]) => sum + to - from + 1, 0)).sort((a, b) => a - b)
  }

  async withClient<T>(use: (redis: Cluster) => Promise<T>, redisOptions: RedisOptions = {}): Promise<T> {
    const redis = new Cluster([{ host: '127.0.0.1', port: this.port }], { maxRedirections: 1000, redisOptions })
    redis.on('error', () => undefined)
    return use(redis).finally(() => redis.disconnect())
  }

  /** Adds an entry to each of some streams, which are on all shards. */
  async write(options?: RedisOptions): Promise<void> {
    await this.withClient(redis => Promise.all(STREAMS.map(key => redis.xadd(key, '*', 'f', 'v'))), options)
  }

  /** The different lengths of those streams: one, if no write is lost. */
  async lengths(options?: RedisOptions): Promise<number[]> {
    return [...new Set(await this.withClient(redis => Promise.all(STREAMS.map(key => redis.xlen(key))), options))]
  }
}

/** Collects what a tool prints. */
export function toolOutput(): { text: string; out(text: string): void; err(): void } {
  const output = { text: '', out: (text: string) => void (output.text += text), err: () => undefined }
  return output
}

// Copies the keys, prefixes and function libraries of a data directory into a running cluster, with ordinary commands.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Redis } from 'ioredis'
import { systemClock } from 'millrace-shared/clock'
import { GROUP_OPTIONS, policyArguments } from 'millrace-shared/policy-options'
import { ReplyError, UsageError } from '../../base/errors.js'
import { unlessThrown } from '../../base/failures.js'
import { printable } from '../../base/printable.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { exportValue } from '../../cluster/reshard/snapshot-export.js'
import { wholeMs } from '../../commands/shared/expire-time.js'
import { NODE_LIMITS_COMMAND } from '../../commands/stream/write/node-limits.js'
import { Config } from '../../config/config.js'
import { Libraries } from '../../keyspace/libraries.js'
import { countStoredKeys, StoredKeys } from '../../keyspace/stored-keys.js'
import type { StoredKey } from '../../keyspace/stored-keys.js'
import { dumpOf, dumpWithoutEntries } from '../../rdb/dump-payload.js'
import type { Effect } from '../../rdb/effect-batches.js'
import { lossesOf } from '../../rdb/losses.js'
import { DIALECTS, OWN_DIALECT } from '../../rdb/rdb-dialect.js'
import { catalogsIn } from '../../rdb/rdb-export.js'
import { quotedName } from '../../rdb/rdb-loader.js'
import { placesIn } from '../../storage/data-directory.js'
import { Environment } from '../../storage/lmdb/environment.js'
import { ReadRows } from '../../storage/read-rows.js'
import type { KeyValue } from '../../types/key-value.js'
import { optionsOf, weightsOf } from '../../types/queue/delivery/group-policy.js'
import type { Definition } from '../../types/queue/prefix/catalog.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Endpoint } from '../admin/endpoint.js'
import { Progress } from '../admin/progress.js'
import { dumpStream } from '../admin/stream-dump.js'
import { StreamLoad, verified } from '../admin/stream-load.js'
import type { StreamBase } from '../admin/stream-load.js'

const CACHE_BYTES = 8 * 1024 * 1024
const COMMANDS_IN_FLIGHT = 1024
const BYTES_IN_FLIGHT = 4 * 1024 * 1024
/** RESTORE holds up its node, so a larger value is sent in parts. */
const RESTORE_BYTES_MAX = 16 * 1024 * 1024

/** Replaces what exists. Only database 0 is read. @throws UsageError */
export async function copyKeys(dir: string, cluster: Endpoint, output: ToolOutput, signal: AbortSignal): Promise<void> {
  const environment = new Environment(placesIn(dir).store, 'read')
  await using(environment, () => new KeyCopy(environment, join(dir, 'stream'), cluster, output, signal).run())
}

class KeyCopy {
  readonly #rows: ReadRows
  #replies: Promise<unknown>[] = []
  #bytes = 0
  #failure: UsageError | undefined

  constructor(
    readonly environment: Environment,
    readonly streamFile: string,
    readonly cluster: Endpoint,
    readonly output: ToolOutput,
    readonly signal: AbortSignal,
  ) {
    this.#rows = new ReadRows(environment)
    this.#rows.cache.bytesMax = CACHE_BYTES
  }

  async run(): Promise<void> {
    const libraries = new Libraries(this.#rows)
    libraries.load()
    for (const [name, code] of libraries.codes) {
      const subject = `function library ${quotedName(name)}`
      for (const node of this.cluster.nodes) await this.#send(node, ['FUNCTION', 'LOAD', 'REPLACE', code], subject)
    }
    for (const definition of catalogsIn(this.#rows).get(0)?.definitions ?? []) {
      const subject = `prefix ${quotedName(definition.prefix)}`
      for (const command of definitionCommands(definition)) await this.#send(this.cluster.nodes[0], command, subject)
    }
    await this.#drain()
    const progress = new Progress(this.output, 'copied % keys', countStoredKeys(this.environment))
    for (const key of new StoredKeys(this.#rows).of(0)) {
      const value = key.load()
      await this.#copy(key, value)
      value.unload()
      progress.step()
    }
    await this.#drain()
  }

  async #copy({ name, expireAtMs }: StoredKey, value: KeyValue): Promise<void> {
    const node = this.cluster.nodeOf(name)
    const subject = `key ${quotedName(name)}`
    const dialect = lossesOf(value, DIALECTS['8.8'], systemClock.nowMs()).length > 0 ? OWN_DIALECT : DIALECTS['8.8']
    const payload = unlessThrown(ReplyError, () => dumpOf(value, RESTORE_BYTES_MAX, dialect))
    if (payload !== undefined) {
      return this.#send(node, ['RESTORE', name, wholeMs(expireAtMs), payload, 'REPLACE', 'ABSTTL'], subject)
    }
    this.output.err(`copying the large ${subject}\n`)
    if (value.type === 'stream') return this.#copyStream(node, name, streamBase(value as StreamValue), subject)
    await this.#send(node, ['UNLINK', name], subject)
    for (const effect of exportValue(name, value, new Config().values)) {
      if (effect !== undefined && effect[0] !== NODE_LIMITS_COMMAND) await this.#send(node, effect, subject)
    }
    if (expireAtMs !== 0) await this.#send(node, ['PEXPIREAT', name, wholeMs(expireAtMs)], subject)
  }

  async #copyStream(node: Redis, name: string, base: StreamBase, subject: string): Promise<void> {
    const file = this.streamFile
    await this.#drain()
    dumpStream(this.environment, 0, name, file, this.output)
    const load = new StreamLoad(node, file, verified(file), Buffer.from(name, 'latin1'), base)
    await load.run(true, true).catch(error => {
      throw refusal(subject, error as Error)
    })
    rmSync(file)
  }

  /** Does not wait for the reply. */
  async #send(node: Redis, [command, ...words]: Effect, subject: string): Promise<void> {
    const args = words.map(word => (Buffer.isBuffer(word) ? word : Buffer.from(String(word), 'latin1')))
    for (const { length } of args) this.#bytes += length
    // One system call for each batch.
    if (node.stream.writableCorked === 0) node.stream.cork()
    const reply = node.call(String(command), args)
    this.#replies.push(reply.catch((error: Error) => (this.#failure ??= refusal(subject, error))))
    this.#rows.cache.advance()
    if (this.#replies.length >= COMMANDS_IN_FLIGHT || this.#bytes >= BYTES_IN_FLIGHT) await this.#drain()
  }

  async #drain(): Promise<void> {
    for (const { stream } of this.cluster.nodes) stream.uncork()
    await Promise.all(this.#replies)
    this.#replies = []
    this.#bytes = 0
    if (this.#failure !== undefined) throw this.#failure
    this.signal.throwIfAborted()
  }
}

/** Commands can rebuild large groups, except for the consumers' times. */
export function streamBase(stream: StreamValue, bytesMax = RESTORE_BYTES_MAX): StreamBase {
  const payload = unlessThrown(ReplyError, () => dumpWithoutEntries(stream, true, bytesMax))
  return { payload: payload ?? dumpWithoutEntries(stream, false, Infinity), hasGroups: payload !== undefined }
}

function* definitionCommands({ prefix, settings, groups }: Definition): Generator<Effect> {
  yield ['XPREFIXSET', prefix, ...Object.entries(settings).flat()]
  for (const { name, settings: policy } of groups) {
    const pauseMs = Math.max((policy.pausedUntil ?? 0) - systemClock.nowMs(), 0) || null
    const options = Object.entries({ ...optionsOf(policy), weights: Object.fromEntries(weightsOf(policy)), pauseMs })
    const set = Object.fromEntries(options.filter(([, value]) => value !== null))
    yield ['XPREFIXSET', prefix, 'GROUP', name, ...policyArguments(GROUP_OPTIONS, set)]
  }
}

function refusal(subject: string, { message }: Error): UsageError {
  return new UsageError(`the ${subject} was not copied: ${printable(message)}`)
}

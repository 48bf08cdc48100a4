// Spreads one logical queue over a fixed number of streams under a prefix, and so over the shards of a cluster.

import { createHash } from 'node:crypto'
import { UsageError } from 'millrace-shared/usage-error'
import { checkArity, checkNames } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { checkWhole } from './arguments.js'
import type { Idempotence } from './arguments.js'
import type { AnyFields } from './payload.js'
import { add } from './producer.js'

const PARTITIONS_MAX = 2 ** 32

export interface ProducerOptions {
  /** It is neither changed nor closed. */
  readonly redis: RedisClient
  readonly prefix: string
  /** The same for all producers. Another number sends most keys to other streams, which breaks their order once. */
  readonly partitions: number
}

/** The first four bytes of the key's SHA-256, big-endian, modulo `partitions`, in all releases. */
export function partitionOf(key: string | Buffer, partitions: number): number {
  checkWhole('partitions', partitions, PARTITIONS_MAX)
  if (typeof key !== 'string' && !Buffer.isBuffer(key)) throw new UsageError('expected a string or a Buffer as the key')
  return createHash('sha256').update(key).digest().readUInt32BE(0) % partitions
}

export class PartitionedProducer<Payload extends AnyFields = AnyFields> {
  readonly #connection: Connection
  readonly #prefix: string
  readonly #partitions: number

  /** @throws UsageError */
  constructor(options: ProducerOptions) {
    const { redis, prefix, partitions } = options
    checkNames(options, ['redis', 'prefix', 'partitions'])
    if (typeof prefix !== 'string') throw new UsageError('prefix must be a string')
    checkWhole('partitions', partitions, PARTITIONS_MAX)
    this.#connection = Connection.borrow(redis)
    this.#prefix = prefix
    this.#partitions = partitions
  }

  /** The prefix, followed by the number of the key's partition. */
  streamOf(key: string | Buffer): string {
    return this.#prefix + partitionOf(key, this.#partitions)
  }

  /** With `idempotence`, a resend resolves with the first ID and adds nothing. */
  async add(key: string | Buffer, fields: Payload, idempotence?: Idempotence): Promise<{ stream: string; id: string }> {
    checkArity(arguments, 3)
    const stream = this.streamOf(key)
    return { stream, id: await add(this.#connection.client, stream, fields, idempotence) }
  }
}

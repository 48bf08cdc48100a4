// The replication stream in Redis' form, shared by all Redis replicas and SYNC clients: commands, with SELECT where the
// database changes and MULTI and EXEC around the effects of one record. Offsets count its bytes.

import { randomBytes } from 'node:crypto'
import { stopIfInvariantBroken } from '../base/assert.js'
import { requestOf } from '../resp/request.js'
import type { Request } from '../resp/request.js'
import type { FeedListener } from './change-feed.js'
import type { Translator } from './translator.js'
import type { Spool } from './spool.js'

const MULTI = requestOf(['MULTI']).buffer
const EXEC = requestOf(['EXEC']).buffer
const BUFFER_BYTES = 256 * 1024

export class CommandStream implements FeedListener {
  readonly id = randomBytes(20).toString('hex')
  readonly spool: Spool
  /** Why the stream has a gap. Nothing more is added then. */
  failure: Error | undefined
  /** Full syncs that are in progress. */
  transfers = 0
  readonly translator: Pick<Translator, 'addReplica' | 'translate'>
  readonly #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES)
  #buffered = 0
  /** The first commands of a record, until it is known to need MULTI. */
  #held: { readonly database: number; readonly bytes: Buffer }[] = []
  #onlyDeletions = true
  #inMulti = false
  #database = -1

  constructor(spool: Spool, translator: CommandStream['translator']) {
    this.spool = spool
    this.translator = translator
  }

  get offset(): number {
    return this.spool.end + this.#buffered
  }

  /** Between records: an offset at which a new replica can begin. */
  mark(): number {
    this.endRecord()
    this.#database = -1
    return this.offset
  }

  effect(database: number, effect: Request, nowMs: number, isDeletion = false): void {
    try {
      for (const bytes of this.translator.translate(database, effect, nowMs)) this.add(database, bytes, isDeletion)
    } catch (error) {
      stopIfInvariantBroken(error)
      this.failure ??= error as Error
    }
  }

  /** Adds to the open record. One with nothing but deletions, as from the expiry cycle, is sent without MULTI. */
  add(database: number, bytes: Buffer, isDeletion = false): void {
    this.#held.push({ database, bytes })
    this.#onlyDeletions &&= isDeletion
    if (!this.#inMulti && this.#held.length > 1 && !this.#onlyDeletions) {
      this.#inMulti = true
      this.#select(this.#held[0].database)
      this.write(MULTI)
    }
    if (this.#inMulti) this.#release()
  }

  endRecord(): void {
    if (this.#held.length > 0) this.#release()
    if (this.#inMulti) this.write(EXEC)
    this.#inMulti = false
    this.#onlyDeletions = true
  }

  abandonRecord(): void {
    this.failure ??= new Error('a script was aborted')
  }

  /** Appends a command as it is. */
  write(bytes: Buffer): void {
    if (this.#buffered + bytes.length > BUFFER_BYTES) this.flush()
    if (bytes.length > BUFFER_BYTES) this.#store(bytes)
    else this.#buffered += bytes.copy(this.#buffer, this.#buffered)
  }

  /** Makes everything readable from the spool. */
  flush(): void {
    if (this.#buffered > 0) this.#store(this.#buffer.subarray(0, this.#buffered))
    this.#buffered = 0
  }

  #release(): void {
    for (const { database, bytes } of this.#held) {
      this.#select(database)
      this.write(bytes)
    }
    this.#held = []
  }

  #select(database: number): void {
    if (database !== this.#database) this.write(requestOf(['SELECT', database]).buffer)
    this.#database = database
  }

  #store(bytes: Buffer): void {
    try {
      if (this.failure === undefined) this.spool.append(bytes)
    } catch (error) {
      stopIfInvariantBroken(error)
      this.failure = error as Error
    }
  }
}

// COPY. Only its last step changes what clients see, and journals. So the result is that of a COPY at that moment, and
// a replay may run the command again after any of the other steps.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { fitsInHeap } from '../../base/working-memory.js'
import type { Database, KeyEntry } from '../../keyspace/keyspace.js'
import type { KeyValue, TypeName } from '../../types/key-value.js'
import { policyOf } from '../../types/queue/accessors.js'
import { PackedStream, Stream } from '../../types/stream/stream-api.js'
import { ChunkedString } from '../../types/string/chunked-string.js'
import type { Part } from '../../types/string/string-parts.js'
import { forbidInCluster } from '../cluster/restrictions.js'
import { notifyOverwrite } from '../shared/key-events.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineKeyCommand, Flag, keysAt } from '../table/spec.js'
import { noteArrival } from './arrival.js'
import { CopyJob } from './copy-job.js'
import { databaseOf, parseInt32, SAME_OBJECTS } from './keys-move.js'
import { requireLetterAccess } from './letter-access.js'
import { takePreparedCopy } from './prepared-copies.js'

/** A copy that is made at once is in memory twice: in its pages, and in the checkpoint's transaction. */
const MEMORY_PER_BYTE = 2

interface CopyOptions {
  readonly from: string
  readonly to: string
  readonly replace: boolean
  readonly database: number | undefined
  readonly complete: boolean
}

function parseCopy(args: Args): CopyOptions {
  const [from, to] = [args.key(), args.key()]
  let replace = false
  let database: number | undefined
  while (args.remaining > 0) {
    if (args.take('REPLACE')) replace = true
    else if (args.remaining > 1 && args.take('DB')) database = parseInt32(args)
    else if (database === undefined) throw new ReplyError(replyErrors.syntax)
    else return { from, to, replace, database, complete: false }
  }
  return { from, to, replace, database, complete: true }
}

class Copying implements Disposable {
  readonly #ctx: CommandContext
  readonly #options: CopyOptions
  #isFirstStep = true
  /** Of a chunked string. */
  readonly #parts: Part<Buffer[]>[] = []
  /** Of a paged stream. */
  #job: CopyJob | undefined

  constructor(ctx: CommandContext, options: CopyOptions) {
    this.#ctx = ctx
    this.#options = options
  }

  /** Returns how many keys it has copied, or undefined if it needs another step. */
  advance(): number | undefined {
    const ctx = this.#ctx
    const { from, to, replace, database, complete } = this.#options
    if ((database ?? 0) !== 0) forbidInCluster(ctx, 'Copying to another database')
    const target = database === undefined ? ctx.db : databaseOf(ctx, database)
    // Redis looks at the number of the database before it reads on.
    if (!complete) throw new ReplyError(replyErrors.syntax)
    if (target === ctx.db && from === to) throw new ReplyError(SAME_OBJECTS)
    const source = this.#isFirstStep ? ctx.db.findToRead(from) : ctx.db.peek(from)
    if (source === undefined) return 0
    const before = target.findToWrite(to)?.type
    if (before !== undefined && !replace) return 0
    const { value } = source
    const copied = value instanceof Stream ? this.#copyPagedStream(value) : this.#copyOther(value)
    this.#isFirstStep = false
    if (copied === undefined) return undefined
    this.#put(target, copied, source, before)
    return 1
  }

  [Symbol.dispose](): void {
    this.#job?.[Symbol.dispose]()
  }

  #copyPagedStream(stream: Stream): Stream | undefined {
    const ctx = this.#ctx
    const { from, to } = this.#options
    const reservesAll = this.#isFirstStep && !ctx.replaying
    if (reservesAll) {
      const bytes = stream.memoryUsage()
      ctx.reserveMemory(MEMORY_PER_BYTE * bytes)
      ctx.reserveOutput(bytes + (ctx.keyspace.rows.claims?.of(stream.object.id) ?? 0))
      // A script that ran again after a miss would have to start the copy over.
      if (!ctx.isTopLevel) ctx.keyspace.rows.misses.disarm()
    }
    this.#job ??= takePreparedCopy(ctx, stream) ?? new CopyJob(ctx, from, group => requireLetterAccess(ctx, to, group))
    const isComplete = this.#job.advance(ctx, stream)
    // The disk must have room for all of it at the start, but each step counts only for what it adds.
    if (!isComplete) ctx.reserveOutput(this.#job.storedBytes)
    else if (!reservesAll) ctx.keyspace.rows.noteOutput?.(this.#job.storedBytes)
    return isComplete ? this.#job.take() : undefined
  }

  #copyOther(value: KeyValue): KeyValue | undefined {
    const ctx = this.#ctx
    this.#job?.[Symbol.dispose]()
    if (value instanceof PackedStream && policyOf(value) !== undefined) {
      for (const group of value.groups()) requireLetterAccess(ctx, this.#options.to, group)
    }
    const bytes = value.memoryUsage()
    if (!ctx.replaying && !this.#fits(value, bytes)) throw new ReplyError(replyErrors.noMemory)
    ctx.reserveOutput(bytes)
    return value instanceof ChunkedString ? value.copyInParts(this.#parts) : value.copy()
  }

  /** The parts of a string that earlier steps have read are in memory already. */
  #fits(value: KeyValue, bytes: number): boolean {
    const heldBytes = value instanceof ChunkedString ? (this.#parts.at(-1)?.to ?? 0) : 0
    return fitsInHeap(MEMORY_PER_BYTE * (bytes - heldBytes))
  }

  #put(target: Database, value: KeyValue, { expireAtMs }: KeyEntry, before: TypeName | undefined): void {
    const ctx = this.#ctx
    const { to } = this.#options
    const entry = target.put(to, value)
    noteArrival(ctx, target, entry)
    if (expireAtMs !== 0) target.setExpiry(entry, expireAtMs)
    ctx.changed()
    ctx.signalModified(to, target)
    if (before !== undefined) ctx.notify('n', 'new', to, target)
    ctx.notify('g', 'copy_to', to, target)
    notifyOverwrite(ctx, to, before, entry.type, target)
  }
}

export const copy = defineKeyCommand({
  name: 'copy',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  keys: [...keysAt(['RO', 'access'], 1), ...keysAt(['OW', 'update'], 2)],
  since: '6.2.0',
  summary: 'Copies the value of a key to another key.',
  complexity: 'O(N) in the bytes of a collection, O(1) for a string',
  parse: parseCopy,
  *run(ctx, options): Steps {
    using copying = new Copying(ctx, options)
    let count: number | undefined
    while (count === undefined) count = yield* step(() => copying.advance())
    ctx.reply.integer(count)
  },
})

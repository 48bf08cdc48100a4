// Takes commands apart and rebuilds them, for translation to and from Redis.

import { putHeader } from 'millrace-shared/decimal'
import { bulkBytesMax, putBulk } from '../base/bulk.js'
import type { BulkValue } from '../base/bulk.js'
import type { Database } from '../keyspace/keyspace.js'
import type { Dialect } from '../rdb/rdb-dialect.js'
import { quotedName } from '../rdb/rdb-loader.js'
import type { Request } from '../resp/request.js'
import type { StreamValue } from '../types/stream/stream-api.js'

const STAR = 42
const HEADER_BYTES_MAX = 16
const NAME_BYTES_MAX = 1024

export type Command = BulkValue[]

export interface DatabaseCommand {
  readonly database: number
  readonly bytes: Buffer
}

export interface Effect {
  readonly request: Request
  /** Already holds the result. */
  readonly db: Database
  readonly nowMs: number
  readonly dialect: Dialect
}

/** The options of XADD or XTRIM, each with its keyword and values; empty when absent. */
export interface StreamOptions {
  noMakeStream: Buffer[]
  trim: Buffer[]
  limit: Buffer[]
  policy: Buffer[]
  idempotence: Buffer[]
  /** The index of the argument after them: XADD's ID. */
  end: number
}

const STREAM_OPTIONS = new Map<string, readonly [Exclude<keyof StreamOptions, 'end'>, words: number]>([
  ['NOMKSTREAM', ['noMakeStream', 1]],
  ['MAXLEN', ['trim', 2]],
  ['MINID', ['trim', 2]],
  ['LIMIT', ['limit', 2]],
  ['KEEPREF', ['policy', 1]],
  ['DELREF', ['policy', 1]],
  ['ACKED', ['policy', 1]],
  ['IDMP', ['idempotence', 3]],
  ['IDMPAUTO', ['idempotence', 2]],
])

export function streamOptions(request: Request): StreamOptions {
  const options: StreamOptions = { noMakeStream: [], trim: [], limit: [], policy: [], idempotence: [], end: 2 }
  for (;;) {
    const option = STREAM_OPTIONS.get(keywordAt(request, options.end))
    if (option === undefined) return options
    const [name, words] = option
    const hasOperator = name === 'trim' && /^[=~]$/.test(keywordAt(request, options.end + 1))
    const end = Math.min(options.end + words + Number(hasOperator), request.argc)
    options[name] = argumentsOf(request, options.end, end)
    options.end = end
  }
}

/** In upper case; '' when the argument is missing or too long for a keyword. */
export function keywordAt(request: Request, i: number): string {
  return i < request.argc && request.lengths[i] <= 14 ? request.text(i).toUpperCase() : ''
}

export function argumentsOf(request: Request, from = 0, to = request.argc): Buffer[] {
  const args: Buffer[] = []
  for (let i = from; i < to; i++) args.push(request.bytes(i))
  return args
}

/** For messages: its name and first argument, which is usually the key. */
export function describeCommand(request: Request): string {
  const namesSubcommand = /^(XGROUP|BITOP|MSETEX)$/.test(keywordAt(request, 0))
  const words = argumentsOf(request, 0, Math.min(request.argc, namesSubcommand ? 3 : 2))
  return words.map(word => quotedName(word.subarray(0, NAME_BYTES_MAX).latin1Slice())).join(' ')
}

export function encodeCommand(command: Readonly<Command>): Buffer {
  const bytes = Buffer.allocUnsafe(command.reduce<number>((sum, arg) => sum + bulkBytesMax(arg), HEADER_BYTES_MAX))
  let at = putHeader(bytes, 0, STAR, command.length)
  for (const arg of command) at = putBulk(bytes, at, arg)
  return bytes.subarray(0, at)
}

/** The stream that the first argument names, whether or not it has expired. */
export function streamOf(request: Request, db: Database): StreamValue | undefined {
  const entry = db.findEvenExpired(request.text(1))
  return entry?.type === 'stream' ? (entry.value as StreamValue) : undefined
}

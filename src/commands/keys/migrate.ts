// MIGRATE: moves keys to another server, as DUMP here, RESTORE there, DEL here. Atomic because the whole process waits
// for the other server, as in Redis: nobody sees a key on both sides or on none.

import { quoting, ReplyError, replyErrors } from '../../base/errors.js'
import { WorkingMemory } from '../../base/working-memory.js'
import { requestOf } from '../../resp/request.js'
import type { Request } from '../../resp/request.js'
import { dumpFor } from '../../rdb/dump-payload.js'
import { lossesOf } from '../../rdb/losses.js'
import { backLengthsFor, backLengthsOfServer, LOSSLESS, OWN_DIALECT } from '../../rdb/rdb-dialect.js'
import type { BackLengths } from '../../rdb/rdb-dialect.js'
import { announce } from '../shared/key-events.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineKeyCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import type { ExchangeResult } from '../table/server.js'

const KEY_AT = 3
const OPTIONS_FROM = 6
const TIMEOUT_MS_DEFAULT = 1000
const TIMEOUT_MS_MAX = 2 ** 31 - 1
/** More than INFO server has, so that the reply ends when the other server closes the connection. */
const INFO_LINES_MAX = 200
const NEEDS_EMPTY_KEY = 'ERR When using MIGRATE KEYS option, the key argument must be set to the empty string'
const FAILURES: Record<NonNullable<ExchangeResult['failed']>, string> = {
  connecting: 'IOERR error or timeout connecting to the client',
  writing: 'IOERR error or timeout writing to target instance',
  reading: 'IOERR error or timeout reading to target instance',
}

interface MigrateOptions {
  readonly host: string
  readonly port: number
  readonly database: number
  readonly timeoutMs: number
  readonly copy: boolean
  readonly replace: boolean
  readonly allowsLoss: boolean
  /** Arguments of AUTH: a password, or a user and a password. */
  readonly auth: readonly string[]
  readonly keys: readonly string[]
}

/** Where the keys behind KEYS begin; 0 when there are none. Passwords may look like options. */
function keysFrom(request: Request): number {
  for (let i = OPTIONS_FROM; i < request.argc; i++) {
    if (request.is(i, 'AUTH')) i++
    else if (request.is(i, 'AUTH2')) i += 2
    else if (request.is(i, 'KEYS')) return i + 1 < request.argc ? i + 1 : 0
  }
  return 0
}

/** The single key, unless keys come behind KEYS: then its place must be empty. */
function singleKey(request: Request): number[] | undefined {
  if (keysFrom(request) === 0) return [KEY_AT]
  return request.lengths[KEY_AT] === 0 ? [] : undefined
}

function listedKeys(request: Request): number[] {
  const from = keysFrom(request)
  return from === 0 ? [] : Array.from({ length: request.argc - from }, (_, i) => from + i)
}

function secretPositions(request: Request): number[] {
  for (let i = OPTIONS_FROM; i < request.argc; i++) {
    if (request.is(i, 'KEYS')) break
    if (request.is(i, 'AUTH')) return [i + 1]
    if (request.is(i, 'AUTH2')) return [i + 1, i + 2]
  }
  return []
}

function parseMigrate(args: Args): MigrateOptions {
  const host = args.text()
  // As atoi() reads it: what is no number is port 0, where nobody listens.
  const port = Number.parseInt(args.text(), 10) || 0
  const single = args.key()
  args.at = OPTIONS_FROM
  let copy = false
  let replace = false
  let allowsLoss = false
  /** Arguments of AUTH: a password, or a user and a password. */
  let auth: string[] = []
  let keys: string[] | undefined
  while (args.remaining > 0 && keys === undefined) {
    if (args.take('COPY')) copy = true
    else if (args.take('REPLACE')) replace = true
    else if (args.take('ALLOWLOSS')) allowsLoss = true
    else if (args.remaining > 1 && args.take('AUTH')) auth = [args.text()]
    else if (args.remaining > 2 && args.take('AUTH2')) auth = [args.text(), args.text()]
    else if (args.take('KEYS')) {
      if (single !== '') throw new ReplyError(NEEDS_EMPTY_KEY)
      keys = args.texts()
    } else throw new ReplyError(replyErrors.syntax)
  }
  args.at = KEY_AT + 2
  const timeoutMs = args.integer()
  args.at = KEY_AT + 1
  const database = args.integer()
  args.at = args.request.argc
  const bounded = timeoutMs <= 0 ? TIMEOUT_MS_DEFAULT : Math.min(timeoutMs, TIMEOUT_MS_MAX)
  return { host, port, database, timeoutMs: bounded, copy, replace, allowsLoss, auth, keys: keys ?? [single] }
}

interface Leaving {
  readonly key: string
  /** Names the state that only Millrace can hold. Empty without any. */
  readonly hint: string
  readonly command: Buffer
}

function login({ auth }: MigrateOptions): Buffer[] {
  return auth.length > 0 ? [requestOf(['AUTH', ...auth]).buffer] : []
}

/** The other server's INFO server. Undefined if it does not tell. */
function infoOfTarget({ server }: CommandContext, options: MigrateOptions): string | undefined {
  const request = Buffer.concat([...login(options), requestOf(['INFO', 'server']).buffer, requestOf(['QUIT']).buffer])
  const { reply } = server.exchange(options.host, options.port, options.timeoutMs, request, INFO_LINES_MAX)
  // Valkey's and Millrace's own versions follow the Redis version that they claim, so half a reply would mislead.
  return reply.includes('\r\n+OK\r\n') && reply.includes('redis_version:') ? reply.toString('latin1') : undefined
}

/** A target that does not tell what it is gets what DUMP gives, and refuses what it cannot hold. */
function leavingKeys(ctx: CommandContext, options: MigrateOptions): Leaving[] {
  const { keys, replace, allowsLoss } = options
  let asked: [info: string | undefined] | undefined
  const info = (): string | undefined => (asked ??= [infoOfTarget(ctx, options)])[0]
  const reader = (): BackLengths =>
    backLengthsOfServer(info() ?? '') ?? backLengthsFor(ctx.server.config.values.replRedisVersion)
  const leaving: Leaving[] = []
  const budget = new WorkingMemory()
  for (const key of keys) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) continue
    const state = allowsLoss ? [] : lossesOf(entry.value, LOSSLESS, ctx.nowMs)
    const hint = state.length === 0 ? '' : quoting`the key '${key}' has ` + `${state.join(', ')}; ALLOWLOSS drops them`
    const ttlMs = entry.expireAtMs === 0 ? 0 : Math.max(1, entry.expireAtMs - ctx.nowMs)
    const dialect = hint === '' ? LOSSLESS : OWN_DIALECT
    const payload = dumpFor(entry.value, ctx.server.config.values.protoMaxBulkLen, reader, dialect)
    // Each payload is held twice: alone, and in the joined request.
    budget.charge(2 * (payload.length + key.length))
    const flags = replace ? ['REPLACE'] : []
    leaving.push({ key, hint, command: requestOf(['RESTORE', key, ttlMs, payload, ...flags]).buffer })
  }
  const own = leaving.find(({ hint }) => hint !== '')
  if (own !== undefined && info()?.includes('millrace_version:') === false) {
    throw new ReplyError(`ERR The target is no Millrace server, and ${own.hint}`)
  }
  return leaving
}

function runMigrate(ctx: CommandContext, options: MigrateOptions): void {
  const leaving = leavingKeys(ctx, options)
  if (leaving.length === 0) return ctx.reply.status('NOKEY')
  const before = [...login(options), requestOf(['SELECT', options.database]).buffer]
  const request = Buffer.concat([...before, ...leaving.map(({ command }) => command)])
  const { host, port, timeoutMs } = options
  // A retry would send the keys twice.
  ctx.keyspace.rows.misses.disarm()
  const { failed, reply } = ctx.server.exchange(host, port, timeoutMs, request, before.length + leaving.length)
  // The last line counts only if it is whole.
  const lines = reply.toString('latin1').split('\r\n').slice(0, -1)
  const heads = lines.slice(0, before.length)
  const answers = lines.slice(before.length)
  const refusal = [...heads, ...answers].find(line => line.startsWith('-'))
  // What was restored behind a refused SELECT lies in another database than was asked for: it is not gone from here.
  const moved = heads.some(line => line.startsWith('-')) ? [] : leaving.filter((_, i) => answers[i]?.startsWith('+'))
  if (!options.copy) leave(ctx, moved)
  const hint = /DUMP payload version|Bad data format/.test(refusal ?? '') && leaving[answers.indexOf(refusal!)]?.hint
  // Written, not thrown: the keys that did move are gone from here.
  if (refusal !== undefined)
    ctx.reply.error(`ERR Target instance replied with error: ${refusal.slice(1)}${hint ? ` (${hint})` : ''}`)
  else if (failed !== undefined) ctx.reply.error(FAILURES[failed])
  else ctx.reply.ok()
}

function leave(ctx: CommandContext, moved: readonly Leaving[]): void {
  const keys = moved.map(({ key }) => key)
  for (const key of keys) {
    ctx.db.remove(key)
    announce(ctx, 'g', 'del', key)
  }
  if (keys.length > 0) ctx.effect('DEL', keys)
}

const migrate = defineKeyCommand({
  name: 'migrate',
  arity: -6,
  flags: Flag.Write | Flag.MovableKeys | Flag.Frees,
  categories: ['keyspace', 'dangerous'],
  keys: [
    { ...keysAt(['RW', 'access', 'delete'], KEY_AT)[0], locate: singleKey },
    {
      flags: ['RW', 'access', 'delete', 'incomplete'],
      begin: { keyword: 'KEYS', startFrom: -2 },
      find: { lastKey: -1, step: 1, limit: 0 },
      locate: listedKeys,
    },
  ],
  since: '2.6.0',
  summary: 'Moves keys to another server atomically.',
  complexity: 'O(N) in the bytes of the values, which are dumped, sent, restored and removed',
  tips: ['nondeterministic_output'],
  secrets: secretPositions,
  parse: parseMigrate,
  run: runMigrate,
})

export const migrateCommands: readonly CommandSpec<never>[] = [migrate]

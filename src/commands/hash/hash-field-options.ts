// The arguments of the hash commands that take `FIELDS numfields …`. Options may precede or follow the fields.

import { quoting, ReplyError, replyErrors } from '../../base/errors.js'
import type { Content } from '../../types/hashed/fields.js'
import { invalidExpireTime } from '../shared/expire-time.js'
import type { ExpireTime } from '../shared/expire-time.js'
import { tryParse } from '../stream/arguments.js'
import { EXPIRE_WORDS } from '../string/string-options.js'
import { contentOf } from '../string/string-store.js'
import type { Args } from '../table/args.js'

/** Redis keeps such times in 46 bits. */
const EXPIRE_AT_MS_MAX = 2 ** 46 - 1
const FIELDS_MAX = 2 ** 31 - 1
const REPEATED_FIELDS = 'ERR FIELDS keyword specified multiple times'
const MISSING_FIELDS = 'ERR missing FIELDS argument'
const TOO_FEW_FIELDS = 'ERR wrong number of arguments'
const CONDITIONS = ['NX', 'XX', 'GT', 'LT'] as const

export type Condition = (typeof CONDITIONS)[number]

export interface ExpireOptions {
  readonly time: ExpireTime
  readonly condition: Condition | undefined
  readonly fields: readonly string[]
}

export interface AccessOptions {
  expiry?: ExpireTime | 'KEEPTTL' | 'PERSIST'
  condition?: 'FNX' | 'FXX'
  readonly fields: string[]
  readonly values: Content[]
}

/** Unix ms. @throws ReplyError when it is out of range */
export function fieldExpiryMs({ value, unit, absolute }: ExpireTime, nowMs: number, command: string): number {
  const atMs = Number(value) * (unit === 's' ? 1000 : 1) + (absolute ? 0 : nowMs)
  if (atMs > EXPIRE_AT_MS_MAX) throw invalidExpireTime(command)
  return atMs
}

function parseTime(args: Args, command: string, unit: 's' | 'ms', absolute: boolean): ExpireTime {
  const time = { value: args.int64(), unit, absolute }
  if (time.value < 0) throw new ReplyError('ERR invalid expire time, must be >= 0')
  fieldExpiryMs(time, 0, command)
  return time
}

function unknownArgument(args: Args): ReplyError {
  return new ReplyError(quoting`ERR unknown argument: ${args.text()}`)
}

/** For the commands without options. Redis looks at the key before it complains about the rest. */
export function parseKeyAndFields(args: Args): { key: string; rest: string[] | ReplyError } {
  return { key: args.key(), rest: tryParse(args, parseFields) }
}

function parseFields(args: Args): string[] {
  if (!args.take('FIELDS'))
    throw new ReplyError('ERR Mandatory argument FIELDS is missing or not at the right position')
  if (args.integerIn(1, Infinity, 'ERR Number of fields must be a positive integer') !== args.remaining) {
    throw new ReplyError('ERR The `numfields` parameter must match the number of arguments')
  }
  return args.texts()
}

/** For HEXPIRE and its variants. */
export function parseExpire(args: Args, command: string, unit: 's' | 'ms', absolute: boolean): ExpireOptions {
  const time = parseTime(args, command, unit, absolute)
  const conditions = new Set<Condition>()
  let fields: string[] | undefined
  while (args.remaining > 0) {
    const condition = CONDITIONS.find(word => args.take(word))
    if (condition !== undefined) {
      conditions.add(condition)
      continue
    }
    if (!args.take('FIELDS')) throw unknownArgument(args)
    if (fields !== undefined) throw new ReplyError(REPEATED_FIELDS)
    if (args.remaining < 2) throw new ReplyError('ERR FIELDS requires at least numfields and one field argument')
    const length = args.integerIn(1, FIELDS_MAX, 'ERR Parameter `numFields` should be greater than 0')
    if (length > args.remaining) throw new ReplyError(TOO_FEW_FIELDS)
    fields = Array.from({ length }, () => args.text())
  }
  if (fields === undefined) throw new ReplyError(MISSING_FIELDS)
  if (conditions.size > 1) throw new ReplyError('ERR Multiple condition flags specified')
  return { time, condition: [...conditions].at(0), fields }
}

export function parseAccess(args: Args, command: 'hgetex' | 'hsetex'): AccessOptions {
  const sets = command === 'hsetex'
  const flag = sets ? 'KEEPTTL' : 'PERSIST'
  const options: AccessOptions = { fields: [], values: [] }
  while (args.remaining > 0) {
    const word = EXPIRE_WORDS.find(one => args.take(one))
    if (word !== undefined || args.take(flag)) {
      if (options.expiry !== undefined)
        throw new ReplyError(`ERR Only one of EX, PX, EXAT, PXAT or ${flag} arguments can be specified`)
      if (word !== undefined && args.remaining === 0) throw new ReplyError('ERR missing expire time')
      options.expiry =
        word === undefined ? flag : parseTime(args, command, word[0] === 'E' ? 's' : 'ms', word.endsWith('AT'))
    } else if (args.take('FIELDS')) {
      if (options.fields.length > 0) throw new ReplyError(REPEATED_FIELDS)
      if (args.remaining === 0) throw new ReplyError(replyErrors.wrongArity(command))
      const count = args.integerIn(1, FIELDS_MAX, 'ERR invalid number of fields')
      if (count * (sets ? 2 : 1) > args.remaining) throw new ReplyError(TOO_FEW_FIELDS)
      for (let i = 0; i < count; i++) {
        options.fields.push(args.text())
        if (sets) options.values.push(contentOf(args))
      }
    } else {
      const condition = (['FNX', 'FXX'] as const).find(one => sets && args.take(one))
      if (condition === undefined) throw unknownArgument(args)
      if (options.condition !== undefined) throw new ReplyError('ERR Only one of FXX or FNX arguments can be specified')
      options.condition = condition
    }
  }
  if (options.fields.length === 0) throw new ReplyError(MISSING_FIELDS)
  return options
}

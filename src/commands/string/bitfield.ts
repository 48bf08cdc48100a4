// BITFIELD and BITFIELD_RO: integers of any width at any bit offset of a string.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { int64Of } from '../../base/numbers.js'
import { WorkingMemory } from '../../base/working-memory.js'
import type { Request } from '../../resp/request.js'
import { commitChange } from '../shared/key-events.js'
import { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { BAD_OFFSET, checkOffset } from './bitmap.js'
import { isLong, makeRaw, storeZeros, stringAt, stringEntryToWrite, stringOf, stringToChange } from './string-store.js'
import type { AnyString } from './string-store.js'

const BAD_TYPE = 'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.'
const VERBS = ['GET', 'SET', 'INCRBY'] as const
const OVERFLOWS = ['WRAP', 'SAT', 'FAIL'] as const
/** Heap size of an Operation, divided by its arguments. */
const BYTES_PER_ARGUMENT = 40

interface Field {
  readonly signed: boolean
  readonly bits: number
  readonly offset: number
}

interface Operation extends Field {
  readonly verb: (typeof VERBS)[number]
  readonly overflow: (typeof OVERFLOWS)[number]
  readonly operand: bigint
}

interface BitfieldOptions {
  readonly key: string
  readonly operations: readonly Operation[]
  /** The length that the string needs for all writes; 0 if there are none. */
  readonly writtenBytes: number
}

function parseField(args: Args): Field {
  const type = args.text()
  const signed = type[0] === 'i'
  const bits = /^[iu][1-9]\d?$/.test(type) ? Number(type.slice(1)) : Infinity
  if (bits > (signed ? 64 : 63)) throw new ReplyError(BAD_TYPE)
  const position = args.text()
  const isIndex = position[0] === '#'
  const offset = Number(int64Of(isIndex ? position.slice(1) : position) ?? -1) * (isIndex ? bits : 1)
  if (offset < 0 || !Number.isSafeInteger(offset)) throw new ReplyError(BAD_OFFSET)
  return { signed, bits, offset }
}

function parseBitfield(args: Args): BitfieldOptions {
  const key = args.key()
  const operations: Operation[] = []
  let overflow: Operation['overflow'] = 'WRAP'
  /** The length that the string needs for all writes; 0 if there are none. */
  let writtenBytes = 0
  while (args.remaining > 0) {
    if (args.remaining > 1 && args.take('OVERFLOW')) {
      const chosen = OVERFLOWS.find(word => args.take(word))
      if (chosen === undefined) throw new ReplyError('ERR Invalid OVERFLOW type specified')
      overflow = chosen
      continue
    }
    const verb = VERBS.find(word => args.take(word))
    if (verb === undefined || args.remaining < (verb === 'GET' ? 2 : 3)) throw new ReplyError(replyErrors.syntax)
    const { signed, bits, offset } = parseField(args)
    operations.push({ signed, bits, offset, verb, overflow, operand: verb === 'GET' ? 0n : BigInt(args.int64()) })
    if (verb !== 'GET') writtenBytes = Math.max(writtenBytes, Math.ceil((offset + bits) / 8))
  }
  return { key, operations, writtenBytes }
}

function wrap({ signed, bits }: Field, integer: bigint): bigint {
  return signed ? BigInt.asIntN(bits, integer) : BigInt.asUintN(bits, integer)
}

/** The whole bytes that hold a field, as a big-endian integer in which `shift` bits follow the field. */
function readBytes(
  value: AnyString,
  { offset, bits }: Field,
): { word: bigint; shift: bigint; from: number; to: number } {
  const from = Math.floor(offset / 8)
  const to = Math.ceil((offset + bits) / 8)
  let word = 0n
  for (let at = from; at < to; at++) word = (word << 8n) | BigInt(value.byteAt(at))
  return { word, shift: BigInt(to * 8 - offset - bits), from, to }
}

function readField(value: AnyString | undefined, field: Field): bigint {
  if (value === undefined) return 0n
  const { word, shift } = readBytes(value, field)
  return wrap(field, word >> shift)
}

function writeField(value: AnyString, field: Field, integer: bigint): void {
  const { word, shift, from, to } = readBytes(value, field)
  let rest = word ^ (BigInt.asUintN(field.bits, (word >> shift) ^ integer) << shift)
  const bytes = Buffer.allocUnsafe(to - from)
  for (let i = bytes.length - 1; i >= 0; i--, rest >>= 8n) bytes[i] = Number(rest & 0xffn)
  value.overwrite(from, bytes)
}

/** The field's next value; undefined if it overflows under FAIL. */
function resultOf(operation: Operation, old: bigint): bigint | undefined {
  const { verb, signed, bits, operand, overflow } = operation
  if (verb === 'GET') return old
  // As in Redis, a negative value for an unsigned field overflows upwards.
  const exact = verb === 'INCRBY' ? old + operand : signed ? operand : BigInt.asUintN(64, operand)
  const wrapped = wrap(operation, exact)
  if (wrapped === exact || overflow === 'WRAP') return wrapped
  if (overflow === 'FAIL') return undefined
  const max = (1n << BigInt(signed ? bits - 1 : bits)) - 1n
  return exact > max ? max : wrap(operation, max + 1n)
}

function runWrites(ctx: CommandContext, { key, operations, writtenBytes }: BitfieldOptions): void {
  const entry = stringEntryToWrite(ctx, key)
  const before = entry && stringOf(entry)
  // Cold chunks can be fetched in the background only before the first change.
  for (const operation of operations) readField(before, operation)
  const grows = writtenBytes > (before?.length ?? 0)
  if (grows) ctx.reserveOutput(writtenBytes - (before?.length ?? 0), isLong(ctx, writtenBytes))
  let value = before ?? storeZeros(ctx, key, writtenBytes)
  if (grows && entry !== undefined) {
    value = stringToChange(ctx, entry, writtenBytes)
    value.overwrite(writtenBytes - 1, Buffer.alloc(1))
  }
  let changes = 0
  ctx.reply.array(operations.length)
  for (const operation of operations) {
    const old = readField(value, operation)
    const result = resultOf(operation, old)
    if (result === undefined) ctx.reply.nullBulk()
    else ctx.reply.integer(operation.verb === 'SET' ? old : result)
    if (result === undefined || result === old) continue
    writeField(value, operation, result)
    changes++
  }
  if (changes === 0 && !grows) return makeRaw(ctx, entry!)
  commitChange(ctx, '$', 'setbit', key, Math.max(changes, 1))
}

/** Parses here, because a journaled command must not be refused for the memory that its operations take. */
function runBitfield(ctx: CommandContext, { readOnly }: { readOnly: boolean }): void {
  new WorkingMemory(ctx.replaying).charge(ctx.request.argc * BYTES_PER_ARGUMENT)
  const options = parseBitfield(new Args(ctx.request))
  if (readOnly && options.writtenBytes > 0) throw new ReplyError('ERR BITFIELD_RO only supports the GET subcommand')
  const { key, operations } = options
  for (const { offset } of operations) checkOffset(ctx, offset)
  if (options.writtenBytes > 0) return runWrites(ctx, options)
  const value = stringAt(ctx, key)
  ctx.reply.array(operations.length)
  for (const operation of operations) ctx.reply.integer(readField(value, operation))
}

function flagsFor(request: Request): readonly string[] {
  let at = 2
  while (at < request.argc) at += request.is(at, 'GET') ? 3 : request.is(at, 'OVERFLOW') ? 2 : Infinity
  return at === request.argc ? ['RO', 'access'] : ['RW', 'access', 'update']
}

const COMMON = {
  arity: -2,
  group: 'bitmap',
  complexity: 'O(1) for each operation',
  run: runBitfield,
} as const

export const bitfieldCommands: readonly CommandSpec<never>[] = [
  defineCommand({
    ...COMMON,
    name: 'bitfield',
    flags: Flag.Write | Flag.DenyOom,
    keys: [{ ...keysAt(['RW', 'access', 'update', 'variable_flags'], 1)[0], flagsFor }],
    since: '3.2.0',
    summary: 'Reads, sets and increments integers of any width inside a string.',
    parse: () => ({ readOnly: false }),
  }),
  defineCommand({
    ...COMMON,
    name: 'bitfield_ro',
    flags: Flag.ReadOnly | Flag.Fast,
    keys: keysAt(['RO', 'access'], 1),
    since: '6.0.0',
    summary: 'Reads integers of any width inside a string.',
    parse: () => ({ readOnly: true }),
  }),
]

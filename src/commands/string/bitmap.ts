// SETBIT, GETBIT, BITCOUNT, BITPOS, BITOP: strings as rows of bits.

import { untilDone } from '../../base/steps.js'
import type { Part } from '../../types/string/string-parts.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { combineBits } from '../../types/string/bits.js'
import type { BitOperation } from '../../types/string/bits.js'
import { bytesOf, combinedChunks, countIn, findIn } from './bit-values.js'
import { commitChange, notifyOverwrite } from '../shared/key-events.js'
import type { CommandContext } from '../table/context.js'
import { parseKeys } from '../keys/keys.js'
import { Args } from '../table/args.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import {
  chunkBytes,
  isLong,
  makeRaw,
  storeChunks,
  storeContent,
  storeZeros,
  stringAt,
  stringEntryToWrite,
  stringOf,
  stringToChange,
} from './string-store.js'
import type { AnyString } from './string-store.js'

export const BAD_OFFSET = 'ERR bit offset is not an integer or out of range'
const BAD_BIT = 'ERR bit is not an integer or out of range'

const defineBitmapCommand = withDefaults({ group: 'bitmap', complexity: 'O(1)' })

export function checkOffset(ctx: CommandContext, offset: number): void {
  if (Math.floor(offset / 8) >= ctx.settings.protoMaxBulkLen) throw new ReplyError(BAD_OFFSET)
}

function bitOf(value: AnyString | undefined, offset: number): number {
  return ((value?.byteAt(Math.floor(offset / 8)) ?? 0) >> (7 - (offset % 8))) & 1
}

const setbit = defineBitmapCommand({
  name: 'setbit',
  arity: 4,
  flags: Flag.Write | Flag.DenyOom,
  keys: keysAt(['RW', 'access', 'update'], 1),
  since: '2.2.0',
  summary: 'Sets or clears a bit of the string value of a key and returns the old bit.',
  parse(args: Args) {
    const key = args.key()
    const offset = args.integerIn(0, Infinity, BAD_OFFSET)
    // The limit of the offset is a setting, so a wrong bit is told when it runs, behind a wrong offset.
    return { key, offset, bit: args.text() }
  },
  run(ctx, { key, offset, bit }) {
    checkOffset(ctx, offset)
    if (bit !== '0' && bit !== '1') throw new ReplyError(BAD_BIT)
    const entry = stringEntryToWrite(ctx, key)
    const before = entry === undefined ? 0 : stringOf(entry).length
    const length = Math.max(before, Math.floor(offset / 8) + 1)
    if (length > before) ctx.reserveOutput(length - before, isLong(ctx, length))
    if (length === before && bitOf(stringOf(entry!), offset) === Number(bit)) {
      makeRaw(ctx, entry!)
      return ctx.reply.integer(Number(bit))
    }
    const value = entry === undefined ? storeZeros(ctx, key, length) : stringToChange(ctx, entry, length)
    const old = value.setBit(offset, Number(bit))
    commitChange(ctx, '$', 'setbit', key)
    ctx.reply.integer(old)
  },
})

const getbit = defineBitmapCommand({
  name: 'getbit',
  arity: 3,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1),
  since: '2.2.0',
  summary: 'A bit of the string value of a key.',
  parse: (args: Args) => ({ key: args.key(), offset: args.integerIn(0, Infinity, BAD_OFFSET) }),
  run(ctx, { key, offset }) {
    checkOffset(ctx, offset)
    ctx.reply.integer(bitOf(stringAt(ctx, key), offset))
  },
})

interface BitRange {
  readonly start: number
  /** Undefined: to the end, and what lies behind it counts as zeros. */
  readonly end: number | undefined
  readonly unitBits: 1 | 8
}

function parseUnit(args: Args): 1 | 8 {
  return args.remaining === 0 ? 8 : args.choice({ BYTE: 8, BIT: 1 })
}

/** Bits [from, to) of a string of `length` bytes; empty when from >= to. */
function bitsOf(range: BitRange, length: number): { from: number; to: number } {
  const units = (length * 8) / range.unitBits
  const end = range.end ?? -1
  const first = Math.max(0, range.start < 0 ? range.start + units : range.start)
  const last = Math.min(units - 1, Math.max(0, end < 0 ? end + units : end))
  return { from: first * range.unitBits, to: (last + 1) * range.unitBits }
}

function parseCountRange(args: Args): BitRange {
  if (args.remaining === 0) return { start: 0, end: undefined, unitBits: 8 }
  if (args.remaining === 1 || args.remaining > 3) throw new ReplyError(replyErrors.syntax)
  const [start, end] = [args.integer(), args.integer()]
  return { start, end, unitBits: parseUnit(args) }
}

/** Only BITCOUNT cares: BITPOS looks at the first unit then. */
function isBeforeString(start: number, end: number): boolean {
  return start < 0 && end < 0 && start > end
}

interface BitQuery {
  readonly key: string
  readonly range: BitRange
  /** The results of the earlier steps. */
  readonly done: Part<number>[]
}

/** False without a result, which a further step then gives. */
function replies(ctx: CommandContext, result: number | undefined): boolean {
  if (result !== undefined) ctx.reply.integer(result)
  return result !== undefined
}

function countBits(ctx: CommandContext, { key, range, done }: BitQuery): boolean {
  const value = stringAt(ctx, key)
  const { start, end = start } = range
  if (value === undefined || isBeforeString(start, end)) return replies(ctx, 0)
  const { from, to } = bitsOf(range, value.length)
  return replies(ctx, countIn(done, value, from, to))
}

const bitcount = defineBitmapCommand({
  name: 'bitcount',
  arity: -2,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  since: '2.6.0',
  summary: 'Counts the ones in the string value of a key, or in a part of it.',
  complexity: 'O(N) in the bytes looked at',
  parse: (args: Args): BitQuery => ({ key: args.key(), range: parseCountRange(args), done: [] }),
  run: (ctx, query) => untilDone(countBits, ctx, query),
})

function parsePositionRange(args: Args): BitRange {
  if (args.remaining > 3) throw new ReplyError(replyErrors.syntax)
  const start = args.remaining > 0 ? args.integer() : 0
  if (args.remaining === 0) return { start, end: undefined, unitBits: 8 }
  // The unit is judged before the end.
  const unitBits = parseUnit(new Args(args.request, args.at + 1))
  return { start, end: args.integer(), unitBits }
}

function findPosition(ctx: CommandContext, { key, bit, range, done }: BitQuery & { readonly bit: number }): boolean {
  const value = stringAt(ctx, key)
  if (value === undefined) return replies(ctx, bit === 1 ? -1 : 0)
  const { length } = value
  const { from, to } = bitsOf(range, length)
  if (from >= to) return replies(ctx, -1)
  const position = findIn(done, value, bit, from, to)
  // Without an end the string goes on in zeros for ever.
  return replies(ctx, position === -1 && bit === 0 && range.end === undefined ? length * 8 : position)
}

const bitpos = defineBitmapCommand({
  name: 'bitpos',
  arity: -3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  since: '2.8.7',
  summary: 'Position of the first one or zero in the string value of a key.',
  complexity: 'O(N) in the bytes looked at',
  parse(args: Args) {
    const key = args.key()
    const bit = args.integer()
    if (bit !== 0 && bit !== 1) throw new ReplyError('ERR The bit argument must be 1 or 0.')
    return { key, bit, range: parsePositionRange(args), done: [] }
  },
  run: (ctx, query) => untilDone(findPosition, ctx, query),
})

const OPERATIONS: readonly BitOperation[] = ['and', 'or', 'xor', 'not', 'diff', 'diff1', 'andor', 'one']

interface Combination {
  readonly operation: BitOperation
  readonly target: string
  readonly sources: readonly string[]
  readonly done: Part<Buffer[]>[]
}

function combine(ctx: CommandContext, { operation, target, sources, done }: Combination): boolean {
  const values = sources.map(key => stringAt(ctx, key))
  const length = values.reduce((longest, value) => Math.max(longest, value?.length ?? 0), 0)
  const entry = ctx.db.findToWrite(target)
  if (length > 0) {
    ctx.reserveOutput(length)
    const before = entry?.type
    if (isLong(ctx, length)) {
      const bytes = chunkBytes(ctx, length)
      const chunks = combinedChunks(done, operation, values, length, bytes)
      if (chunks === undefined) return false
      storeChunks(ctx, target, chunks, bytes)
    } else storeContent(ctx, target, entry, combineBits(operation, values.map(bytesOf)), false, 'raw')
    ctx.changed()
    ctx.signalModified(target)
    notifyOverwrite(ctx, target, before, 'string')
    ctx.notify('$', 'set', target)
  } else if (entry !== undefined) {
    ctx.db.remove(target)
    commitChange(ctx, 'g', 'del', target)
  }
  return replies(ctx, length)
}

const bitop = defineBitmapCommand({
  name: 'bitop',
  arity: -4,
  flags: Flag.Write | Flag.DenyOom,
  keys: [...keysAt(['OW', 'update'], 2), ...keysAt(['RO', 'access'], 3, -1)],
  since: '2.6.0',
  summary: 'Combines the bits of several strings and stores the result.',
  complexity: 'O(N) in the bytes of the longest string',
  parse(args: Args) {
    const operation = OPERATIONS.find(one => args.take(one.toUpperCase()))
    if (operation === undefined) throw new ReplyError(replyErrors.syntax)
    const target = args.key()
    const sources = parseKeys(args)
    if (operation === 'not' && sources.length !== 1) {
      throw new ReplyError('ERR BITOP NOT must be called with a single source key.')
    }
    if (sources.length < 2 && ['diff', 'diff1', 'andor'].includes(operation)) {
      throw new ReplyError(`ERR BITOP ${operation.toUpperCase()} must be called with at least two source keys.`)
    }
    return { operation, target, sources, done: [] }
  },
  run: (ctx, options) => untilDone(combine, ctx, options),
})

export const bitmapCommands: readonly CommandSpec<never>[] = [setbit, getbit, bitcount, bitpos, bitop]

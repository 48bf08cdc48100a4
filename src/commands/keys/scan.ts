// SCAN and KEYS: names of keys, a few at a time or all at once. The cursor and option grammar is shared with the scans
// of hashes, sets and sorted sets.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { globMatch, isLiteral } from '../../base/glob.js'
import type { Args } from '../table/args.js'
import { NameList } from './name-list.js'
import { defineKeyCommand, Flag } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const COUNT_DEFAULT = 10
/** A larger COUNT is served in batches, which bounds the heap it takes. */
const BATCH_KEYS = 1024
const CURSOR_MAX = 0xffffffffffffffffn
const INVALID_CURSOR = 'ERR invalid cursor'

/** An unsigned 64-bit integer. @throws ReplyError */
export function parseCursor(text: string): bigint {
  const digits = /^[ \t-\r]*\+?0*(\d{1,20})$/.exec(text)?.[1]
  if (digits === undefined || BigInt(digits) > CURSOR_MAX) throw new ReplyError(INVALID_CURSOR)
  return BigInt(digits)
}

export interface ScanOptions {
  readonly count: number
  /** Undefined when every name matches. */
  readonly pattern: string | undefined
  /** Lower case. SCAN only. */
  readonly type: string | undefined
  /** NOVALUES. HSCAN only. */
  readonly fieldsOnly: boolean
}

/** What only one of the scans knows. */
type OwnOption = 'TYPE' | 'NOVALUES'

/** `[MATCH pattern] [COUNT count] [<own>]` to the end. @param own elsewhere an error */
export function parseScanOptions(args: Args, own?: OwnOption): ScanOptions {
  let count = COUNT_DEFAULT
  /** Undefined when every name matches. */
  let pattern: string | undefined
  /** Lower case. */
  let type: string | undefined
  let fieldsOnly = false
  while (args.remaining > 0) {
    if (args.take('NOVALUES')) {
      if (own !== 'NOVALUES') throw new ReplyError('ERR NOVALUES option can only be used in HSCAN')
      fieldsOnly = true
      continue
    }
    if (args.remaining === 1) throw new ReplyError(replyErrors.syntax)
    if (args.take('COUNT')) {
      count = args.integer()
      if (count < 1) throw new ReplyError(replyErrors.syntax)
    } else if (args.take('MATCH')) {
      const text = args.text()
      pattern = text === '*' ? undefined : text
    } else if (own === 'TYPE' && args.take('TYPE')) {
      type = args.text().toLowerCase()
    } else {
      throw new ReplyError(replyErrors.syntax)
    }
  }
  return { count, pattern, type, fieldsOnly }
}

const scan = defineKeyCommand({
  name: 'scan',
  arity: -2,
  flags: Flag.ReadOnly,
  since: '2.8.0',
  summary: 'Iterates over the keys of the selected database a few at a time.',
  complexity: 'O(1) for each call, O(N) for a whole pass',
  tips: ['nondeterministic_output', 'request_policy:special', 'response_policy:special'],
  parse(args: Args) {
    const cursor = parseCursor(args.text())
    return { cursor, ...parseScanOptions(args, 'TYPE') }
  },
  run(ctx, { cursor, count, pattern, type }) {
    const names = new NameList()
    let next = cursor
    for (let left = count; left > 0; left -= BATCH_KEYS) {
      const found = ctx.db.scanner.scan(next, Math.min(left, BATCH_KEYS))
      for (const key of found.entries) {
        if (pattern !== undefined && !globMatch(pattern, key.name)) continue
        if (type === undefined || type === key.type) names.add(key.name)
      }
      next = found.cursor
      if (next === 0n) break
    }
    ctx.reply.array(2)
    ctx.reply.latin1(String(next))
    names.send(ctx)
  },
})

const keys = defineKeyCommand({
  name: 'keys',
  arity: 2,
  flags: Flag.ReadOnly,
  categories: ['keyspace', 'dangerous'],
  summary: 'All keys whose names match a pattern.',
  complexity: 'O(N) in the number of keys of the database',
  tips: ['request_policy:all_shards', 'nondeterministic_output_order'],
  parse: (args: Args) => args.text(),
  run(ctx, pattern) {
    const names = new NameList()
    if (isLiteral(pattern)) {
      if (ctx.db.peek(pattern) !== undefined) names.add(pattern)
    } else {
      for (const { name } of ctx.db.scanner.keys()) if (pattern === '*' || globMatch(pattern, name)) names.add(name)
    }
    names.send(ctx)
  },
})

export const scanCommands: readonly CommandSpec<never>[] = [scan, keys]

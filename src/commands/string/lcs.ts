// LCS: the longest common subsequence of two strings, its length, or where it matches.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { commonSubsequence, commonSubsequenceBytes } from '../../types/string/common-subsequence.js'
import { writeMap } from '../shared/reply-fields.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineStringCommand, Flag, keysAt } from '../table/spec.js'
import { tryParse, unwrap } from '../stream/arguments.js'
import { stringOf } from './string-store.js'

interface LcsOptions {
  readonly length: boolean
  readonly index: boolean
  readonly matchLengths: boolean
  readonly matchLengthMin: number
}

function parseOptions(args: Args): LcsOptions {
  let length = false
  let index = false
  let matchLengths = false
  let matchLengthMin = 0
  while (args.remaining > 0) {
    if (args.take('IDX')) index = true
    else if (args.take('LEN')) length = true
    else if (args.take('WITHMATCHLEN')) matchLengths = true
    else if (args.remaining > 1 && args.take('MINMATCHLEN')) matchLengthMin = Math.max(0, args.integer())
    else throw new ReplyError(replyErrors.syntax)
  }
  if (index && length) throw new ReplyError('ERR If you want both the length and indexes, please just use IDX.')
  return { length, index, matchLengths, matchLengthMin }
}

function bytesOf(ctx: CommandContext, key: string): Buffer {
  const entry = ctx.db.findToRead(key)
  if (entry === undefined) return Buffer.alloc(0)
  if (entry.type !== 'string') throw new ReplyError('ERR The specified keys must contain string values')
  return stringOf(entry).bytes()
}

export const lcs = defineStringCommand({
  name: 'lcs',
  arity: -3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1, 2),
  since: '7.0.0',
  summary: 'Longest common subsequence of the string values of two keys.',
  complexity: 'O(N*M) in the lengths of the two strings',
  // The types of the keys are judged before the options.
  parse: (args: Args) => ({ a: args.key(), b: args.key(), rest: tryParse(args, parseOptions) }),
  run(ctx, { a, b, rest }) {
    const aBytes = bytesOf(ctx, a)
    const bBytes = bytesOf(ctx, b)
    const options = unwrap(rest)
    if (commonSubsequenceBytes(aBytes.length, bBytes.length) > ctx.server.config.values.protoMaxBulkLen) {
      throw new ReplyError('ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len')
    }
    const common = commonSubsequence(aBytes, bBytes)
    if (options.length) return ctx.reply.integer(common.bytes.length)
    if (!options.index) return ctx.reply.bulk(common.bytes)
    const matches = common.ranges.flatMap(({ aFrom, aTo, bFrom, bTo }) => {
      const length = aTo - aFrom + 1
      const match = [[aFrom, aTo], [bFrom, bTo], ...(options.matchLengths ? [length] : [])]
      return length < options.matchLengthMin ? [] : [match]
    })
    writeMap(ctx.reply, { matches, len: common.bytes.length })
  },
})

// HGET, HMGET, HGETALL, HKEYS, HVALS, HLEN, HEXISTS, HSTRLEN, HSCAN, HRANDFIELD.

import type { Content } from '../../types/hashed/fields.js'
import type { Reply } from '../../resp/reply.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import type { ReadableHash } from '../../types/hash/unexpired-hash.js'
import { countRow, RANDOM_ROW, SCAN_ROW } from '../shared/collection-rows.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { replyScan, parseFieldsScan } from '../shared/fields-scan.js'
import { hashAt } from './hash-store.js'
import { isLongReply, ReadReply } from '../shared/long-reply.js'
import { preloadMembers } from '../shared/fields-store.js'
import { parseRandom, replyRandom } from '../shared/random-sample.js'
import { defineHashCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { replyContent } from '../string/string-store.js'

interface KeyAndField {
  readonly key: string
  readonly field: string
}

type WriteField = (reply: Reply, field: string, value: Content) => void

/** All fields of a hash, each written by `write`; a large one is sent as the client takes it. */
function replyFields(ctx: CommandContext, hash: ReadableHash, write: WriteField): void {
  const read = isLongReply(ctx, hash.contentBytes) ? hash.longRead() : undefined
  if (read !== undefined) ctx.stream(new ReadReply(read, reply => (field, value) => write(reply, field, value)))
  else hash.each((field, value) => write(ctx.reply, field, value))
}

function replyValue(reply: Reply, hash: ReadableHash | undefined, field: string): void {
  const compact = hash?.compact
  if (compact?.copyValue(field, reply) === true) return
  const value = compact === undefined ? hash?.get(field) : undefined
  if (value === undefined) reply.nullBulk()
  else replyContent(reply, value)
}

/** A command that answers about one field. */
function ofField(
  name: string,
  access: readonly string[],
  since: string,
  summary: string,
  run: (ctx: CommandContext, options: KeyAndField) => void,
): CommandSpec<never> {
  return defineHashCommand({
    name,
    arity: 3,
    flags: Flag.ReadOnly | Flag.Fast,
    keys: keysAt(access, 1),
    since,
    summary,
    complexity: 'O(log N)',
    parse: (args: Args) => ({ key: args.key(), field: args.text() }),
    preload: (db, { key, field }) => preloadMembers(db, key, [field]),
    run,
  })
}

/** A command that answers with all fields. */
function ofAll(name: string, summary: string, shape: 'map' | 'array', write: WriteField): CommandSpec<never> {
  return defineHashCommand({
    name,
    arity: 2,
    flags: Flag.ReadOnly,
    keys: keysAt(['RO', 'access'], 1),
    summary,
    complexity: 'O(N)',
    tips: ['nondeterministic_output_order'],
    parse: (args: Args) => args.key(),
    run(ctx, key) {
      const hash = hashAt(ctx, key)
      if (shape === 'map') ctx.reply.map(hash?.count ?? 0)
      else ctx.reply.array(hash?.count ?? 0)
      if (shape === 'map' && hash?.compact !== undefined) hash.compact.copyAll(ctx.reply)
      else if (hash !== undefined) replyFields(ctx, hash, write)
    },
  })
}

const hmget = defineHashCommand({
  name: 'hmget',
  arity: -3,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'Values of several fields of a hash.',
  complexity: 'O(log N) for each field',
  parse: (args: Args) => ({ key: args.key(), fields: args.texts() }),
  preload: (db, { key, fields }) => preloadMembers(db, key, fields),
  run(ctx, { key, fields }) {
    const hash = hashAt(ctx, key)
    ctx.reply.array(fields.length)
    for (let i = 0; i < fields.length; i++) replyValue(ctx.reply, hash, fields[i])
  },
})

const hscan = defineHashCommand({
  ...SCAN_ROW,
  name: 'hscan',
  summary: 'Iterates over the fields of a hash, and with them their values, a few at a time.',
  parse: args => parseFieldsScan(args, 'NOVALUES'),
  run(ctx, scan) {
    const hash = hashAt(ctx, scan.key)
    replyScan(ctx, hash, scan, true, () => hash?.encoding !== 'hashtable')
  },
})

const hrandfield = defineHashCommand({
  ...RANDOM_ROW,
  name: 'hrandfield',
  since: '6.2.0',
  summary: 'Random fields of a hash, with their values if asked.',
  complexity: 'O(log N) for each field',
  parse: args => parseRandom(args, 'WITHVALUES'),
  run(ctx, options) {
    const { reply } = ctx
    const hash = ctx.db.valueToRead<HashValue>(options.key, 'hash')
    const write = (field: string): void => {
      if (options.inPairs && reply.protocol === 3) reply.array(2)
      reply.latin1(field)
      if (options.inPairs) replyContent(reply, hash!.get(field)!)
    }
    replyRandom(ctx, options, hash?.count ?? 0, {
      all: () => hash!.each(write),
      atRanks: ranks => hash!.atRanks(ranks).forEach(write),
    })
  },
})

export const hashReaders: readonly CommandSpec<never>[] = [
  ofField('hget', ['RO', 'access'], '2.0.0', 'The value of a field of a hash.', (ctx, { key, field }) =>
    replyValue(ctx.reply, hashAt(ctx, key), field),
  ),
  hmget,
  ofAll('hgetall', 'All fields of a hash and their values.', 'map', (reply, field, value) => {
    reply.latin1(field)
    replyContent(reply, value)
  }),
  ofAll('hkeys', 'All fields of a hash.', 'array', (reply, field) => reply.latin1(field)),
  ofAll('hvals', 'All values of a hash.', 'array', (reply, _field, value) => replyContent(reply, value)),
  defineHashCommand(countRow('hlen', 'Number of fields of a hash.', hashAt)),
  ofField('hexists', ['RO'], '2.0.0', 'Checks whether a hash has a field.', (ctx, { key, field }) =>
    ctx.reply.integer(hashAt(ctx, key)?.has(field) === true ? 1 : 0),
  ),
  ofField('hstrlen', ['RO'], '3.2.0', 'Length of the value of a field of a hash.', (ctx, { key, field }) =>
    ctx.reply.integer(hashAt(ctx, key)?.get(field)?.length ?? 0),
  ),
  hscan,
  hrandfield,
]

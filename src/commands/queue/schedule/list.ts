// XSCHEDULED: the scheduled entries of a stream by time, and the named ones by name.

import type { Reply } from '../../../resp/reply.js'
import { policyOf } from '../../../types/queue/accessors.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { findNamed } from '../../../types/queue/policy/named-schedules.js'
import { decodeScheduled, dueMsOf, firstItems, keyAfter, tokenOf } from '../../../types/queue/policy/schedule.js'
import { scheduledFields, withinBytes } from '../../../types/queue/policy/schedule-data.js'
import { requestFields } from '../../../types/queue/policy/schedule-preload.js'
import type { StreamPolicy } from '../../../types/queue/policy/stream-policy.js'
import { writeValue } from '../../shared/reply-fields.js'
import { streamAt } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { takeInRange } from '../../stream/arguments.js'
import { defineQueueCommand, READS_KEY } from '../define.js'
import { takeToken } from './schedule.js'
import { takeName } from './rules.js'

const COUNT_DEFAULT = 100
const COUNT_MAX = 10_000
/** Each may be in a page of its own. */
const NAMES_MAX = 1000
const NAMES_READ_TOGETHER = 32
const PAGE_BYTES = 4 << 20
/** Longer fields fill most of their page. */
const COPIED_BYTES_MAX = 4096

interface ListOptions {
  readonly key: string
  readonly name: Buffer | undefined
  readonly byName: boolean
  readonly from: Buffer | undefined
  readonly count: number
}

function parseList(a: Args): ListOptions {
  const key = a.key()
  const name = a.take('NAME') ? takeName(a) : undefined
  if (name !== undefined) a.end()
  const byName = name !== undefined || a.take('NAMES')
  const options = { key, name, byName, from: undefined as Buffer | undefined, count: COUNT_DEFAULT }
  while (a.remaining > 0) {
    if (a.take('AFTER')) options.from = keyAfter(byName ? takeName(a) : takeToken(a))
    else if (a.take('COUNT')) options.count = takeInRange(a, 'COUNT', 1, byName ? NAMES_MAX : COUNT_MAX)
    else a.end()
  }
  return options
}

export const xscheduled = defineQueueCommand({
  name: 'xscheduled',
  arity: -2,
  flags: Flag.ReadOnly,
  keys: READS_KEY,
  summary: 'Lists a page of the scheduled entries of a stream, earliest first, or the named ones by name.',
  complexity: 'O(log N + M) for M entries returned; O(M log N) with NAMES',
  syntax: 'key [NAME name | NAMES] [AFTER token-or-name] [COUNT count]',
  parse: parseList,
  run(ctx, options) {
    const policy = policyOf(streamAt(ctx, options.key))
    if (policy === undefined) return ctx.reply.array(0)
    const items = withinBytes(firstItems(itemsOf(ctx, policy, options), options.count, PAGE_BYTES), PAGE_BYTES)
    requestFields(policy, items)
    const fields = items.map(item => detached(scheduledFields(policy, item)))
    ctx.reply.array(items.length)
    for (const [i, item] of items.entries()) writeItem(ctx.reply, item, fields[i], options.byName)
  },
})

/** A view of short fields would keep their whole page in memory. */
function detached(fields: Buffer): Buffer {
  return fields.length < COPIED_BYTES_MAX ? Buffer.from(fields) : fields
}

function* itemsOf(ctx: CommandContext, policy: StreamPolicy, options: ListOptions): Generator<Item> {
  const { name, byName, count } = options
  if (!byName) return yield* policy.schedule.from(options.from)
  const size = Math.min(count, NAMES_READ_TOGETHER)
  const namesFrom = (from?: Buffer): Buffer[] =>
    firstItems(policy.scheduleNames.from(from), size, Infinity).map(({ key }) => key)
  for (let names = name === undefined ? namesFrom(options.from) : [name]; names.length > 0;) {
    ctx.keyspace.rows.misses.gather(names.length, i => void findNamed(policy, names[i]))
    yield* names.flatMap(one => findNamed(policy, one) ?? [])
    names = name === undefined ? namesFrom(keyAfter(names.at(-1)!)) : []
  }
}

function writeItem(reply: Reply, { key, value }: Item, fields: Buffer, withName: boolean): void {
  const { lastRun, name, rule } = decodeScheduled(value)
  const flags = lastRun === undefined ? [] : ['nooverlap']
  reply.array(withName ? 7 + flags.length : 3)
  reply.latin1(tokenOf(key))
  reply.integer(dueMsOf(key))
  reply.wire(fields, 0, fields.length)
  if (!withName) return
  for (const part of [name!.latin1Slice(), rule?.everyMs, rule?.cron, rule?.zone, ...flags]) writeValue(reply, part)
}

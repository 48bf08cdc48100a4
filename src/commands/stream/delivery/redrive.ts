// XREDRIVE: a group's dead letters become pending again under their original IDs. The group keeps its own copy of each
// entry, so the stream does not change, no other group sees them, and it does not matter what has been trimmed.

import { ReplyError } from '../../../base/errors.js'
import { formatId, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { requestOf } from '../../../resp/request.js'
import { HOLD_NEW } from '../../../types/stream/delivery/delivery-index.js'
import { sliceOfEntry } from '../../../types/stream/delivery/entry-fields.js'
import type { EntryRun } from '../../../types/stream/entries/entry-run.js'
import type { Stream } from '../../../types/stream/stream-api.js'
import { logDenial } from '../../acl/acl-log.js'
import { describeDenial } from '../../shared/denial-text.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { groupToWrite, streamToWrite } from '../stream-arguments.js'
import { originalOf, originsOf } from './dead-letters.js'
import { PolicyOutcome } from './policy-outcome.js'
import type { KeyedGroup } from './policy-outcome.js'

/** One call stops after so many bytes of letters. */
const BYTES_MAX = 16 << 20
const BAD_COUNT = 'ERR COUNT must be a positive integer'

interface RedriveOptions {
  readonly key: string
  readonly group: string
  readonly count: number
}

interface Letter {
  readonly letterId: StreamId
  readonly id: StreamId
  readonly entry: Buffer
}

function parseRedrive(a: Args): RedriveOptions {
  const options = { key: a.key(), group: a.text(), count: a.take('COUNT') ? a.integer(BAD_COUNT) : Infinity }
  if (options.count < 1) throw new ReplyError(BAD_COUNT)
  a.end()
  return options
}

/** The request does not name the dead-letter stream, so the usual check has not covered it. */
function requireAccess(ctx: CommandContext, key: string, group: string): void {
  const { server, session } = ctx
  if (session.account.unrestricted) return
  const request = requestOf(['XREDRIVE', key, group])
  const row = server.table.lookup(request)!
  const denial = session.account.check(row, request)
  if (denial === undefined) return
  const context = session.isScript === true ? 'lua' : 'toplevel'
  logDenial(server, session, context, { denial, row, request, username: session.account.name })
  throw new ReplyError(`NOPERM ${describeDenial(denial, row, session.account.name)}`)
}

function findLetters(ctx: CommandContext, { key, group }: KeyedGroup, source: Stream, count: number): Letter[] {
  // A former name that is in use belongs to another stream, as after COPY.
  const formerKeys = originsOf(group.delivery!).filter(name => ctx.db.peek(name) === undefined)
  const keys = [key, ...formerKeys].map(name => Buffer.from(name, 'latin1'))
  const groupName = Buffer.from(group.name, 'latin1')
  const letters = new Map<string, Letter>()
  let bytes = 0
  for (const run of source.range(ID_MIN, ID_MAX, source.length)) {
    for (const letter of (run as EntryRun).singly()) {
      const original = originalOf(letter, keys, groupName)
      if (original === undefined) continue
      const id = formatId(original.id)
      if (letters.has(id) || group.pending(original.id) !== undefined) continue
      letters.set(id, { ...original, letterId: letter.firstId })
      bytes += letter.bytesOf(1)
      if (letters.size === count || bytes >= BYTES_MAX) return Array.from(letters.values())
    }
  }
  return Array.from(letters.values())
}

function runRedrive(ctx: CommandContext, { key, group, count }: RedriveOptions): void {
  const target = { key, ...groupToWrite(ctx, key, group) }
  const sourceKey = target.group.delivery?.policy.deadLetter
  if (sourceKey === undefined) throw new ReplyError('ERR the group has no DEADLETTER stream')
  requireAccess(ctx, sourceKey, group)
  const source = streamToWrite(ctx, sourceKey)
  const letters = source === undefined ? [] : findLetters(ctx, target, source, count)
  if (source === undefined || letters.length === 0) return ctx.reply.integer(0)
  PolicyOutcome.record(ctx, target, outcome => {
    const overhead = 512 + Math.ceil((key.length + group.length) / 256)
    outcome.reserve(letters.reduce((sum, { entry }) => sum + 2 * (entry.length + overhead), sourceKey.length))
    for (const { id, entry } of letters) {
      outcome.hold(id, 0, HOLD_NEW, outcome.delivery.laneFor(sliceOfEntry(entry)))
      outcome.setPayload(id, entry)
      outcome.count('redriven')
    }
  })
  const ids = letters.map(({ letterId }) => letterId)
  source.deleteAll(ids)
  ctx.effectList(['XDEL', sourceKey, ...ids.map(formatId)])
  ctx.touched(sourceKey)
  ctx.notify('t', 'xdel', sourceKey)
  ctx.reply.integer(letters.length)
}

export const xredrive = defineCommand<RedriveOptions>({
  name: 'xredrive',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  categories: ['stream'],
  keys: keysAt(['RW', 'access', 'update'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'Returns the dead letters of a group to that group, and replies with their number.',
  complexity: 'O(N) in the letters read, including those of other groups',
  syntax: 'key group [COUNT count]',
  parse: parseRedrive,
  run: runRedrive,
})

// XNACK: pending entries are given back to the group, for anybody to claim at once.

import { addCounts, COUNT_MAX } from '../../../types/stream/count.js'
import type { Count } from '../../../types/stream/stream-api.js'
import { preloadExistence, preloadPending } from '../../../types/stream/preload.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { tryParse, unwrap } from '../arguments.js'
import { commandExtension, extensionOf } from '../extension.js'
import { withRoom } from '../forms.js'
import { groupOf, groupToWrite } from '../lookup.js'
import type { FoundGroup } from '../target.js'
import { parseNack } from './nack-request.js'
import type { Nack } from './nack-request.js'
import { openGroup } from './preload.js'

/** @param before undefined when the entry was not pending: it counts as never delivered */
export function deliveriesAfter({ mode, deliveries }: Nack, before: Count | undefined): Count {
  if (deliveries !== undefined) return deliveries
  if (mode === 'fatal') return COUNT_MAX
  if (before === undefined) return 0
  return mode === 'silent' && before > 0 ? addCounts(before, -1) : before
}

function preloadNack({ stream, group }: FoundGroup, { ids, force }: Nack): void {
  preloadPending(group, ids)
  if (force) preloadExistence(stream, ids)
}

/** Releases the entries as Redis does, and returns their number. The caller journals that. */
export function releaseEntries({ stream, group }: FoundGroup, nack: Nack): number {
  let released = 0
  for (const id of nack.ids) {
    const pending = group.pending(id)
    if (pending === undefined && !(nack.force && stream.has(id))) continue
    group.release(id, deliveriesAfter(nack, pending?.deliveries))
    released++
  }
  return released
}

export const xnack = defineStreamCommand({
  name: 'xnack',
  arity: -7,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  keys: keysAt(['RW', 'update'], 1),
  since: '8.8.0',
  summary: 'Gives pending entries back to their group, for the next consumer that claims some.',
  complexity: 'O(log N) per ID',
  syntax:
    'key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE] [DELAY ms] [OWNER consumer]' +
    ' [DELIVERY number:integer] [REASON text] [STACK stack] [UNSTARTED] [EACH] [TOKEN token]',
  parse: a => ({
    key: a.key(),
    group: a.text(),
    // Redis looks for the group before it complains about what follows.
    nack: tryParse(a, rest => parseNack(rest, () => commandExtension()?.nackOptions())),
  }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadNack(found, unwrap(options.nack))
  },
  run(ctx, options) {
    const { key } = options
    const { stream } = groupToWrite(ctx, key, options.group)
    const nack = unwrap(options.nack)
    const target = { key, ...groupOf(nack.force ? withRoom(ctx, key, stream, 0) : stream, key, options.group) }
    preloadNack(target, nack)
    const extension = nack.options === undefined ? extensionOf(target.stream) : commandExtension()
    if (extension !== undefined) return extension.nack(ctx, target, nack)
    const released = releaseEntries(target, nack)
    ctx.reply.integer(released)
    if (released === 0) return
    ctx.changed(released)
    ctx.wake(key)
  },
})

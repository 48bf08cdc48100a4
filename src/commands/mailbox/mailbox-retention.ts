// MBTRIM and MBINFO: removing a mailbox's old events, and asking what it has lost and holds.

import { writeValue } from '../shared/reply-fields.js'
import { takeBetween } from '../stream/arguments.js'
import type { Args } from '../table/args.js'
import { Flag, keysAt } from '../table/spec.js'
import { checkAhead, defineMailboxCommand, OFFSET_MAX, takeAhead, takePlace } from './mailbox-arguments.js'
import type { Place } from './mailbox-arguments.js'
import { Mailbox, preloadMailbox } from './mailbox.js'

interface Options {
  readonly place: Place
  readonly before: number
  readonly aheadS: number
}

function parse(a: Args, takesBefore: boolean): Options {
  const place = takePlace(a)
  const before = takesBefore && a.take('BEFORE') ? takeBetween(a, 'BEFORE', 0, OFFSET_MAX) : 0
  const aheadS = takeAhead(a)
  a.end()
  return { place, before, aheadS }
}

function writeRetention(mailbox: Mailbox): void {
  const { state, nowS } = mailbox
  const days = state.days.filter(day => mailbox.isActive(day)).map(day => day.number)
  writeValue(mailbox.ctx.reply, [state.gapAt(nowS), state.trim, state.highest, days.toSorted((a, b) => a - b)])
}

export const mbtrim = defineMailboxCommand({
  name: 'mbtrim',
  arity: -4,
  flags: Flag.Write | Flag.Frees,
  keys: keysAt(['RW', 'access', 'delete'], 1, 2),
  summary: 'Removes the expired events of a mailbox and those below an offset, and answers as MBINFO does.',
  complexity: 'O(N) in the events removed',
  syntax: 'state:0 stream:0 epoch:integer [BEFORE offset] [AHEAD seconds]',
  parse: a => parse(a, true),
  run(ctx, { place, before, aheadS }) {
    checkAhead(ctx, aheadS)
    preloadMailbox(ctx.db, place)
    const mailbox = Mailbox.toWrite(ctx, place, aheadS)
    const { state } = mailbox
    // What the mailbox has yet to get must not count as removed.
    const trim = Math.max(Math.min(before - 1, state.highest), state.trim)
    if (trim > state.trim || mailbox.hasExpiredDays) {
      mailbox.removeOld(trim + 1)
      state.trim = trim
      mailbox.save()
      ctx.changed()
    }
    writeRetention(mailbox)
  },
})

export const mbinfo = defineMailboxCommand({
  name: 'mbinfo',
  arity: -4,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO', 'access'], 1, 2),
  summary: 'The gap boundary, trim watermark, highest offset and active days of a mailbox.',
  complexity: 'O(1)',
  syntax: 'state:0 stream:0 epoch:integer [AHEAD seconds]',
  parse: a => parse(a, false),
  run(ctx, { place, aheadS }) {
    checkAhead(ctx, aheadS)
    preloadMailbox(ctx.db, place)
    writeRetention(Mailbox.toRead(ctx, place, aheadS))
  },
})

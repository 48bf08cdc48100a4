// MONITOR. What is shown, and how, is exec/monitors.

import { ReplyError } from '../../base/errors.js'
import { defineServerCommand, Flag } from '../table/spec.js'

export const monitorCommand = defineServerCommand({
  name: 'monitor',
  arity: 1,
  flags: Flag.Admin | Flag.NoScript | Flag.Loading | Flag.Stale,
  summary: 'Shows every command that the server runs, until the connection ends or is reset.',
  complexity: 'O(1); every command of others then costs more',
  run(ctx) {
    if (!ctx.isTopLevel) throw new ReplyError("ERR MONITOR isn't allowed for DENY BLOCKING client")
    // A second time there is no answer, in Redis neither.
    if (ctx.session.monitoring) return
    ctx.server.monitor(ctx.session)
    ctx.reply.ok()
  },
})

// The limits that a write works under. XNODELIMITS, a journal-only command, sets them for the effects that follow it.
// It changes the settings of the replay, never the server's configuration.

import type { NodeLimits } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { JOURNALED_SETTINGS, replaySettings } from '../../table/settings.js'
import type { WriteSettings } from '../../table/settings.js'
import { defineStreamCommand, Flag } from '../../table/spec.js'
import type { CommandSpec } from '../../table/spec.js'

export const NODE_LIMITS_COMMAND = 'XNODELIMITS'

export const JOURNALED_LIMITS = JOURNALED_SETTINGS.map(([directive]) => directive)

/** What is in force, as it is journaled. */
export function journaledLimits(settings: WriteSettings): number[] {
  return JOURNALED_SETTINGS.map(([, property]) => settings[property])
}

const limits: NodeLimits = { entriesMax: 0, bytesMax: 0 }

/** The bounds of macro nodes as configured now. The object is valid until the next call: none is made per XADD. */
export function nodeLimits(ctx: CommandContext): NodeLimits {
  const values = ctx.settings
  limits.entriesMax = values.streamNodeMaxEntries
  limits.bytesMax = values.streamNodeMaxBytes
  return limits
}

export const nodeLimitsCommands: readonly CommandSpec<never>[] = [
  defineStreamCommand({
    name: NODE_LIMITS_COMMAND.toLowerCase(),
    arity: -3,
    flags: Flag.Write | Flag.Internal,
    since: '7.0.0',
    summary: 'Sets the limits that the effects behind it were made under.',
    parse(args: Args) {
      const limits: number[] = []
      while (args.remaining > 0) limits.push(Number(args.text()))
      return limits
    },
    run(ctx, limits) {
      ctx.settings = replaySettings(ctx.settings, limits)
    },
  }),
]

// XNODELIMITS, a journal-only command: the limits in force for the effects that follow it. It changes the settings of
// the replay, never the server's configuration.

import type { Args } from '../../table/args.js'
import { JOURNALED_SETTINGS, replaySettings } from '../../table/settings.js'
import type { WriteSettings } from '../../table/settings.js'
import { defineCommand, Flag } from '../../table/spec.js'
import type { CommandSpec } from '../../table/spec.js'

export const NODE_LIMITS_COMMAND = 'XNODELIMITS'

export const JOURNALED_LIMITS = JOURNALED_SETTINGS.map(([directive]) => directive)

/** What is in force, as it is journaled. */
export function journaledLimits(settings: WriteSettings): number[] {
  return JOURNALED_SETTINGS.map(([, property]) => settings[property])
}

export const nodeLimitsCommands: readonly CommandSpec<never>[] = [
  defineCommand({
    name: NODE_LIMITS_COMMAND.toLowerCase(),
    arity: -3,
    flags: Flag.Write | Flag.Internal,
    categories: [],
    keys: [],
    group: 'stream',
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

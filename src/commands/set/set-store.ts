// What the set commands share: the set of a key.

import { SetValue } from '../../types/set/set-value.js'
import { lookupsOf } from '../shared/fields-store.js'
import type { CommandContext } from '../table/context.js'

export const { toRead: setAt, toWrite: setToWrite, create: createSet } = lookupsOf('set', SetValue.create)

export function integersMax(ctx: CommandContext): number {
  return ctx.settings.setMaxIntsetEntries
}

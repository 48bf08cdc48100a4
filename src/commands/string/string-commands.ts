// All rows of the string family, bitmaps and HyperLogLogs included.

import { bitmapCommands } from './bitmap.js'
import { bitfieldCommands } from './bitfield.js'
import { hyperloglogCommands } from './hyperloglog.js'
import { stringComparers } from './string-compare.js'
import { lcs } from './lcs.js'
import type { CommandSpec } from '../table/spec.js'
import { stringChangers } from './string-change.js'
import { stringGetters } from './string-get.js'
import { increx } from './string-increx.js'
import { stringSetters } from './string-set.js'

export const stringCommands: readonly CommandSpec<never>[] = [
  ...stringSetters,
  ...stringGetters,
  ...stringChangers,
  increx,
  ...bitmapCommands,
  ...bitfieldCommands,
  ...stringComparers,
  ...hyperloglogCommands,
  lcs,
]

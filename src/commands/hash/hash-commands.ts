// All rows of the hash family.

import { hashAccessors } from './hash-access.js'
import { hashChangers } from './hash-change.js'
import { hashExpiries } from './hash-expire.js'
import { hashReaders } from './hash-read.js'
import type { CommandSpec } from '../table/spec.js'

export const hashCommands: readonly CommandSpec<never>[] = [
  ...hashChangers,
  ...hashReaders,
  ...hashExpiries,
  ...hashAccessors,
]

// All rows of the key family.

import { databaseCommands } from './databases.js'
import { dump } from './dump.js'
import { restore } from './restore.js'
import { expireCommands } from './expire.js'
import { keyBasics } from './keys.js'
import { copy } from './copy.js'
import { moveCommands } from './keys-move.js'
import { migrateCommands } from './migrate.js'
import { objectCommand } from './object.js'
import { scanCommands } from './scan.js'
import type { CommandSpec } from '../table/spec.js'

export const keyCommands: readonly CommandSpec<never>[] = [
  ...keyBasics,
  ...scanCommands,
  ...expireCommands,
  ...moveCommands,
  copy,
  dump,
  restore,
  ...migrateCommands,
  ...databaseCommands,
  objectCommand,
]

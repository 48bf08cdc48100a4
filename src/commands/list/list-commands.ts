// All rows of the list family.

import { listChangers } from './list-change.js'
import { blockingMovers, listMovers } from './list-move.js'
import { listManyMovers } from './list-move-many.js'
import { blockingPoppers, listPoppers } from './list-pop.js'
import { listPushers } from './list-push.js'
import { listReaders } from './list-read.js'
import type { CommandSpec } from '../table/spec.js'

export const listCommands: readonly CommandSpec<never>[] = [
  ...listPushers,
  ...listPoppers,
  ...listReaders,
  ...listChangers,
  ...listMovers,
  ...blockingPoppers,
  ...blockingMovers,
  ...listManyMovers,
]

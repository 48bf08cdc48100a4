// The definitions of all mailbox commands. docs/reference/mailbox-commands.md describes them.

import type { CommandSpec } from '../table/spec.js'
import { mbappend, mbreplaced } from './mailbox-append.js'
import { mbdrain, mbwait } from './mailbox-drain.js'
import { mbfollow } from './mailbox-follow.js'
import { mbmaterialize } from './mailbox-materialize.js'
import { mbrange, mbread } from './mailbox-read.js'
import { mbinfo, mbtrim } from './mailbox-retention.js'

export const mailboxCommands: readonly CommandSpec<never>[] = [
  mbappend,
  mbdrain,
  mbfollow,
  mbinfo,
  mbmaterialize,
  mbrange,
  mbread,
  mbreplaced,
  mbtrim,
  mbwait,
]

// The stream commands that clients may call.

import type { CommandSpec } from '../table/spec.js'
import { xfollow, xunfollow } from './follow/follow.js'
import { xreadfollowed } from './follow/read-followed.js'
import { xack } from './groups/ack.js'
import { xautoclaim } from './groups/autoclaim.js'
import { xclaim } from './groups/claim.js'
import { xgroup } from './groups/group.js'
import { xnack } from './groups/nack.js'
import { xreadgroup } from './groups/read-group.js'
import { xinfo } from './info/info.js'
import { xpending } from './info/pending.js'
import { xlen, xrange, xrevrange } from './read/read.js'
import { xscan } from './read/scan.js'
import { xread } from './read/xread.js'
import { xadd } from './write/add.js'
import { xackdel, xdel, xdelex } from './write/delete.js'
import { xidmprecord } from './write/idempotence.js'
import { xsetid } from './write/set-id.js'
import { xtrim } from './write/trim.js'

export const streamCommands: readonly CommandSpec<never>[] = [
  xack,
  xackdel,
  xadd,
  xautoclaim,
  xclaim,
  xdel,
  xdelex,
  xfollow,
  xgroup,
  xidmprecord,
  xinfo,
  xlen,
  xnack,
  xpending,
  xrange,
  xread,
  xreadfollowed,
  xreadgroup,
  xrevrange,
  xscan,
  xsetid,
  xtrim,
  xunfollow,
]

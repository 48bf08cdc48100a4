// The rows of all stream commands.

import type { CommandSpec } from '../table/spec.js'
import { xdelletters } from '../queue/delivery/delete-letters.js'
import { xredrive } from '../queue/delivery/redrive.js'
import { xjobabandoned } from '../queue/jobs/job-abandoned.js'
import { xjobpromote, xjobremove, xjobretry, xjobrevoke } from '../queue/jobs/job-actions.js'
import { xjobadd } from '../queue/jobs/job-add.js'
import { xjobinfo, xjobset } from '../queue/jobs/job-config.js'
import { xjobcounts, xjobdetails, xjobhistory, xjobscan } from '../queue/jobs/job-lists.js'
import { xjobended, xjobfields, xjobget, xjobwait } from '../queue/jobs/job-read.js'
import { xjobcancel, xjobdone } from '../queue/jobs/job-write.js'
import { xprefixdel, xprefixget, xprefixlist, xprefixset } from '../queue/prefix/prefix-commands.js'
import { xreadprefix } from '../queue/prefix/prefix-read.js'
import { xredriveprefix } from '../queue/prefix/prefix-redrive.js'
import { xautoclaim } from './groups/autoclaim.js'
import { xcancel, xstatus } from '../queue/delivery/cancel.js'
import { xclaim } from './groups/claim.js'
import { xcfgget, xcfgset } from '../queue/policy/config.js'
import { xcfgrestore } from '../queue/policy/config-restore.js'
import { xackdel, xdelex } from './write/delete.js'
import { xextend } from '../queue/delivery/extend.js'
import { xgroup } from './groups/group.js'
import { xidmprecord } from './write/idempotence.js'
import { xinfo } from './info/info.js'
import { xmack, xmnack } from '../queue/delivery/multi-answers.js'
import { xnack } from './groups/nack.js'
import { xpending } from './info/pending.js'
import { xlen, xrange, xread, xrevrange } from './read/read.js'
import { xack, xreadgroup } from './groups/read-group.js'
import { xschedule, xunschedule } from '../queue/schedule/schedule.js'
import { xscheduled } from '../queue/schedule/list.js'
import { xtenant } from '../queue/delivery/tenant.js'
import { xtenants } from '../queue/delivery/tenants.js'
import { xadd, xdel, xsetid, xtrim } from './write/add.js'

export const streamCommands: readonly CommandSpec<never>[] = [
  xack,
  xackdel,
  xadd,
  xautoclaim,
  xcancel,
  xcfgget,
  xcfgrestore,
  xcfgset,
  xclaim,
  xdel,
  xdelex,
  xdelletters,
  xextend,
  xgroup,
  xidmprecord,
  xinfo,
  xjobadd,
  xjobcounts,
  xjobhistory,
  xjobdetails,
  xjobscan,
  xjobretry,
  xjobpromote,
  xjobremove,
  xjobrevoke,
  xjobabandoned,
  xjobcancel,
  xjobdone,
  xjobended,
  xjobfields,
  xjobget,
  xjobinfo,
  xjobset,
  xjobwait,
  xlen,
  xmack,
  xmnack,
  xnack,
  xpending,
  xprefixdel,
  xprefixget,
  xprefixlist,
  xprefixset,
  xrange,
  xread,
  xreadgroup,
  xreadprefix,
  xredrive,
  xredriveprefix,
  xrevrange,
  xschedule,
  xscheduled,
  xsetid,
  xstatus,
  xtenant,
  xtenants,
  xtrim,
  xunschedule,
]

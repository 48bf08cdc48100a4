// The rows of all stream commands.

import type { CommandSpec } from '../table/spec.js'
import { xdelletters } from './delivery/delete-letters.js'
import { xredrive } from './delivery/redrive.js'
import { xjobabandoned } from './jobs/job-abandoned.js'
import { xjobpromote, xjobremove, xjobretry, xjobrevoke } from './jobs/job-actions.js'
import { xjobadd } from './jobs/job-add.js'
import { xjobinfo, xjobset } from './jobs/job-config.js'
import { xjobcounts, xjobdetails, xjobhistory, xjobscan } from './jobs/job-lists.js'
import { xjobended, xjobfields, xjobget, xjobwait } from './jobs/job-read.js'
import { xjobcancel, xjobdone } from './jobs/job-write.js'
import { xprefixdel, xprefixget, xprefixlist, xprefixset } from './prefix/prefix-commands.js'
import { xreadprefix } from './prefix/prefix-read.js'
import { xredriveprefix } from './prefix/prefix-redrive.js'
import { xautoclaim } from './stream-autoclaim.js'
import { xcancel, xstatus } from './stream-cancel.js'
import { xclaim } from './stream-claim.js'
import { xcfgget, xcfgset } from './stream-config.js'
import { xcfgrestore } from './stream-config-restore.js'
import { xackdel, xdelex } from './stream-delete.js'
import { xextend } from './stream-extend.js'
import { xgroup } from './stream-group.js'
import { xidmprecord } from './stream-idempotence.js'
import { xinfo } from './stream-info.js'
import { xmack, xmnack } from './stream-multi-answers.js'
import { xnack } from './stream-nack.js'
import { xpending } from './stream-pending.js'
import { xlen, xrange, xread, xrevrange } from './stream-read.js'
import { xack, xreadgroup } from './stream-readgroup.js'
import { xschedule, xunschedule } from './stream-schedule.js'
import { xscheduled } from './stream-schedule-list.js'
import { xtenant } from './stream-tenant.js'
import { xtenants } from './stream-tenants.js'
import { xadd, xdel, xsetid, xtrim } from './stream-write.js'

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

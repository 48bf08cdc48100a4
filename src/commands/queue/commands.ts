// The commands of policies, schedules, prefixes and jobs that clients may call.

import { registerCommandExtension } from '../stream/extension.js'
import type { CommandSpec } from '../table/spec.js'
import { xcancel, xstatus } from './delivery/cancel.js'
import { xcopies } from './delivery/copies.js'
import { xdelletters } from './delivery/delete-letters.js'
import { xextend } from './delivery/extend.js'
import { xmack, xmnack } from './delivery/multi-answers.js'
import { xredrive } from './delivery/redrive.js'
import { xtenant } from './delivery/tenant.js'
import { xtenants } from './delivery/tenants.js'
import { queueExtension } from './extension.js'
import { xjobabandoned } from './jobs/job-abandoned.js'
import { xjobpromote, xjobremove, xjobretry, xjobrevoke } from './jobs/job-actions.js'
import { xjobadd } from './jobs/job-add.js'
import { xjobinfo, xjobset } from './jobs/job-config.js'
import { xjobcounts, xjobdetails, xjobhistory, xjobscan } from './jobs/job-lists.js'
import { xjobended, xjobfields, xjobget, xjobwait } from './jobs/job-read.js'
import { xjobcancel, xjobdone } from './jobs/job-write.js'
import { xcfgrestore } from './policy/config-restore.js'
import { xcfgget, xcfgset } from './policy/config.js'
import { xprefixdel, xprefixget, xprefixlist, xprefixset, xprefixsetid } from './prefix/prefix-commands.js'
import { xreadprefix } from './prefix/prefix-read.js'
import { xredriveprefix } from './prefix/prefix-redrive.js'
import { xscheduled } from './schedule/list.js'
import { xschedule, xunschedule } from './schedule/schedule.js'

registerCommandExtension(queueExtension)

export const queueCommands: readonly CommandSpec<never>[] = [
  xcancel,
  xcfgget,
  xcfgrestore,
  xcfgset,
  xcopies,
  xdelletters,
  xextend,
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
  xmack,
  xmnack,
  xprefixdel,
  xprefixget,
  xprefixlist,
  xprefixset,
  xprefixsetid,
  xreadprefix,
  xredrive,
  xredriveprefix,
  xschedule,
  xscheduled,
  xstatus,
  xtenant,
  xtenants,
  xunschedule,
]

// Parses the options of `XCFGSET key QUEUE`.

import { KEEP_MS_MAX, KEEP_MS_MIN } from 'millrace-shared/job-limits'
import { GROUP_OPTIONS, STREAM_OPTIONS } from 'millrace-shared/policy-options'
import { NOT_FOR_QUEUES } from 'millrace-shared/queue-defaults'
import { quoting, ReplyError } from '../../../base/errors.js'
import type { Args } from '../../table/args.js'
import { takeDuration } from '../policy/durations.js'
import { takeGroupOption } from '../policy/group-options.js'
import type { GroupConfig } from '../policy/group-options.js'
import { takeStreamOption } from '../policy/stream-options.js'
import type { StreamConfig } from '../policy/stream-options.js'

export interface QueueConfig {
  groupName?: string
  keepMs?: number
  /** 0 for NONE. */
  keepDeadMs?: number
  readonly ofStream: StreamConfig['changes']
  readonly ofGroup: Omit<GroupConfig, 'group'>
}

const OPTIONS = { ...GROUP_OPTIONS, ...STREAM_OPTIONS }
const KEYWORDS = ['GROUP', 'KEEP', 'KEEPDEAD', ...Object.values(OPTIONS).map(({ keyword }) => keyword)]

/** @throws ReplyError */
export function takeKeepMs(a: Args): number {
  return takeDuration(a, 'KEEP', KEEP_MS_MIN, KEEP_MS_MAX)
}

/** The arguments after QUEUE, in any order. @throws ReplyError */
export function parseQueueConfig(a: Args): QueueConfig {
  const config: QueueConfig = { ofStream: new Map(), ofGroup: { changes: {}, weights: [] } }
  while (a.remaining > 0) {
    if (NOT_FOR_QUEUES.some(name => a.peekIs(OPTIONS[name].keyword))) {
      throw new ReplyError(quoting`ERR QUEUE does not take the option '${a.text()}'`)
    }
    if (config.groupName === undefined && a.take('GROUP')) config.groupName = a.text()
    else if (config.keepMs === undefined && a.take('KEEP')) config.keepMs = takeKeepMs(a)
    else if (config.keepDeadMs === undefined && a.take('KEEPDEAD')) {
      config.keepDeadMs = a.take('NONE') ? 0 : takeDuration(a, 'KEEPDEAD', KEEP_MS_MIN, KEEP_MS_MAX)
    } else if (!takeStreamOption(a, config.ofStream) && !takeGroupOption(a, config.ofGroup, KEYWORDS)) {
      throw new ReplyError(quoting`ERR unknown or repeated queue option '${a.text()}'`)
    }
  }
  return config
}

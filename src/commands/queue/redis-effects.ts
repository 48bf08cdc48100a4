// The effects of streams and queues as a Redis replica gets them.

import type { BulkValue } from '../../base/bulk.js'
import type { Request } from '../../resp/request.js'
import { outcomeAsCommands } from '../stream/groups/outcomes.js'
import { groupStateAsCommands } from './delivery/policy-outcome.js'
import { APPLY_COMMAND } from './prefix/adoption.js'

/** An outcome as commands that Redis accepts; undefined when `request` is not an outcome. */
export function effectAsCommands(request: Request): BulkValue[][] | undefined {
  if (request.is(0, 'XGROUPSTATE')) return groupStateAsCommands(request)
  if (!request.is(0, APPLY_COMMAND)) return outcomeAsCommands(request)
  const create = (i: number): BulkValue[] => ['XGROUP', 'CREATE', request.text(1), request.text(i + 2), 0]
  return Array.from({ length: request.argc - 2 }, (_, i) => create(i))
}

/** Whether a journaled command changes only policy state, which Redis does not have. */
export function isPolicyEffect(request: Request): boolean {
  if (request.is(0, 'XCFGSET')) return !request.is(2, 'IDMP-DURATION') && !request.is(2, 'IDMP-MAXSIZE')
  return ['XSCHEDULE', 'XUNSCHEDULE', 'XCFGRESTORE', 'XJOBSET'].some(name => request.is(0, name))
}

// Holds back removals from streams under prefixes while another shard may have changed the definitions.
// See docs/internals/cluster.md#shared-prefixes.

import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'

/** How long a postponed removal waits before it is retried. */
export const CHECK_POLL_MS = 1000

/** Whether the stream's policies must postpone removals, because its prefix definitions may be outdated. */
export function awaitsCheck({ server, db, replaying }: CommandContext, key: string): boolean {
  return server.cluster?.prefixes.areChecked === false && !replaying && queuesOf(db).prefixes?.covers(key) === true
}

// Holds back removals from streams under prefixes while another shard may have changed the definitions.
// See docs/internals/shared-prefixes.md.

import type { CommandContext } from '../../table/context.js'

/** When a removal that had to wait is tried again. */
export const CHECK_POLL_MS = 1000

/** Whether the stream's settings must not remove anything now. */
export function awaitsCheck({ server, db, replaying }: CommandContext, key: string): boolean {
  return server.cluster?.prefixes.areChecked === false && !replaying && db.prefixes?.covers(key) === true
}

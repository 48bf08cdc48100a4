// Empties a mailbox on a server for a rebuild, in any of the layouts.

import { randomInt } from 'node:crypto'
import type { MailboxCall, MailboxScripts } from './mailbox-scripts.js'
import type { MailboxKeys } from './mailbox-keys.js'
import { logOffsetOf, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import type { MailboxPlace, Rebuild } from './mailbox-store.js'
import { placeName } from './mailbox-store.js'

export interface RebuildRequest {
  readonly place: MailboxPlace
  readonly ownerEpoch: number
  /** The layout in which the mailbox is rebuilt. */
  readonly layout: 'buckets' | 'stream' | 'commands'
  readonly aheadS: number
  /** The greatest sequence that cannot be replayed. */
  readonly lost: MailboxSeq | undefined
}

export async function startRebuild(
  scripts: MailboxScripts,
  keys: MailboxKeys,
  { place, ownerEpoch, layout, aheadS, lost }: RebuildRequest,
): Promise<Rebuild> {
  const { shard, epoch, user } = place
  const { names, bucketSuffix } = keys.mailbox(place, layout !== 'buckets')
  const id = randomInt(1, 2 ** 47)
  const digits = epoch.toString(16).padStart(4, '0')
  const format = layout === 'commands' ? 5 : 4
  const begin: MailboxCall = {
    script: 'begin_rebuild',
    keys: [keys.watermarks(shard), ...names],
    args: [ownerEpoch, digits, aheadS, bucketSuffix, id, lost === undefined ? -1 : logOffsetOf(lost), format],
  }
  const finish: MailboxCall = { script: 'finish_rebuild', keys: [keys.meta(shard, epoch, user)], args: [id] }
  return {
    highest: seqAt(epoch, Number(await scripts.run(begin, placeName(place)))),
    finish: async () => Number(await scripts.run(finish, placeName(place))) === 1,
  }
}

// Brings the stored pages of every stream to the codec of its COMPRESSION setting, for `millrace compact`. It works in
// checkpoints, so a crash loses nothing.

import { stopIfInvariantBroken } from '../../base/assert.js'
import type { Steps } from '../../base/steps.js'
import { ValuePurge } from '../../keyspace/value-purge.js'
import { refillPages } from '../../storage/btree/page-refill.js'
import type { KeyValue } from '../../types/key-value.js'
import { Stream } from '../../types/stream/stream-api.js'
import type { PurgedStore } from './copy-purge.js'

/** Returns the cause of a failure, after which some pages have their former codec. */
export async function recompressStreams({ purge, store, keyspace }: PurgedStore): Promise<string | undefined> {
  const refill = (value: KeyValue): Steps | undefined =>
    value instanceof Stream ? refillPages(value.entries.tree, value.compression, key => store.formOf(key)) : undefined
  try {
    await purge.drive(new ValuePurge(keyspace, refill).steps())
    await purge.checkpoint()
    return undefined
  } catch (error) {
    stopIfInvariantBroken(error)
    return (error as Error).message
  }
}

// What a node tells `millrace cluster` about its data, as the JSON reply of CLUSTER EVIDENCE.

import type { NodeHealth, NodeRecord } from '../records.js'
import type { Claim, JournalExtent } from './claim.js'
import type { ShardEvidence } from './shard-evidence.js'

export interface NodeAccount {
  readonly clusterName: string
  readonly node: NodeRecord
  readonly isPrimary: boolean
  readonly health: NodeHealth
  /** `cluster-min-in-sync`; 0 for the default. */
  readonly minInSync: number
  readonly evidence?: ShardEvidence
  /** Why it does not follow etcd. */
  readonly conflict?: string
  readonly journal: JournalExtent
  readonly claim?: Claim
  /** Set if its journal has lost its tail: the last record that it once had. */
  readonly lostUpTo?: number
  /** The number of prefixes that it has definitions for. */
  readonly prefixes: number
  /** The stamp of those definitions. */
  readonly prefixStamp: number
  /** For the slots in which it has any. */
  readonly keys: readonly (readonly [slot: number, count: number])[]
}

// What archiving needs of the server.

import type { Clock } from 'millrace-shared/clock'
import type { Log } from '../base/log.js'
import type { ShardEvidence } from '../cluster/evidence/shard-evidence.js'
import type { LocalNode } from '../cluster/local-node.js'
import type { Replication } from '../commands/table/replication.js'
import type { Config } from '../config/config.js'
import type { Integrity } from '../integrity/integrity.js'
import type { Store } from '../storage/store.js'

export interface ArchiveParts {
  readonly config: Config
  readonly log: Log
  readonly clock: Clock
  readonly dataset: {
    readonly store: Store
    readonly integrity: Pick<Integrity, 'corruption'>
    readonly loading: object | undefined
    purgeForCopy(signal: AbortSignal): Promise<void>
  }
  readonly replication: Pick<Replication, 'isReplica' | 'promotedAtMs' | 'info'>
  readonly clusterNode:
    | (Pick<LocalNode, 'role' | 'onChange'> & { readonly evidence: ShardEvidence | undefined })
    | undefined
  address(): string
}

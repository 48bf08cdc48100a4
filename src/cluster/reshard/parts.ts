// What slot moves need of the server, and what they report.

import type { ReplicationParts } from '../../replication/parts.js'
import type { LocalNode } from '../local-node.js'

export interface PeerParts extends ReplicationParts {
  readonly node: LocalNode
}

export interface ReshardParts extends PeerParts {
  readonly router: {
    /** Postpones all client commands on the slots until the result is called. */
    hold(slots: Iterable<number>): () => void
    owns(slot: number): boolean
    isHeld(slot: number): boolean
    rescope(): void
  }
  /** See SharedCatalog. */
  readonly prefixes: { settled(): Promise<void>; adopted(signal: AbortSignal): Promise<void> }
}

export interface MoveProgress {
  state: 'idle' | 'copying' | 'catching-up' | 'switching' | 'cleaning' | 'retrying'
  /** In the slots when the copy began. */
  keys: number
  copiedKeys: number
  sentBytes: number
  backlogBytes: number
}

export function newProgress(state: MoveProgress['state']): MoveProgress {
  return { state, keys: 0, copiedKeys: 0, sentBytes: 0, backlogBytes: 0 }
}

// What slot moves need of the server, and what they report.

import type { Router } from '../clients/router.js'
import type { PeerParts } from '../local-node.js'
import type { SharedCatalog } from '../prefixes/shared-catalog.js'

export interface ReshardParts extends PeerParts {
  readonly router: Router
  readonly prefixes: SharedCatalog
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

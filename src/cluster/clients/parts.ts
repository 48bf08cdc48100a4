// What the client-facing side of a cluster node is built from.

import type { Log } from '../../base/log.js'
import type { Config } from '../../config/config.js'
import type { ClientSession } from '../../exec/clients/session.js'
import type { Executor } from '../../exec/executor.js'
import type { LocalNode } from '../local-node.js'

export interface FrontendParts {
  readonly config: Config
  readonly log: Log
  readonly executor: Executor
  readonly sessions: Iterable<ClientSession>
  readonly node: LocalNode
}

// What the parts in this directory see of the server, which server.ts hands to each of them. A part may use the later
// ones only once the server is built.

import type { Log } from '../base/log.js'
import type { Server } from '../commands/table/server.js'
import type { SessionRegistry } from '../exec/clients/session-registry.js'
import type { Executor } from '../exec/executor.js'
import type { ServerStats } from '../metrics/stats.js'
import type { ReplicationManager } from '../replication/manager.js'
import type { ScriptHost } from '../scripting/script-host.js'

export interface ServerParts extends Server {
  readonly log: Log
  readonly stats: ServerStats
  readonly registry: SessionRegistry
  readonly executor: Executor
  readonly scripts: ScriptHost
  readonly replication: ReplicationManager
  /** Records a LATENCY sample. */
  readonly took: (event: string, ms: number) => void
}

// Millrace as a library: a server inside this process. Clients reach it over TCP or a Unix socket like any other.
//
//   const server = await startServer({ port: 0, dir: '/var/lib/jobs' })
//   const redis = new Redis(server.port)
//   …
//   await server.close()

import { Config } from './config/config.js'
import type { ConfigValues } from './config/config.js'
import { MEMORY_BUDGET_MIN } from './config/config-options.js'
import { UsageError } from './base/errors.js'
import { silentLog } from './base/log.js'
import type { Log } from './base/log.js'
import { disableTuning } from './runtime/tuning-switch.js'
import { MillraceServer } from './server/server.js'

export type { ConfigValues } from './config/config.js'
export { CorruptionError, UsageError } from './base/errors.js'
export { createLog } from './base/log.js'
export type { Log, LogDestination, LogLevel } from './base/log.js'
export { MILLRACE_VERSION } from './base/version.js'

export interface EmbeddedOptions extends Partial<ConfigValues> {
  /** Where the server's log goes; nowhere when left out. */
  readonly log?: Log
  /** The server ended without close(): by SHUTDOWN (0) or by a defect (1). */
  readonly onStopped?: (code: number) => void
}

export interface EmbeddedServer {
  /** TCP port; 0 when it listens on a Unix socket only. */
  readonly port: number
  /** Ends it: last replies, a checkpoint unless `save` is false, and the data folder is free again. */
  close(options?: { save?: boolean }): Promise<void>
}

/**
 * Starts a server. Options are the directives of docs/configuration.md in camel case ('appendfsync', 'pageCacheBytes').
 * A `memoryBudget` given here covers the whole process, the caller's memory included.
 * @throws UsageError when the data folder or the address cannot be had; CorruptionError when the data are damaged
 */
export async function startServer(options: EmbeddedOptions = {}): Promise<EmbeddedServer> {
  const { log = silentLog(), onStopped, ...values } = options
  if (values.runtimeTuning === false) disableTuning()
  const { memoryBudget } = values
  const measuresProcess = memoryBudget !== undefined
  if (measuresProcess && !(Number.isSafeInteger(memoryBudget) && memoryBudget >= MEMORY_BUDGET_MIN)) {
    throw new UsageError(`memoryBudget must be a whole number of bytes, at least ${MEMORY_BUDGET_MIN}.`)
  }
  return embedded(await MillraceServer.start({ config: new Config(values), log, onStopped, measuresProcess }))
}

function embedded(server: MillraceServer): EmbeddedServer {
  const port = server.tcpPort
  return { port, close: closing => server.close(closing) }
}

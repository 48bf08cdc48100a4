// Millrace as a library: a server inside this process. Clients reach it over TCP or a Unix socket like any other.
//
//   const server = await startServer({ port: 0, dir: '/var/lib/jobs' })
//   const redis = new Redis(server.port)
//   …
//   await server.close()

import { makeOutputDirectories } from './config/companion-files.js'
import { Config } from './config/config.js'
import type { ConfigValues } from './config/config.js'
import { directivesOf } from './config/embedded-options.js'
import { UsageError } from './base/errors.js'
import { silentLog } from './base/log.js'
import type { Log } from './base/log.js'
import { disableTuning } from './runtime/tuning-switch.js'
import { MillraceServer } from './server/server.js'

export { CorruptionError, UsageError } from './base/errors.js'
export { createLog } from './base/log.js'
export type { Log, LogDestination, LogLevel } from './base/log.js'
export { MILLRACE_VERSION } from './base/version.js'
export type { ConfigValues }

/** Each directive takes its typed value, or its text as on the command line. */
type DirectiveOptions = { [Name in keyof ConfigValues]?: ConfigValues[Name] | (string & {}) }

export interface EmbeddedOptions extends DirectiveOptions {
  /** Paths of configuration files. Options that follow override them. */
  readonly include?: string | readonly string[]
  /** ACL users, as in 'ann on >secret ~* +@all'. */
  readonly user?: string | readonly string[]
  /** As in 'FLUSHALL ""'. */
  readonly renameCommand?: string | readonly string[]
  /** Where the server's log goes; nowhere when left out. */
  readonly log?: Log
  /** The server has ended: by close() or SHUTDOWN (0), or by a disk failure or a defect (1). */
  readonly onStopped?: (code: number) => void
}

export interface EmbeddedServer {
  /** TCP port; 0 when it listens on a Unix socket only. */
  readonly port: number
  /** Ends it: last replies, a checkpoint unless `save` is false, and the data directory is free again. */
  close(options?: { save?: boolean }): Promise<void>
}

/**
 * Starts a server. Options are the directives of docs/reference/configuration.md in camel case ('appendfsync',
 * 'pageCacheBytes'). A `memoryBudget` given here covers the whole process, the caller's memory included.
 * @throws UsageError for an unknown or invalid option, or when the data directory or the address cannot be had;
 * CorruptionError when the data are corrupt
 */
export async function startServer(options: EmbeddedOptions = {}): Promise<EmbeddedServer> {
  if (typeof options !== 'object' || options === null) throw new UsageError('startServer takes an object of options')
  const { log = silentLog(), onStopped, ...values } = options
  if (typeof log?.warning !== 'function') throw new UsageError('option log: expected a Log, as createLog() returns')
  if (onStopped && typeof onStopped !== 'function') throw new UsageError('option onStopped: expected a function')
  const directives = directivesOf(values)
  const config = Config.fromParsed({ file: undefined, directives })
  makeOutputDirectories(config.values)
  if (!config.values.runtimeTuning) disableTuning()
  const measuresProcess = directives.some(({ name }) => name === 'memory-budget')
  return embedded(await MillraceServer.start({ config, log, onStopped, measuresProcess }))
}

function embedded(server: MillraceServer): EmbeddedServer {
  const port = server.tcpPort
  return { port, close: closing => server.close(closing) }
}

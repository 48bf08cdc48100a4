// A node's end of the channel to `millrace cluster host` or `dev`. The configuration arrives here, so that no password
// is on a command line. The node ends when the channel closes, so it never outlives its supervisor.

import type { CommandLine } from '../config/command-line.js'
import type { ShardPlace } from '../http/host/shard-link.js'
import type { HttpLink } from '../http/http-service.js'
import type { FromWorker, ToWorker } from '../http/messages.js'
import type { MillraceServer } from '../server/server.js'

/** Distinguishes the supervisor's channel from an IPC channel that a process manager has opened. */
export const SUPERVISED_VARIABLE = 'MILLRACE_SUPERVISED'

export type Settings = readonly (readonly [name: string, text: string])[]

export interface StartMessage {
  readonly kind: 'start'
  readonly commandLine: CommandLine
  /** The supervisor listens on http-port, and passes the requests on. */
  readonly relaysHttp: boolean
}

export type ToNode = StartMessage | { readonly kind: 'configure'; readonly settings: Settings } | FromWorker
export type FromNode = ToWorker | ShardPlace

export interface SupervisorChannel {
  readonly commandLine: CommandLine
  readonly httpLink: HttpLink | undefined
  /** Call once the server exists. */
  attach(server: MillraceServer): void
}

/** Resolves with undefined if this process has no such supervisor. Call `attach` once the server exists. */
export async function connectToSupervisor(): Promise<SupervisorChannel | undefined> {
  if (process.env[SUPERVISED_VARIABLE] === undefined || process.send === undefined) return undefined
  delete process.env[SUPERVISED_VARIABLE]
  // SIGKILL, because process.exit() would wait for a running checkpoint. The journal has every acknowledged write.
  const end = (): void => void process.kill(process.pid, 'SIGKILL')
  if (!process.on('disconnect', end).connected) end()
  const send = (message: FromNode): void => void process.send!(message, () => undefined)
  const { promise: attached, resolve: attach } = Promise.withResolvers<MillraceServer>()
  const { commandLine, relaysHttp } = await new Promise<StartMessage>(resolve => {
    process.on('message', (message: ToNode) => {
      if (message.kind === 'start') resolve(message)
      else if (message.kind === 'configure') void attached.then(server => configure(server, message.settings))
    })
  })
  if (!relaysHttp) return { commandLine, httpLink: undefined, attach }
  void attached.then(server => reportPlace(server, send))
  const httpLink: HttpLink = { postMessage: send, on: (event, listener) => process.on(event, listener) }
  return { commandLine, httpLink, attach }
}

function configure({ config, log }: MillraceServer, settings: Settings): void {
  try {
    config.set(settings)
  } catch (error) {
    log.warning(`The supervisor's new settings apply at the next start: ${(error as Error).message}`)
  }
}

function reportPlace({ clusterNode: node }: MillraceServer, send: (place: ShardPlace) => void): void {
  node?.onChange(() => {
    const { shard, topology, id } = node
    if (topology.revision === 0) return
    send({ kind: 'place', nodeId: id, isPrimary: shard?.primary === id, ranges: topology.rangesOf(shard?.id ?? '') })
  })
}

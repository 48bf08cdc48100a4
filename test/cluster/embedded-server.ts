// A node's server inside the test's process. Starting and warming a process costs many times more.

import { createLog } from '../../src/base/log.js'
import { readCommandLine } from '../../src/config/command-line.js'
import { Config } from '../../src/config/config.js'
import { MillraceServer } from '../../src/server/server.js'

export interface EmbeddedServer {
  /** As after SIGTERM. */
  stop(): Promise<void>
  /**
   * As after SIGKILL: it answers nothing more, tells etcd nothing, and leaves neither a checkpoint nor the record of an
   * orderly stop. But it ends between two commands, and its journal is whole.
   */
  crash(): Promise<void>
}

export async function startEmbedded(args: readonly string[], write: (line: string) => void): Promise<EmbeddedServer> {
  const config = Config.fromParsed(readCommandLine(args))
  const log = createLog(config.values.loglevel, { write })
  const onStopped = (code: number): void => {
    if (code !== 0) throw new Error(`the node on port ${config.values.port} has stopped with status ${code}`)
  }
  const server = await MillraceServer.start({ config, log, onStopped })
  return {
    stop: () => server.close(),
    async crash() {
      const agent = server.clusterNode!
      agent.closed = () => undefined
      agent.store.close()
      const closed = server.close({ save: false, now: true })
      for (const session of Array.from(server.sessions())) session.close('now')
      await Promise.all([server.replication.stop(), closed])
    },
  }
}

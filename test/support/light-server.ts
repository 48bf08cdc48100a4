// As startServer(), but inside the test's process, for cases that only need a server to talk to.

import type { ConfigValues } from '../../src/config/config.js'
import { startInProcess } from './in-process.js'
import { tempDir } from './temp-dir.js'
import type { Teardown } from './temp-dir.js'

export interface LightServer {
  readonly port: number
  /** Checkpoints if `dir` was given, and otherwise removes the data. */
  stop(): Promise<void>
}

export async function startLightServer({ dir, ...values }: Partial<ConfigValues> = {}): Promise<LightServer> {
  const steps: (() => unknown)[] = []
  const scope: Teardown = { teardown: step => void steps.unshift(step) }
  const { server, port } = await startInProcess(scope, dir ?? tempDir(scope), values)
  return {
    port,
    async stop() {
      await server.close({ save: dir !== undefined })
      for (const step of steps.splice(0)) await step()
    },
  }
}

// A server on a small disk. A short run keeps it in the test's process, where its code is compiled once for all cases.

import { join } from 'node:path'
import type { ConfigValues } from '../../src/config/config.js'
import { startInProcess } from '../support/in-process.js'
import { sized } from '../support/seeded.js'
import { FILE_SYSTEM } from '../support/small-disk.js'
import type { SmallDisk } from '../support/small-disk.js'
import { startServer } from '../support/start-server.js'
import type { RunningServer } from '../support/start-server.js'
import type { Teardown } from '../support/temp-dir.js'

/** Only a process gets the default reserve of a disk image. */
const IS_IN_PROCESS = sized(FILE_SYSTEM === 'tmpfs', false)

export interface DiskServer extends Pick<RunningServer, 'port' | 'output'> {
  /** Ends the server without a checkpoint, and a process with SIGKILL. */
  crash(): Promise<void>
}

export async function startOnDisk(
  t: Teardown,
  disk: SmallDisk,
  values: Partial<Pick<ConfigValues, 'scrubInterval' | 'diskReserveBytes'>> = {},
): Promise<DiskServer> {
  if (IS_IN_PROCESS) {
    const { server, port, lines } = await startInProcess(t, join(disk.outside, 'data'), values)
    return { port, output: () => lines.join(''), crash: () => server.close({ save: false, now: true }) }
  }
  const flagOf = (name: string): string => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`
  const args = Object.entries(values).flatMap(([name, value]) => [flagOf(name), String(value)])
  const { port, output, kill9 } = await startServer({ dir: join(disk.inside, 'data'), through: disk.through, args })
  t.teardown(kill9)
  return { port, output, crash: kill9 }
}

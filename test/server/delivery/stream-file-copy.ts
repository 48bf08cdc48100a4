// Copies a stream of a fixture through `millrace dump-stream` and `millrace load-stream`.

import { join } from 'node:path'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { tempDir } from '../../support/temp-dir.js'
import { QUIET } from './timer-fixture.js'
import type { TimerFixture } from './timer-fixture.js'

/** Restarts the server from a checkpoint. */
export async function copyByFile(f: TimerFixture, key: string, target: string): Promise<void> {
  const file = join(tempDir(f.t), 'stream')
  await f.close(true)
  f.t.equal(await dumpStreamTool([f.dir, key, file], QUIET), 0)
  await f.open()
  f.t.equal(await loadStreamTool([file, '--port', String(f.server.tcpPort), '--key', target], QUIET), 0)
}

// The worker example, unchanged, while the server is killed during checkpoints. WORKER_JOBS jobs (4,000).

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import t from 'tap'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { RespClient } from '../../support/resp-client.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const JOBS = Number(process.env.WORKER_JOBS ?? sized(4000, 10_000))
const KILLS = 3
t.setTimeout(600_000)

t.test('the worker example does every job although the server is killed during checkpoints', SLOW, async t => {
  const dir = tempDir(t)
  let server = await startServer({ dir })
  t.teardown(() => server.kill9())
  const { port } = server
  const example = promisify(execFile)(process.execPath, [join(ROOT, 'examples/worker/run.mjs'), `${port}`, `${JOBS}`])
  let running = true
  example.catch(() => undefined).finally(() => (running = false))

  let kills = 0
  while (running && kills < KILLS) {
    const client = await RespClient.connect(port)
    const size = async (): Promise<number> => Number((await client.text('DBSIZE')).slice(1))
    // Each job leaves a key. Checkpoints follow one another, so that first deliveries fall into one as well.
    const target = Math.min((await size()) + JOBS / 10, JOBS)
    for (let due = false; running && !due;) {
      await sleep(2)
      await client.lines(['INCR checkpoints', 'BGSAVE'])
      due = (await size()) >= target && (await client.text('INFO', 'persistence')).includes('rdb_bgsave_in_progress:1')
    }
    if (running) kills++
    await server.kill9()
    server = await startServer({ dir, port })
  }

  t.match((await example).stdout, new RegExp(`^${JOBS} of ${JOBS} jobs done, each once; 0 missing$`, 'm'))
  t.ok(kills > 0, `${kills} kills while the example ran`)
  await server.stop()
  const { store, journal } = await checkDirectory(dir, { out: () => undefined, err: () => undefined })
  t.same([store.findings, journal.findings], [[], []])
})

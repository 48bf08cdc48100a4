// The webhooks example on a single node. test/cluster/prefixes/library.test.ts runs it on a cluster.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'

t.test('an endpoint that is down holds up no other, and gets its events when it is back', async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  const script = join(ROOT, 'examples/webhooks/run.mjs')
  const { stdout } = await promisify(execFile)(process.execPath, [script, String(server.port), '30', '3'])
  t.match(stdout, /^29 endpoints got their 3 events in order while shop-0 was down$/m)
  t.match(stdout, /^shop-0: 9 failed attempts, 3 dead letters in /m)
  t.match(stdout, /^shop-0 is back and got its 3 events in order$/m)
})

// The Sentinel example, with the sentinels of redis-server.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { findRedisServer } from '../../support/redis-server.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'

t.setTimeout(600_000)
const skip = findRedisServer() === undefined && 'needs redis-server'

t.test(
  'every job is added once and done across a failover, and the old primary rejoins',
  { ...SLOW, skip, timeout: 600_000 },
  async t => {
    const { stdout } = await promisify(execFile)(process.execPath, [join(ROOT, 'examples/sentinel/run.mjs'), '1500'])
    t.match(
      stdout,
      /killed primary[^]*Sentinel promoted[^]*1500 of 1500 jobs done, from 1500 entries[^]*back as a replica/,
    )
  },
)

// A tenant's limits and purge, and a prefix's changes in place, through a backup and a failover.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { writeTenants } from '../../compatibility/formats/tenant-workload.js'
import { SLOW } from '../../support/slow.js'
import { halfOf } from '../matrix.js'
import { assertPrefixesRight } from '../prefix/invariants.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { QUIET } from './timer-fixture.js'

/** Leaves h:1 with a redriven letter and an unread entry under a raised MAXPENDING, and h:idle empty. */
async function write(f: PrefixFixture): Promise<void> {
  await writeTenants(f.client, 's')
  await f.run(`XPREFIXSET h: IDLETTL 9000; XPREFIXSET h: GROUP g MAXPENDING 1 DEADLETTER dead;
    XADD h:1 1 k letter; XADD h:1 2 k unread; XREADPREFIX h: g c; XNACK h:1 g FATAL IDS 1 1; XREDRIVEPREFIX h: g;
    XADD h:idle 1 k a; XDEL h:idle 1; XPREFIXSET h: IDLETTL 1000; XPREFIXSET h: GROUP g MAXPENDING 5 PAUSE 500`)
}

async function promoted(t: Test, f: PrefixFixture, when: 'before' | 'after'): Promise<PrefixFixture> {
  const replica = await PrefixFixture.start(t, { shutdownTimeout: 0 })
  const isEqual = async () => (await f.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST'))
  await (when === 'before' ? write(f) : f.run('SET marker 1'))
  await replica.run(`REPLICAOF 127.0.0.1 ${f.server.tcpPort}`)
  await until('the replica has the copy', isEqual)
  if (when === 'after') await write(f)
  await f.run('SET marker 2')
  await until('the replica has the journal', isEqual)
  await replica.run('REPLICAOF NO ONE')
  return replica
}

const JOURNEYS: Record<string, (t: Test, f: PrefixFixture) => Promise<PrefixFixture>> = {
  async 'a backup'(t, f) {
    await write(f)
    const backup = join(tempDir(t), 'backup')
    await backupTool([f.dir, backup], QUIET)
    await f.close(false)
    await restoreTool([backup, (f.dir = join(tempDir(t), 'restored'))], QUIET)
    await f.open()
    await f.run('RETENTION RESUME')
    return f
  },
  'a failover after a full sync': (t, f) => promoted(t, f, 'before'),
  'a failover after the journal': (t, f) => promoted(t, f, 'after'),
}

for (const [form, packedMaxBytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  for (const [name, journey] of halfOf(Object.entries(JOURNEYS), packedMaxBytes === 0)) {
    t.test(`${form}: they survive ${name}`, SLOW, async t => {
      const f = await journey(t, await PrefixFixture.start(t, { packedMaxBytes, shutdownTimeout: 0 }))
      t.has(await f.fields('XTENANT GET s g a'), { backlog: 2, 'in-flight': 1, 'limited-by': 'pause', maxbacklog: 9 })
      t.match(await f.error('XADD s * k c'), /^BACKLOG/)
      t.same(String(await f.run('XREADGROUP GROUP g c STREAMS s >')).match(/k,\w/g), ['k,c', 'k,c'])
      t.equal(await f.read(), '', 'the prefix is paused')
      f.pass(500)
      t.equal(await f.read(), 'h:1=letter,unread')
      f.pass(1000)
      t.same(await f.run('KEYS h:*'), ['h:1'])
      assertPrefixesRight(f.server.keyspace)
    })
  }
}

// Lists of jobs whose records are only on disk.

import t from 'tap'
import { emptyKernelCache } from '../../support/cold-device.js'
import '../../support/own-process.js'
import { noise } from '../../support/seeded.js'
import { unloadEverything } from '../../support/unload.js'
import { jobRig } from './job-rig.js'

t.test('a list of dead jobs fetches their scattered pages together', async t => {
  const device = emptyKernelCache(t)
  const { f, read, ids } = await jobRig(t)
  await f.repeat(1200, 'XADD s # job # tenant t#')
  await read(1200)
  const ends = Array.from({ length: 1200 }, (_, i) =>
    i % 4 === 0 ? f.run(`XNACK s g FATAL IDS 1 ${i + 1}`) : f.client.call('XJOBDONE', 's', 'g', i + 1, noise(1000), ''),
  )
  await Promise.all(ends)
  await unloadEverything(f.server)
  device.clear()
  const newestFirst = Array.from({ length: 300 }, (_, i) => 1197 - 4 * i).join(' ')
  t.equal(await ids('dead TENANT t5'), '5')
  t.ok(device.inFlightMax >= 16, `${device.inFlightMax} pages were fetched at once`)
  await unloadEverything(f.server)
  device.clear()
  t.equal(await ids('dead COUNT 1000'), newestFirst)
})

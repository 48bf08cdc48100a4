// Idempotent producers with the default window, and what is left of them once their IDs have expired.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { TimerFixture } from './timer-fixture.js'

const NAME = 'user-Hd5Ty8Rn3Gc6'
const DURATION_MS = 100_000

function producersOf({ server }: TimerFixture): number {
  return (server.keyspace.database(0).peek('s')!.value as StreamValue).idempotence.producerCount
}

function isStored({ dir }: TimerFixture): boolean {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter(file => file.isFile())
  return files.some(file => readFileSync(join(file.parentPath, file.name)).includes(NAME))
}

t.test('by default a resent pipeline adds nothing, also after a restart and in a copy', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const send = (key: string): Promise<unknown> => f.repeat(1500, `XADD ${key} IDMP shop # * n #`)
  const lastId = await send('s')
  t.equal(await send('s'), lastId)
  await f.replay()
  await unloadEverything(f.server)
  await f.run('COPY s copied')
  await f.client.restore('restored', 0, await f.client.dumpBuffer('s'))
  for (const key of ['s', 'copied', 'restored']) t.same([await send(key), await f.run(`XLEN ${key}`)], [lastId, 1500])
  await f.replay()
})

t.test('a stream keeps the size that it has set', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XADD s * n 0; XADD other * n 0; XCFGSET s IDMP-MAXSIZE 100')
  await f.replay()
  t.same([(await f.config('s'))['idmp-maxsize'], (await f.config('other'))['idmp-maxsize']], [100, 10_000])
})

for (const [form, packedMaxBytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  t.test(`${form}: expired producers go without a further add`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.repeat(100, 'XADD s IDMP p# a * n #')
    f.pass(DURATION_MS - 1)
    const id = await f.run('XADD s IDMP p1 b * n 0')
    t.equal(producersOf(f), 100)
    f.pass(1)
    t.same([producersOf(f), await f.run('XADD s IDMP p1 b * n 0')], [1, id])
    await f.replay()
    f.pass(DURATION_MS)
    t.equal(producersOf(f), 0)
  })

  t.test(`${form}: VACUUM erases the names of producers that expired unwatched`, SLOW, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.repeat(100, `XADD s IDMP ${NAME}# a * n #`)
    await f.close(true)
    await f.open()
    t.equal(await f.run('VACUUM'), 'OK')
    t.ok(isStored(f), 'they have not expired yet')
    f.pass(DURATION_MS)
    t.equal(await f.run('VACUUM'), 'OK')
    t.same([isStored(f), producersOf(f), await f.run('XLEN s')], [false, 0, 100])
    await f.replay()
  })
}

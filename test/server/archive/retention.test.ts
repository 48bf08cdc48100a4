// Pruning keeps every time since the cutoff, and little else.

import { cpSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { readTimeline } from '../../../src/archive/catalog.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../replication/harness.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { askAt, info, restore, shows } from './support.js'

const HOUR_MS = 3_600_000

t.test('retention', SLOW, async t => {
  const [archive, clock] = [tempDir(t), new FakeClock(Date.UTC(2020, 0))]
  const values = { archiveDir: archive, archiveRetention: 2.5 * 3600, archiveBaseInterval: 3600 }
  const { connect } = await startInProcess(t, tempDir(t), values, undefined, { clock })
  const client = await connect()
  await shows(client, 'archive_status', 'ok')
  const name = (await info(client)).archive_timeline
  const [ofLostNode, unrelated] = [`${name.slice(0, 8)}-00000000-1`, '00000000-00000001-1'].map(one =>
    join(archive, one),
  )
  for (const folder of [ofLostNode, unrelated]) cpSync(join(archive, name), folder, { recursive: true })
  writeFileSync(join(archive, 'notes.txt'), '')
  const times: number[] = []
  for (let hour = 0; hour < 5; hour++) {
    clock.advance(1000)
    await client.command('SET', 'k', hour)
    times.push(clock.nowMs())
    clock.advance(HOUR_MS)
    await shows(client, 'archive_last_base_ms', String(clock.nowMs()))
    await shows(client, 'archive_through_ms', String(clock.nowMs() - 1))
  }
  await until('old bases are deleted', () => readTimeline(archive, name).bases.length === 4)
  const withData = () => readTimeline(archive, name).segments.filter(({ kind }) => kind === 'data')
  await until('old segments are deleted', () => withData().length === 3)
  t.same([ofLostNode, unrelated, join(archive, 'notes.txt')].map(existsSync), [false, true, true])
  const cutoff = clock.nowMs() - 2.5 * HOUR_MS
  t.equal(await askAt(t, archive, cutoff, 'GET k'), '2')
  t.equal(await askAt(t, archive, times[4], 'GET k'), '4')
  await t.rejects(restore(t, archive, '--until', times[1], '--timeline', name), /The earliest reachable time is/)

  await t.test('an idle server leaves few files', async t => {
    for (let i = 0; i < 3; i++) {
      clock.advance(700_000)
      await shows(client, 'archive_through_ms', String(clock.nowMs() - 1))
    }
    const idle = () => readTimeline(archive, name).segments.filter(({ kind }) => kind === 'idle')
    await until('superseded ones are deleted', () => idle().length <= 2)
    t.equal(await askAt(t, archive, clock.nowMs() - 2_000_000, 'GET k'), '4')
  })
})

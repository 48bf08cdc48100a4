// An archive that hangs, is full, cannot be written or is emptied. The server says so and goes on.

import { cpSync, readdirSync, renameSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { readCatalog } from '../../../src/archive/catalog.js'
import '../../support/slow-setup.js'
import { eventually, metric, startHttp } from '../http/fixture.js'
import { startNode, until } from '../replication/harness.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { noise, sized } from '../../support/seeded.js'
import { smallDisk } from '../../support/small-disk.js'
import { startServer } from '../../support/start-server.js'
import type { StartOptions } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import {
  archived,
  askAt,
  history,
  info,
  lastReachable,
  moment,
  onlyTimeline,
  restore,
  shows,
  writerOf,
} from './support.js'

const MIB = 1 << 20

async function start(t: Teardown, archive: string, options: StartOptions = {}) {
  const args = ['--archive-dir', archive, '--archive-interval', '1', ...(options.args ?? [])]
  const server = await startServer({ dir: tempDir(t), ...options, args })
  t.teardown(() => server.kill9())
  const client = await RespClient.connect(server.port)
  t.teardown(() => client.close())
  return { server, client }
}

t.test('one that cannot be written is reported, and nothing is lost over a crash', async t => {
  const [archive, dir] = [join(tempDir(t), 'archive'), tempDir(t)]
  writeFileSync(archive, '')
  const { server, http, run } = await startHttp(t, ['--archive-dir', archive], dir)
  await run('SET k 1', 'SAVE')
  const early = await moment()
  await run('SET k 2', 'SAVE')
  await eventually(async () => metric(await http.text('/metrics'), 'archive_alert') === 1)
  t.match(JSON.parse(await http.text('/readyz')), { state: 'ready', alerts: [/cannot be written/] })
  t.match(await run('INFO storage'), /archive_status:failing.*archive_last_error:ENOTDIR/s)
  await until('it is logged', () => /The archive \S+ fails: ENOTDIR/.test(server.output()))
  await server.kill9()
  rmSync(archive)
  const again = await start(t, archive, { dir })
  t.equal(await askAt(t, archive, await archived(again.client), 'GET k'), '2')
  t.equal(await askAt(t, archive, early, 'GET k'), '1')
  await shows(again.client, 'archive_backlog_bytes', '0')

  await t.test('its process is replaced, and outlasts a signal to the group', async t => {
    process.kill(writerOf(again.server.pid), 'SIGKILL')
    await again.client.command('SET', 'k', 3)
    t.equal(await askAt(t, archive, await archived(again.client), 'GET k'), '3')
    await again.client.command('SET', 'k', 4)
    process.kill(writerOf(again.server.pid), 'SIGTERM')
    t.equal(await again.server.stop(), 0)
    t.equal(await askAt(t, archive, await moment(), 'GET k'), '4')
  })

  await t.test('a copied directory is another node, and a run without the archive is a gap', async t => {
    const [{ node }, copy] = [onlyTimeline(archive), tempDir(t)]
    cpSync(dir, copy, { recursive: true })
    const other = await start(t, tempDir(t), { dir: copy })
    t.notMatch((await info(other.client)).archive_timeline, node)
    const without = await startNode(t, {}, dir)
    await without.say('SET k 5')
    const unknown = await moment()
    await without.server.close()
    t.notOk(readdirSync(join(dir, 'journal')).includes('unarchived'))
    await (await start(t, archive, { dir })).server.stop()
    t.equal(await askAt(t, archive, await lastReachable(restore(t, archive, '--until', unknown)), 'GET k'), '4')
    t.equal(await askAt(t, archive, await moment(), 'GET k'), '5', 'the shutdown waited for the first base')
    const sought = (...period: string[]) => history(archive, '--key', 'k', ...period)
    const reachable = await lastReachable(sought())
    t.equal(await askAt(t, archive, reachable, 'GET k'), '4')
    await t.rejects(
      sought('--since', `${unknown}`),
      /may be incomplete\. The archive lacks the records \d+ to \d+, before/,
    )
    t.equal((await sought('--until', `${early}`)).length, 1)
    t.same(await sought('--since', `${await moment()}`), [])
  })
})

t.test('one that hangs delays no command, and takes bounded space', async t => {
  const [archive, clock] = [tempDir(t), new FakeClock(Date.UTC(2020, 0))]
  const values = { archiveDir: archive, archiveBacklogSize: MIB, appendfsync: 'always' as const }
  const { server, connect, lines } = await startInProcess(t, tempDir(t), values, undefined, { clock })
  const client = await connect()
  const write = async (value: number) => {
    clock.advance(6000)
    await client.command('MSET', 'k', value, 'filler', noise(400_000))
    await client.command('SAVE')
    clock.advance(6000)
    return clock.nowMs() - 1
  }
  await shows(client, 'archive_status', 'ok')
  const early = await write(0)
  await shows(client, 'archive_through_ms', String(early))
  const writer = writerOf(process.pid)
  process.kill(writer, 'SIGSTOP')
  let lost = 0
  for (let n = 1; n <= 9; n++) {
    const ms = await write(n)
    lost ||= ms + 24_000
    t.ok(Number((await info(client)).archive_backlog_bytes) <= MIB)
  }
  t.match(await info(client), { archive_status: 'behind', archive_alert: '1', archive_gaps: /^[1-9]/ })
  await until('it is logged', () => /s behind/.test(lines.join('')))
  process.kill(writer, 'SIGCONT')
  // With a backlog left, the next write could pass the limit again.
  await until('it has recovered', async () => {
    clock.advance(200)
    const fields = await info(client)
    return fields.archive_status === 'ok' && fields.archive_backlog_bytes === '0'
  })
  const late = await write(10)
  await shows(client, 'archive_through_ms', String(late))
  t.equal(await askAt(t, archive, late, 'GET k'), '10')
  t.equal(await askAt(t, archive, early, 'GET k'), '0')
  t.ok((await lastReachable(restore(t, archive, '--until', lost))) >= early)

  process.kill(writer, 'SIGSTOP')
  const ticking = setInterval(() => clock.advance(1000), 10)
  await server.close().finally(() => clearInterval(ticking))
  t.match(lines.join(''), /The archive is not complete: it is too slow, or hangs/)
})

t.test('one that is emptied begins again', async t => {
  const archive = tempDir(t)
  const { server, client } = await start(t, archive)
  await client.lines(['SET k 1', 'SAVE'])
  await archived(client)
  const moved = join(tempDir(t), 'moved')
  renameSync(archive, moved)
  await until('it is logged', () => /has a gap .* The bases of timeline \S+ have disappeared/.test(server.output()))
  await shows(client, 'archive_gaps', '1')
  t.equal(await askAt(t, archive, await archived(client), 'GET k'), '1')
})

t.test('records that a power failure took from the journal stay in the timeline that had them', async t => {
  const archive = tempDir(t)
  const { server, client } = await start(t, archive)
  await client.lines(['RPUSH list 1', 'SAVE', 'RPUSH list lost'])
  const before = await archived(client)
  await server.kill9()
  const journal = join(server.dir, 'journal')
  for (const name of readdirSync(journal)) if (name !== 'unarchived') rmSync(join(journal, name))
  const again = await start(t, archive, { dir: server.dir })
  await again.client.command('RPUSH', 'list', 2)
  t.equal(await askAt(t, archive, await archived(again.client), 'LRANGE list 0 -1'), '1 2')
  t.equal(await askAt(t, archive, before, 'LRANGE list 0 -1'), '1 lost')
})

t.test('one that is full catches up once it has room', async t => {
  const disk = await smallDisk(t, 8)
  if (disk === undefined) return t.skip('no small disk')
  const { client } = await start(t, disk.inside, { through: disk.through })
  await archived(client)
  disk.fill(0)
  t.equal(await client.text('SET', 'k', noise(100_000)), '+OK\r\n')
  await client.command('SAVE')
  const whileFull = await moment()
  await shows(client, 'archive_status', 'failing')
  t.match((await info(client)).archive_last_error, /no space/)
  await client.command('DEL', 'k')
  disk.release()
  await archived(client)
  t.equal(await askAt(t, disk.outside, whileFull, 'STRLEN k'), '100000')
  t.equal(readCatalog(disk.outside).length, 1)
})

t.test('one on the data disk does not fill it', async t => {
  const [diskMib, writes] = sized([32, 30], [64, 60])
  const disk = await smallDisk(t, diskMib)
  if (disk === undefined) return t.skip('no small disk')
  const { client } = await start(t, join(disk.inside, 'archive'), {
    through: disk.through,
    dir: join(disk.inside, 'data'),
  })
  await archived(client)
  const replies = new Set<string>()
  await until('records are given up', async () => {
    replies.add(await client.text('SET', 'k', noise(MIB / 2)))
    await client.command('SAVE')
    return (await info(client)).archive_gaps !== '0'
  })
  for (let i = 0; i < writes; i++) {
    replies.add(await client.text('SET', 'k', noise(MIB / 2)))
    await client.command('SAVE')
  }
  t.same([...replies], ['+OK\r\n'])
  t.ok(statfsSync(disk.outside).bavail > 0)
})

t.test('one on the data disk gives up records that cannot fit, without waiting for its process', async t => {
  const disk = await smallDisk(t, 16)
  if (disk === undefined) return t.skip('no small disk')
  const options = { through: disk.through, dir: join(disk.inside, 'data') }
  const { server, client } = await start(t, join(disk.inside, 'archive'), options)
  await archived(client)
  const writer = writerOf(server.pid)
  process.kill(writer, 'SIGSTOP')
  const replies = new Set<string>()
  const write = async (): Promise<void> => {
    replies.add(await client.text('SET', 'k', noise(MIB / 2)))
    replies.add(await client.text('SAVE'))
  }
  try {
    for (let i = 0; i < 40 && (await info(client)).archive_gaps === '0'; i++) await write()
    t.not((await info(client)).archive_gaps, '0')
    // The next base backup hangs too, and keeps the store from reusing its free pages.
    await shows(client, 'archive_base_in_progress', '1')
    for (let i = 0; i < 40; i++) await write()
  } finally {
    process.kill(writer, 'SIGCONT')
  }
  t.same([...replies], ['+OK\r\n'])
})

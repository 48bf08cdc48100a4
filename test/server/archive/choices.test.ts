// Real servers whose archives could mislead a restore: drills, lost disks, wrong clocks and deleted files.

import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { readCatalog } from '../../../src/archive/catalog.js'
import { historyTool } from '../../../src/cli/admin/archive-history.js'
import { SLOW } from '../../support/slow.js'
import { runTool } from '../cli/admin/tool-run.js'
import { caughtUp, startNode, until } from '../replication/harness.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { archived, askAt, history, info, onlyTimeline, restore, shows } from './support.js'

const LATEST = ['--until', 'latest']

t.test('--until latest', SLOW, async t => {
  const archive = tempDir(t)
  const values = { archiveDir: archive, archiveInterval: 1, replPingReplicaPeriod: 1 }
  const [primary, replica] = [await startNode(t, values), await startNode(t, values)]
  await primary.say('RPUSH jobs 1')
  await replica.follow(primary)
  await replica.say('REPLICAOF NO ONE', 'SET test 1')
  await archived(replica.client)
  await replica.follow(primary)
  await archived(replica.client)
  await primary.say('RPUSH jobs 2')
  await archived(primary.client)
  const [ofPrimary, early] = [(await info(primary.client)).archive_timeline, tempDir(t)]
  cpSync(join(archive, ofPrimary), early, { recursive: true })
  await primary.say('RPUSH jobs 3')
  await caughtUp(primary.client, replica.client)
  await replica.server.close()
  await primary.say('RPUSH jobs 4')
  await primary.server.close()
  t.equal(await askAt(t, archive, LATEST, 'LRANGE jobs 0 -1'), '1 2 3 4', 'is not a replica that was once promoted')

  rmSync(join(archive, ofPrimary), { recursive: true })
  renameSync(early, join(archive, ofPrimary))
  t.equal(await askAt(t, archive, LATEST, 'LRANGE jobs 0 -1'), '1 2 3', 'has what only a replica archived')

  await (await startNode(t, values)).server.close()
  const refusal = await restore(t, archive, ...LATEST).then(String, (error: Error) => error.message)
  t.match(refusal, /lost its data and started again\. Choose one with --timeline/, 'is not an empty restart')
  const [, named] = /(\S+) \([1-9]\d* records/.exec(refusal)!
  t.equal(await askAt(t, archive, [...LATEST, '--timeline', named], 'LRANGE jobs 0 -1'), '1 2 3')
})

t.test('a clock that was ahead for a moment spoils no later time', SLOW, async t => {
  const [archive, clock] = [tempDir(t), new FakeClock(Date.UTC(2020, 0))]
  const values = { archiveDir: archive, archiveInterval: 1 }
  const { server, connect } = await startInProcess(t, tempDir(t), values, undefined, { clock })
  const client = await connect()
  await shows(client, 'archive_status', 'ok')
  const push = async (value: number, stepMs: number): Promise<number> => {
    clock.step(stepMs)
    clock.advance(500)
    await client.command('RPUSH', 'list', value)
    clock.advance(500)
    await shows(client, 'archive_through_ms', String(clock.nowMs() - 1))
    return clock.nowMs() - 100
  }
  const YEAR_MS = 365 * 86_400_000
  const times = [await push(0, 0), await push(1, YEAR_MS), await push(2, -YEAR_MS), await push(3, 0)]
  await client.command('DEL', 'list')
  await server.close()
  t.equal(await askAt(t, archive, times[0], 'LRANGE list 0 -1'), '0', 'nor prunes an earlier one')
  t.equal(await askAt(t, archive, times[2], 'LRANGE list 0 -1'), '0 1 2')
  t.equal(await askAt(t, archive, times[3], 'LRANGE list 0 -1'), '0 1 2 3')
  t.notMatch((await runTool(historyTool, archive)).out, /to 2020-12/)
})

t.test('one server', SLOW, async t => {
  const archive = join(tempDir(t), 'mount')
  const node = await startNode(t, { archiveDir: archive, archiveInterval: 1 })
  await node.say('HSET h f 1', 'RPUSH l 1', 'SET s abc', 'ZADD z 1 m', 'SADD set m')
  const first = await archived(node.client)
  const overwrites = ['HSET h f 2', 'LSET l 0 2', 'SETRANGE s 0 x', 'ZADD z 2 m']
  await node.say(...overwrites, 'RPUSH l 3', 'SADD set n')
  await archived(node.client)

  await t.test('history lists what overwrites part of a value', async t => {
    const listed = await Promise.all(
      ['h', 'l', 's', 'z', 'set'].map(key => history(archive, '--key', key, '--since', `${first}`)),
    )
    t.same(
      listed.flat().map(({ command }) => command),
      overwrites,
    )
  })

  await t.test('--before-record says nothing of clocks', async t => {
    const [{ record }] = await history(archive, '--key', 'l')
    t.notMatch((await restore(t, archive, '--before-record', record)).err, /clock/)
  })

  await t.test('a deleted segment is reported, and a new base follows', async t => {
    await node.say('SET s late')
    await archived(node.client)
    rmSync(onlyTimeline(archive).segments.filter(({ kind }) => kind === 'data')[0].path)
    t.match((await runTool(historyTool, archive)).out, /has a gap: the file with the records 1 to \d+ is missing/)
    await shows(node.client, 'archive_gaps', '1')
    t.match(node.lines.join(''), /The archive has a gap: Somebody has deleted \S+\.data\. A new base backup is taken/)
    await until('there is a new base', () => onlyTimeline(archive).bases.length === 2)
    t.equal(await askAt(t, archive, await archived(node.client), 'GET s'), 'late')
    t.match(await info(node.client), { archive_gaps: '1' })
  })

  await t.test('a copy that only adds files keeps the times from before and after an unmount', async t => {
    const [before, copy] = [await archived(node.client), join(tempDir(t), 'copy')]
    renameSync(archive, copy)
    await node.say('SET s later')
    await shows(node.client, 'archive_gaps', '2')
    const after = await archived(node.client)
    await node.server.close()
    cpSync(archive, copy, { recursive: true })
    t.equal(readCatalog(copy).length, 2)
    t.equal(await askAt(t, copy, before, 'GET s'), 'late')
    t.equal(await askAt(t, copy, after, 'GET s'), 'later')
  })
})

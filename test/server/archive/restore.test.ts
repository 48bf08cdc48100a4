// The tools on the archive of one server: times, history, one stream, and files that are corrupt or missing.

import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { HEADER } from '../../../src/archive/file-format.js'
import { parseTime } from '../../../src/base/time-text.js'
import { historyTool } from '../../../src/cli/admin/archive-history.js'
import { restoreTool } from '../../../src/cli/admin/backup.js'
import { restoreStreamTool } from '../../../src/cli/admin/stream-restore.js'
import { crc32c } from '../../../src/native/crc32c.js'
import { SLOW } from '../../support/slow.js'
import { runTool } from '../cli/admin/tool-run.js'
import { startNode, until } from '../replication/harness.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { archived, askAt, flipByte, history, lastReachable, moment, onlyTimeline, restore, shows } from './support.js'

t.test('a time needs a zone, and must exist', async t => {
  const noon = Date.UTC(2026, 2, 14, 12)
  const same = ['2026-03-14T12:00:00Z', '2026-03-14t12:00z', '2026-03-14 13:30:00+01:30', '2026-03-14T07:00:00-0500']
  for (const text of [...same, '20260314T120000Z', '2026-03-14T12:00:00,0009+00', String(noon)]) {
    t.equal(parseTime('--until', text), noon, text)
  }
  t.equal(parseTime('--until', '2026-03-14T12:00:00.5Z'), noon + 500)
  const refused = {
    'has no time zone': ['2026-03-14T12:00:00', '2026-03-14', '2026-03-14 12:00'],
    'does not exist': ['2026-02-30T12:00:00Z', '2026-03-14T25:00:00Z', '2026-13-01T00:00Z', '2026-03-14T12:00+24:00'],
    'is not a time': ['', 'yesterday', '-5', '1e12', '1773489600000.5', '2026-03-14T12:00:00 CET'],
    'too small': ['1773489600', '0'],
    'too large': ['1773489600000000', '9'.repeat(400)],
  }
  for (const [why, texts] of Object.entries(refused)) {
    for (const text of texts) t.throws(() => parseTime('--until', text), new RegExp(why), text)
  }
})

t.test('a mistake is found and undone', async t => {
  const archive = tempDir(t)
  const node = await startNode(t, { archiveDir: archive, archiveInterval: 1 })
  await shows(node.client, 'archive_status', 'ok')
  await node.say('XADD jobs 1 n 1', 'XADD jobs 2 n 2', 'XADD jobs 3 n 3', 'XGROUP CREATE jobs g 0')
  await node.say('XCFGSET jobs GROUP g MAXDELIVER 7', 'XREADGROUP GROUP g ann COUNT 2 STREAMS jobs >')
  await node.say('XSCHEDULE jobs NAME hourly EVERY 3600000 n 4', 'SET plain 1', 'PEXPIRE jobs 3600000')
  await node.say('XPREFIXSET q: MAXLEN 77', 'SAVE', 'XPREFIXSET q: GROUP w MAXDELIVER 5')
  const prefixes = await node.say('XPREFIXLIST', 'XPREFIXGET q:', 'XPREFIXGET q: GROUP w')
  const defined = await moment()
  await node.say('XADD q:a 1 n 1', 'XADD q:a 2 n 2', 'XREADPREFIX q: w ann COUNT 1')
  const good = await moment()
  await node.say('XADD jobs MAXLEN 3 4 n 4', 'XADD jobs 5 MAXLEN 1', 'XDEL jobs 2', 'XTRIM jobs MAXLEN 1')
  await node.say('XADD other 1 jobs jobs', 'DEL plain', 'XTRIM other MAXLEN 9', 'XGROUP DESTROY jobs g')
  await node.say('MULTI', 'COPY jobs copy', 'RENAME other jobs', 'EXEC')
  await node.client.command('EVAL', "redis.call('unlink', 'x', 'jobs')", 0)
  await node.client.command('SET', 'jobs', Buffer.alloc(2 << 20, 'x'))
  await node.say('SELECT 1', 'SET jobs "\\x1b[2J"', 'FLUSHDB', 'SELECT 0', 'PEXPIRE jobs 1')
  await until('the key has expired', async () => (await node.say('EXISTS jobs')) === '0')
  await node.say('SET last 1')
  await moment()
  await node.say('flushall', 'SET after 1', 'SWAPDB 0 2', 'FLUSHDB')

  await t.test('a restore waits for the last seconds', async t => {
    t.equal(await askAt(t, archive, await moment(), 'DBSIZE', 'SELECT 2', 'GET after'), '0 OK 1')
  })

  await t.test('prefix definitions are restored', async t => {
    t.match(prefixes, /maxlen 77.*maxdeliver 5/)
    t.equal(await askAt(t, archive, defined, 'XPREFIXLIST', 'XPREFIXGET q:', 'XPREFIXGET q: GROUP w'), prefixes)
    t.equal(await askAt(t, archive, good, 'XREADPREFIX q: w bob'), 'q:a 2-0 n 2')
  })

  await t.test('history', async t => {
    const listed = await history(archive, '--key', 'jobs')
    t.same(
      listed.map(({ command, expired }) => command.replace(/\d{13}/, 'T') + (expired ? ' (expired)' : '')),
      [
        'PEXPIREAT jobs T',
        'XADD jobs MAXLEN 3 4 n 4',
        'XDEL jobs 2',
        'XTRIM jobs MAXLEN 1',
        'XGROUP DESTROY jobs g',
        'RENAME other jobs',
        'UNLINK x jobs',
        'SET jobs ""',
        'PEXPIREAT jobs T',
        'DEL jobs (expired)',
        'FLUSHALL',
        'SWAPDB 0 2',
        'FLUSHDB',
      ],
    )
    const flush = listed.find(({ command }) => command === 'FLUSHALL')!
    t.equal(await askAt(t, archive, flush.timeMs - 1, 'GET last'), '1')
    t.equal(await askAt(t, archive, flush.timeMs, 'GET last'), 'nil')
    t.equal(await askAt(t, archive, ['--before-record', String(flush.record)], 'GET last'), '1')
    t.equal((await history(archive, '--key', 'jobs', '--until', String(good))).length, 1)
    t.equal((await history(archive, '--key', 'jobs', '--since', String(flush.timeMs))).length, 3)
    t.match((await history(archive, '--key', 'jobs', '--all'))[0], { command: 'XADD jobs 1 n 1' })
    const { out } = await runTool(historyTool, archive, '--key', 'jobs', '--db', '1')
    t.match(out, /^\d{4}-\S+Z {2}record \d+ {2}SET jobs "\\x1b\[2J"\n.* FLUSHDB\n.* FLUSHALL\n$/)
    t.match((await runTool(historyTool, archive)).out, /last a primary; base backups: 1\n {2}restores \S+Z to \S+Z\n$/)
  })

  await t.test('one stream comes back under another name', async t => {
    const scratch = tempDir(t)
    const bring = (key: string, ...flags: string[]) =>
      runTool(
        restoreStreamTool,
        archive,
        key,
        '--until',
        `${good}`,
        '-p',
        `${node.port}`,
        '--temp-dir',
        scratch,
        ...flags,
      )
    t.match(await bring('jobs', '--as', 'back'), { out: '"back": 3 entries, 1 groups, 2 pending\n', err: /expiry at/ })
    t.equal(await node.say('XPENDING back g', 'PTTL back', 'EXISTS jobs'), '2 1-0 2-0 ann 2 -1 0')
    t.match(await node.say('XCFGGET back GROUP g'), /maxdeliver 7/)
    t.match(await node.say('XSCHEDULED back NAMES'), /n 4 hourly 3600000/)
    await t.rejects(bring('jobs', '--as', 'back'), /has the key "back" already/)
    await node.say('XPREFIXSET q: GROUP w MAXDELIVER 5')
    await bring('q:a')
    t.equal(await node.say('XPENDING q:a w'), '1 1-0 1-0 ann 1', 'with the group that its prefix gave it')
    t.match(await node.say('XCFGGET q:a'), /maxlen nil /, 'without the limit that its prefix gave it')
    await node.say('XPREFIXSET tight: MAXBYTES 1 DROP ANY')
    t.match((await bring('q:a', '--as', 'tight:1')).err, /put them back: XCFGSET "tight:1" MAXLEN 77 MAXBYTES NONE/)
    node.server.timers.runDue()
    t.match(await node.say('XLEN tight:1', 'XCFGGET tight:1'), /^2 maxage \D*maxbytes 9007199254740991 /)
    await bring('q:a', '--as', 'kept', '--keep-limits')
    t.match(await node.say('XCFGGET kept'), /maxlen 77 /)
    await t.rejects(bring('plain'), /At that time: The key "plain" is not a stream/)
    await t.rejects(bring('never'), /At that time: Database 0 has no key "never"/)
    await t.rejects(bring('jobs', '--temp-dir', join(scratch, 'none')), /does not exist/)
    t.same(readdirSync(scratch), [])
  })

  await t.test('bad input changes nothing', async t => {
    await node.server.close()
    const target = join(tempDir(t), 'new')
    const refusals: [args: string[], message: RegExp][] = [
      [[archive, target], /say which time to restore with --until\. The last reachable time is/],
      [[archive, target, '--until', '2026-03-14T12:00:00'], /no time zone/],
      [[archive, target, '--until', '2001-01-01T00:00Z'], /does not cover .* The earliest reachable time is/],
      [[archive, target, '--until', '2999-01-01T00:00Z'], /in the future.* The last reachable time is/],
      [[archive, target, '--until', 'latest', '--before-record', '1'], /either/],
      [[archive, target, '--before-record', '99999'], /cannot restore the state before record 99999/],
      [[archive, target, '--until', 'latest', '--timeline', 'x'], /has no timeline 'x'/],
      [[archive, target, '--until', 'latest', '--shard', 'x'], /not of a cluster/],
      [[archive, target, '--until', 'latest', '--memory-budget', 'x'], /memory-budget/],
      [[archive, node.dir, '--until', 'latest'], /not an empty folder/],
      [[node.dir, target, '--until', 'latest'], /is a data folder or a backup/],
      [[dirname(target), target, '--until', 'latest'], /not a Millrace archive/],
      [[target, target, '--until', 'latest'], /does not exist/],
    ]
    for (const [args, message] of refusals) await t.rejects(runTool(restoreTool, ...args), message)
    t.match((await runTool(historyTool, archive)).out, `127.0.0.1:${node.port}, last a primary`)
    t.same(readdirSync(dirname(target)), [])
    t.match(await restore(t, archive, '--until', await moment()), { err: /The server was shut down at/ })
    await t.rejects(startNode(t, { archiveDir: join(node.dir, 'journal') }, node.dir), /part of the data directory/)
  })
})

t.test('files that are corrupt or missing', SLOW, async t => {
  const [original, dir] = [tempDir(t), tempDir(t)]
  const before = await startNode(t, {}, dir)
  await before.say('SET n 0', 'XPREFIXSET q: MAXLEN 77')
  await before.server.close()
  const node = await startNode(t, { archiveDir: original, archiveInterval: 1 }, dir)
  await shows(node.client, 'archive_status', 'ok')
  const times = [await moment()]
  for (let n = 1; n <= 3; n++) {
    await node.say('INCR n', 'SAVE')
    times.push(await moment())
  }
  await node.say('CONFIG SET archive-base-interval 1')
  await until(
    'a second base is taken',
    () => existsSync(original) && readdirSync(original).length > 1 && onlyTimeline(original).bases.length > 1,
  )
  await node.say('CONFIG SET archive-base-interval 9999', 'INCR n')
  times.push(await moment())
  await node.server.close()
  const copy = () => {
    const archive = tempDir(t)
    cpSync(original, archive, { recursive: true })
    const { bases, segments } = onlyTimeline(archive)
    return { archive, bases, second: segments.filter(({ kind }) => kind === 'data')[1].path }
  }
  const damages: Record<string, (path: string) => void> = {
    missing: rmSync,
    'cut short': path => truncateSync(path, readFileSync(path).length - 3),
    empty: path => truncateSync(path),
    'corrupt in a record': path => flipByte(path, -4),
    'corrupt in its header': path => flipByte(path, HEADER.JSON + 3),
    "another's": path =>
      cpSync(
        join(
          dirname(path),
          readdirSync(dirname(path)).find(n => n.endsWith('.stop'))!,
        ),
        path,
      ),
  }
  for (const [how, damage] of Object.entries(damages)) {
    await t.test(`a segment is ${how}`, async t => {
      const { archive, second } = copy()
      damage(second)
      const target = join(tempDir(t), 'new')
      const reachable = await lastReachable(runTool(restoreTool, archive, target, '--until', String(times[3])))
      t.same(readdirSync(dirname(target)), [])
      t.ok(reachable >= times[0] && reachable < times[2])
      t.match(await askAt(t, archive, reachable, 'GET n'), /^[01]$/)
      t.equal(await askAt(t, archive, times[4], 'GET n'), '4', 'a later base does without it')
      const third = (await history(original, '--key', 'n', '--all'))[2].record
      t.equal(
        await lastReachable(restore(t, archive, '--before-record', third)),
        reachable,
        'not a time after the record',
      )
      await t.rejects(history(archive, '--key', 'n'), /may be incomplete.*last reachable time/)
    })
  }

  await t.test('a corrupt base gives way to an earlier one', async t => {
    const { archive, bases } = copy()
    for (const { path } of bases.slice(1)) flipByte(path, -100)
    t.match(await restore(t, archive, '--until', times[4]), { err: /\.base is corrupt.*not needed/ })
    t.equal(await askAt(t, archive, times[4], 'GET n'), '4')
    t.match(await askAt(t, archive, times[0], 'XPREFIXGET q:'), /maxlen 77/, 'a base has the prefix definitions')
    renameSync(bases[0].path, `${bases[0].path}.moved`)
    await t.rejects(restore(t, archive, '--until', times[4]), /is corrupt.*no intact base backup/)
  })

  await t.test('a later version is refused', async t => {
    const { archive, second } = copy()
    const bytes = readFileSync(second)
    bytes.writeUInt32LE(3, HEADER.VERSION)
    bytes.writeUInt32LE(crc32c(bytes, HEADER.VERSION, HEADER.JSON + bytes.readUInt32LE(HEADER.LENGTH)), HEADER.CRC)
    writeFileSync(second, bytes)
    await t.rejects(restore(t, archive, '--until', times[3]), /archive version 3/)
  })
})

t.test('a time that the clock passed twice means the first', SLOW, async t => {
  const [archive, startMs] = [tempDir(t), Date.UTC(2020, 0)]
  const clock = new FakeClock(startMs)
  const { server, connect } = await startInProcess(t, tempDir(t), { archiveDir: archive }, undefined, { clock })
  const client = await connect()
  await shows(client, 'archive_status', 'ok')
  for (const [n, stepMs] of [1000, 1000, -1500, 200, 5000].entries()) {
    clock.step(stepMs)
    await client.command('RPUSH', 'list', n)
  }
  await server.close()
  const { err } = await restore(t, archive, '--until', startMs + 1500)
  t.equal(await askAt(t, archive, startMs + 1500, 'LRANGE list 0 -1'), '0')
  const [flag] = /--before-record \d+/.exec(err)!
  t.equal(await askAt(t, archive, flag.split(' '), 'LRANGE list 0 -1'), '0 1 2 3')
  t.equal(await askAt(t, archive, startMs + 2000, 'LRANGE list 0 -1'), '0 1 2 3')
  t.equal(await askAt(t, archive, ['--until', 'latest'], 'LRANGE list 0 -1'), '0 1 2 3 4')
})

t.test('a restored server goes on in the same archive', SLOW, async t => {
  const values = { archiveDir: tempDir(t), archiveInterval: 1 }
  const archive = values.archiveDir
  const first = await startNode(t, values)
  await first.say('SET k good')
  const good = await moment()
  await first.say('SET k bad')
  const bad = await moment()
  await first.server.close()
  const between = await moment()
  const second = await startNode(t, values, (await restore(t, archive, '--until', good)).dir)
  await second.say('APPEND k +')
  const mended = await archived(second.client)
  const expected = { good, bad, 'good+': mended }
  for (const [value, ms] of Object.entries(expected)) t.equal(await askAt(t, archive, ms, 'GET k'), value)
  t.equal(await askAt(t, archive, between, 'GET k'), 'bad')
  t.equal(await askAt(t, archive, ['--until', 'latest'], 'GET k'), 'good+')
  await t.rejects(restore(t, archive, '--before-record', 2), /different records with the number 2/)
})

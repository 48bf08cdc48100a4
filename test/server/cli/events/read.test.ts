// `millrace read`: its order, ranges, filters, notices and --follow.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { jsonLines } from '../../../../src/base/json-lines.js'
import { wireEntriesOf } from '../../../../src/base/wire-entries.js'
import { mergeGroups } from '../../../../src/cli/events/merge.js'
import type { Lines } from '../../../../src/cli/events/merge.js'
import { Positions } from '../../../../src/cli/events/positions.js'
import { readTool } from '../../../../src/cli/events/read.js'
import { rangeOf } from '../../../../src/cli/events/time-range.js'
import { ReplyFramer } from '../../../../src/cli/events/undecoded-replies.js'
import { startInProcess } from '../../../support/in-process.js'
import { findRedisServer, startRedisServer } from '../../../support/redis-server.js'
import { sized } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { ROOT } from '../../../support/sources.js'
import { tempDir } from '../../../support/temp-dir.js'
import { until } from '../../../support/until.js'
import { linesOf, placesOf, Rig } from './rig.js'

const NEEDS_REDIS = { skip: findRedisServer() === undefined }

t.test('streams are merged by ID, within the range and up to the count', async t => {
  const rig = await Rig.start(t)
  await rig.run('XADD o*:a 9-0 order 17; XADD o*:a 10-10 n 2; XADD o*:b 10-9 n 3; XADD o*:b 10-10 n 4')
  await rig.run('XADD o*:b 100-0 n 5; XADD ox:a 1-0 n 6; SET o*:text 1; XGROUP CREATE o*:empty g 0 MKSTREAM')
  const all = await rig.read('--prefix', 'o*:')
  t.match(all, { status: 0, err: /^$/, out: /^\{"stream":"o\*:a","id":"9-0","fields":\{"order":"17"\}\}\n/ })
  t.same(placesOf(all.out), ['o*:a 9-0', 'o*:b 10-9', 'o*:a 10-10', 'o*:b 10-10', 'o*:b 100-0'])
  const idsOf = async (...args: string[]): Promise<string> =>
    String(linesOf((await rig.read('o*:b', 'o*:a', 'o*:b', ...args)).out).map(line => line.id))
  t.equal(await idsOf('--since', '10', '--until', '10'), '10-9,10-10,10-10')
  t.equal(await idsOf('--until', '10-9'), '9-0,10-9')
  t.equal(await idsOf('--since', '1970-01-01T00:00:00.011Z'), '100-0')
  t.same([await idsOf('--count', '2'), await idsOf('--count', '0'), await idsOf('--since', '1h')], ['9-0,10-9', '', ''])
  t.same(await rig.read('--prefix', 'none'), { status: 0, out: '', err: 'No stream begins with "none".\n' })
  await t.rejects(rig.read('o*:a', 'typo'), /^There is no stream "typo"/)
  await t.rejects(rig.read('o*:text'), /is not a stream/)
  await t.rejects(rig.read(), /either streams or a --prefix/)
  await t.rejects(rig.read('a', '--prefix', 'b'), /either streams or a --prefix/)
})

t.test('a time is ISO 8601, an age or an ID', async t => {
  let notices = ''
  const output = { out: () => undefined, err: (text: string) => void (notices += text) }
  const msOf = (since: string): number => Number(rangeOf(since, undefined, 1e12, output).from >> 64n)
  t.same(['2h', '1d12h', '1.5s', '500ms', '9999w'].map(msOf), [1e12 - 72e5, 1e12 - 1296e5, 1e12 - 1500, 1e12 - 500, 0])
  t.same(['2026-03-14T10:26:53+01:00', '1700000000000-5'].map(msOf), [Date.UTC(2026, 2, 14, 9, 26, 53), 17e11])
  t.equal(notices, '')
  t.same(['2026-03-14', '2026-03-14 09:26'].map(msOf), [+new Date(2026, 2, 14), +new Date(2026, 2, 14, 9, 26)])
  t.match(notices, 'taken as local time')
  for (const text of ['yesterday', '', '2x', '-5', '14.03.2026']) t.throws(() => msOf(text), /--since takes a time/)
  t.throws(() => msOf('2026-02-30'), /does not exist/)
  t.throws(() => msOf('9'.repeat(20)), /too large/)
  t.throws(() => rangeOf('1h', '2h', 1e12, output), /is after --until/)
})

t.test('all filters must hold', async t => {
  const rig = await Rig.start(t)
  await rig.run('XADD s 1 order 123 q a=b; XADD s 2 order 1234 data {"u":{"id":17}}; XADD t 3 data {"u":{"id":170}}')
  const found = async (...args: string[]): Promise<string> => String(placesOf((await rig.read('s', 't', ...args)).out))
  t.equal(await found('--where', 'order=123', '--where', 'q=a=b'), 's 1-0')
  t.equal(await found('--where-json', 'data/u/id=17'), 's 2-0')
  t.equal(await found('--contains', '17'), 's 2-0,t 3-0')
  t.equal(await found('--contains', '17', '--contains', '123'), 's 2-0')
  await t.rejects(found('--where', 'order'), /--where takes field=value/)
  await t.rejects(found('--where-json', 'data.u=1'), /field\/pointer=value/)
  await t.rejects(found('--where-json', 'data/~=1'), /JSON pointer/)
})

t.test('it says so if entries of its range have been trimmed', async t => {
  const rig = await Rig.start(t)
  const notice = async (...args: string[]): Promise<string> => (await rig.read('s', ...args)).err
  await rig.run('XADD s 10 n 1; XADD s 20 n 2; XADD s 30 n 3; XADD s 40 n 4')
  t.equal(await notice('--since', '1'), '')
  await rig.run('XTRIM s MAXLEN 3')
  t.equal(await notice('--since', '15'), 'The start of "s" has been trimmed: it now begins at 20-0.\n')
  t.match(await notice(), 'has been trimmed')
  t.equal(await notice('--since', '20'), '')
  for (const text of ['2026', '2026-03', '20260314']) t.match(await notice('--since', text), /is taken as an ID/)
  await rig.run('XDEL s 30')
  t.match(await notice(), 'may have been deleted or trimmed')
  await rig.run('XTRIM s MAXLEN 0')
  t.match(await notice(), 'no entries left')
  await rig.run('DEL s; XADD s 10 n 1; XADD s 20 n 2; XADD s 30 n 3; XDEL s 20')
  t.equal(await notice(), '')
})

t.test('entries that were deleted are not said to be trimmed', async t => {
  const rig = await Rig.start(t)
  await rig.run('XADD s 10 n 1; XADD s 20 n 2; XADD s 30 n 3; XDEL s 10')
  t.equal((await rig.read('s')).err, '')
  await rig.run('XDEL s 20')
  t.equal((await rig.read('s')).err, 'The first entries of "s" have been deleted or trimmed: it now begins at 30-0.\n')
})

t.test('a slow reader hears of a trim that overtakes it, and gets nothing that was added after its start', async t => {
  const rig = await Rig.start(t)
  await Promise.all(Array.from({ length: 200 }, (_, i) => rig.redis.xadd('s', i + 1, 'v', 'x'.repeat(30_000))))
  const { said, ended } = rig.start(readTool, ['s'], () => rig.run('XTRIM s MINID 190; XADD s * v new'))
  await ended
  t.match(said.err, /^"s" was trimmed during the read, so entries from \S+ on may be missing\.\n$/)
  t.equal(placesOf(said.out).at(-1), 's 200-0')
})

t.test('groups beyond the first are merged through files, and a line that two of them have comes once', async t => {
  const lineOf = (number: number): Buffer => {
    const fields = [Buffer.from('v'), Buffer.alloc(number % 300 === 0 ? 300_000 : 1, 'x')]
    return jsonLines(
      Buffer.from(',"id":"0'),
      wireEntriesOf([[Buffer.from(`${Math.floor(number / 12)}-${number % 12}`), fields]]),
    )
  }
  async function* source(first: number): Lines {
    yield Buffer.alloc(0)
    for (let number = first; number < 1000; number += 70) yield lineOf(number)
  }
  async function* groups(): AsyncGenerator<() => Lines> {
    for (let i = 0; i < 75; i++) yield () => source(i % 70)
  }
  const merged = Buffer.concat(await Array.fromAsync(mergeGroups(groups()), page => Buffer.from(page)))
  t.ok(merged.equals(Buffer.concat(Array.from({ length: 1000 }, (_, i) => lineOf(i)))))
})

t.test('a prefix of more streams than are merged in memory comes in order', SLOW, async t => {
  const rig = await Rig.start(t)
  const streams = sized(2200, 100_000)
  const fill = `for i = 1, 2 * ARGV[1] do redis.call('XADD', 'p:' .. i % ARGV[1], i .. '-0', 'n', i) end`
  await rig.redis.eval(fill, 0, streams)
  const ids = linesOf((await rig.read('--prefix', 'p:')).out).map(line => parseInt(line.id))
  t.equal(String(ids), String(Array.from({ length: 2 * streams }, (_, i) => i + 1)))
})

t.test('--follow goes on with new entries, new streams and replaced streams', async t => {
  const rig = await Rig.start(t)
  await rig.run('XADD p:a 5 k yes; XADD p:a 6 k no')
  const { said, ended } = rig.start(readTool, ['--prefix', 'p:', '--where', 'k=yes', '--follow', '--count', '5'])
  const after = async (count: number, commands: string): Promise<void> => {
    await until(`${count} lines`, () => linesOf(said.out).length === count)
    await rig.run(`MULTI; ${commands}; EXEC`)
  }
  await after(1, 'XADD p:a MAXLEN 1 7 k yes')
  await after(2, 'XADD p:b 1 k yes')
  await after(3, 'DEL p:a; XADD p:a 2 k yes')
  await after(4, 'XADD p:a 3 k yes; XADD p:a MAXLEN 1 4 k yes')
  await ended
  t.same(placesOf(said.out), ['p:a 5-0', 'p:a 7-0', 'p:b 1-0', 'p:a 2-0', 'p:a 4-0'])
  t.match(said.err, /^"p:a" has been deleted or replaced.*\nEntries of "p:a" were trimmed or deleted before .*\n$/)
})

t.test('--follow does not print the history again when a stream has lost its latest entries', async t => {
  const rig = await Rig.start(t)
  const id = (number: number): string => `1700000000000-${number}`
  await rig.run(`XADD s ${id(1)} n 1; COPY s behind; XADD s ${id(2)} n 2`)
  const { said, ended } = rig.start(readTool, ['s', '--follow', '--count', '3'])
  await until(() => said.out !== '')
  await rig.run('RENAME behind s')
  await until(() => said.err !== '')
  await rig.run(`XADD s ${id(3)} n 3`)
  await ended
  t.same(
    linesOf(said.out).map(line => line.fields.n),
    ['1', '2', '3'],
  )
  t.equal(said.err, `"s" has lost its latest entries, as in a failover. Reading goes on after ${id(1)}.\n`)
})

t.test('--follow keeps the position of a stream with any name', async t => {
  using positions = new Positions()
  const [keys, seen] = [['', 'a', 'a\0', 'a\0b', '\xff'], { head: 2n ** 128n - 1n, added: 2 ** 53 - 1 }]
  positions.set('a\0', seen)
  for (const key of [...keys, 'gone']) positions.add(key)
  positions.delete('gone')
  t.same([...positions.lists(2)], [keys.slice(0, 2), keys.slice(2, 4), keys.slice(4)])
  t.strictSame(
    keys.map(key => positions.get(key)),
    [undefined, undefined, seen, undefined, undefined],
  )
})

t.test('the positions of many streams do not stay in memory', SLOW, async t => {
  const [count, padding] = [sized(40_000, 1_000_000), 'x'.repeat(900)]
  const script = `
    import { Positions } from ${JSON.stringify(join(ROOT, 'src/cli/events/positions.ts'))}
    const positions = new Positions()
    const fill = (from, to) => {
      for (let i = from; i < to; i++) positions.set(String(i).padStart(9) + '${padding}', { head: 1n, added: i })
      gc()
      return process.memoryUsage.rss()
    }
    const before = fill(0, 10_000)
    console.log(fill(10_000, ${count}) - before)`
  const flags = ['--expose-gc', '--max-semi-space-size=1', '--import', 'tsx', '--input-type=module', '-e', script]
  const { stdout } = await promisify(execFile)(process.execPath, flags)
  t.ok(Number(stdout) < 15e6, `the process has grown by ${stdout.trim()} bytes`)
})

t.test('the end of a reply is found wherever its chunks end', async t => {
  const replies = ['*2\r\n_\r\n*1\r\n$4\r\n\r\n*9\r\n', '-ERR 12\r\n', '$-1\r\n', '*-1\r\n', '*0\r\n', '$0\r\n\r\n']
  replies.push('%1\r\n+a\r\n~2\r\n:-5\r\n,1.5\r\n', `=15\r\ntxt:${'\n'.repeat(11)}\r\n`)
  const bytes = Buffer.from(replies.join(''))
  for (const size of [1, 2, 3, 7, bytes.length]) {
    const [framer, found] = [new ReplyFramer(), ['']]
    for (let start = 0; start < bytes.length; start += size) {
      const chunk = bytes.subarray(start, start + size)
      for (let at = 0; at < chunk.length;) {
        found[found.length - 1] += chunk.toString('latin1', at, (at = framer.pass(chunk, at)))
        if (framer.isBetweenReplies) found.push('')
      }
    }
    t.same(found, [...replies, ''])
  }
})

t.test('--follow waits for a missing stream and through a restart, and ends at --until', SLOW, async t => {
  const dir = tempDir(t)
  const { server, port } = await startInProcess(t, dir)
  const rig = Rig.at(t, port)
  const { said, ended } = rig.start(readTool, ['s', '--follow', '--until', '2-0'])
  await until(() => said.err.includes('no stream "s" yet'))
  await rig.run('XADD s 1 n 1')
  await until(() => said.out !== '')
  await server.close({ save: true })
  await until(() => said.err.includes('Waiting for'))
  await startInProcess(t, dir, { port })
  await rig.run('XADD s 2 n 2; XADD s 3 n 3')
  await ended
  t.same(placesOf(said.out), ['s 1-0', 's 2-0'])
})

t.test('on Redis it follows a prefix, and refuses what needs XSCAN', NEEDS_REDIS, async t => {
  const redis = await startRedisServer()
  t.teardown(() => redis.stop())
  const rig = Rig.at(t, redis.port)
  await rig.run('XADD p:a 2 n 1; XADD p:b 1 n 2')
  const { said, ended } = rig.start(readTool, ['--prefix', 'p:', '-f', '--count', '3'])
  await until(() => linesOf(said.out).length === 2)
  await rig.run('XADD p:b 3 n 3')
  await ended
  t.same(placesOf(said.out), ['p:b 1-0', 'p:a 2-0', 'p:b 3-0'])
  await t.rejects(rig.read('p:a', '--contains', '1'), /needs the command XSCAN/)
  await t.rejects(rig.erase('p:a', '--contains', '1'), /needs the command XSCAN/)
})

t.test('dead letters under a prefix, and Unix seconds, get a notice', async t => {
  const rig = await Rig.start(t)
  await rig.run('XPREFIXSET p: GROUP g MAXDELIVER 1; XADD p:7 1 user bob')
  t.equal((await rig.read('--prefix', 'p:')).err, '')
  await rig.run('XREADPREFIX p: g w; XNACK p:7 g FAIL IDS 1 1')
  t.match((await rig.read('--prefix', 'p:')).err, /^The prefix includes dead letters, .* "p:7:dead"\.\n$/)
  t.equal((await rig.read('p:7:dead')).err, '')
  t.match((await rig.read('p:7', '--until', '1800000000')).err, /taken as an ID\. Write Unix seconds as 1800000000000/)
  await rig.run(`XADD day ${new Date(2026, 2, 15) - 1} n 1; XADD day ${+new Date(2026, 2, 15)} n 2`)
  t.match((await rig.read('day', '--since', '2026-03-14', '--until', '2026-03-14T23:59:59.999')).out, /^.*"1"\}\}\n$/)
})

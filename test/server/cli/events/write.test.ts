// `millrace write`: what it stores, which files it takes, and how it goes on after a failure.

import { Readable } from 'node:stream'
import t from 'tap'
import { linesOf } from '../../../../src/cli/events/input-lines.js'
import { writeTool } from '../../../../src/cli/events/write.js'
import { findRedisServer, startRedisServer } from '../../../support/redis-server.js'
import { numbered, Rig } from './rig.js'

const TEXT = '{"a":"é😀"}\n{"b":2}\n'
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le')
const wide = (count: number): string => JSON.stringify({ ...Array<number>(count).fill(0) })
const upTo = (count: number): string[] => Array.from({ length: count }, (_, i) => `n ${i + 1}`)

for (const name of ['Millrace', 'Redis']) {
  const skip = name === 'Redis' && findRedisServer() === undefined
  t.test(`on ${name}, what read prints is written back byte for byte`, { skip }, async t => {
    const redis = name === 'Redis' ? await startRedisServer() : undefined
    t.teardown(() => redis?.stop())
    const rig = redis === undefined ? await Rig.start(t) : Rig.at(t, redis.port)
    const everyByte = Buffer.from(Array.from({ length: 256 }, (_, i) => i))
    await rig.redis.xadd('s', '1-1', 'a', everyByte, 'a', '', everyByte, '{"base64":"AA=="}')
    await rig.redis.xadd('s', '2-0', '9', 'é"\\\n', '1', 'x'.repeat(700_000))
    for (let i = 3; i < 100; i++) void rig.redis.xadd('s', `${i}-0`, 'n', i)
    await rig.redis.xadd('s', `${2n ** 64n - 1n}-${2n ** 64n - 1n}`, 'last', 'one')
    const { out } = await rig.read('s')
    t.equal((await rig.write('copy', rig.file(out), '--keep-ids')).out, 'Added 100 entries to "copy".\n')
    t.same(await rig.redis.xrangeBuffer('copy', '-', '+'), await rig.redis.xrangeBuffer('s', '-', '+'))
    const again = await rig.write('copy', rig.file(out.slice(out.indexOf('\n')), 'rest'), '--keep-ids')
    t.match(again.out, 'Added 0 entries to "copy". Skipped 99')
    const other = rig.file('{"id":"3-0","fields":{"n":"other"}}', 'other')
    await t.rejects(rig.write('copy', other, '--keep-ids'), /^Line 1 cannot be added: ERR The (ID|stream)/)

    t.match((await rig.write('wide', rig.file(wide(3990)))).out, 'Added 1 entry')
    await rig.write('plain', rig.file('{"n": 1.10, "big": 12345678901234567890, "o": {"a": [1e3, null]}, "t": true}'))
    t.same(await rig.entries('plain'), ['n 1.10 big 12345678901234567890 o {"a": [1e3, null]} t true'])
  })
}

t.test('a file gives the same lines however it was saved, and wherever its chunks end', async t => {
  const files = {
    plain: Buffer.from(TEXT),
    'byte order marks': Buffer.from(TEXT.replace(/^\{/gm, '\ufeff{')),
    CRLF: Buffer.from(TEXT.replaceAll('\n', ' \r\n')),
    CR: Buffer.from(TEXT.replaceAll('\n', '\r')),
    'no final newline': Buffer.from(TEXT.trim()),
    'UTF-16': utf16(TEXT.replaceAll('\n', '\r\n')),
    'UTF-16, big-endian': utf16(TEXT).swap16(),
  }
  for (const [name, bytes] of Object.entries(files)) {
    for (const chunks of [[bytes], Array.from(bytes, byte => Buffer.of(byte))]) {
      const parts = await Array.fromAsync(linesOf(Readable.from(chunks)), ({ first, lines }) =>
        lines.map((line, i) => `${first + i} ${line}`),
      )
      t.same(parts.flat(), ['1 {"a":"é😀"}', '2 {"b":2}'], name)
    }
  }
})

t.test('a bad line is named by its number, and nothing after it is added', async t => {
  const rig = await Rig.start(t)
  const around = (line: string): string => `{"n":1}\r\n\r\n${line}\r\n{"n":2}\r\n`
  const cases: [content: string | Buffer, why: string][] = [
    [around('{"n":'), 'it is not JSON'],
    [around('[1]'), 'it is an array'],
    [around('{}'), 'it has no field'],
    [around(wide(3991)), 'it has more than 3990 fields'],
    [Buffer.from(around('{"n":"é"}'), 'latin1'), 'it is not valid Unicode'],
    [utf16(around('{"n":"\ud800"}')), 'it is not valid Unicode'],
  ]
  for (const [i, [content, why]] of cases.entries()) {
    await t.rejects(rig.write(`s${i}`, rig.file(content)), new RegExp(`^Line 3 cannot be added: ${why}.* up to 1\\.`))
    t.same(await rig.entries(`s${i}`), ['n 1'])
  }
  await t.rejects(rig.write('s', rig.file(utf16(TEXT).subarray(2, -2).fill(0x61, 12, 18))), /^Line 1 .* NUL bytes/)
  await t.rejects(rig.write('s', rig.file(TEXT), '--keep-ids'), /^Line 1 .* --keep-ids needs "id"/)
  await t.rejects(rig.write('s', `${rig.file('')}.missing`), /^Cannot read .*ENOENT/)
  await rig.run('SET text 1')
  await t.rejects(rig.write('text', rig.file(TEXT)), /^Line 1 .* WRONGTYPE/)
  t.equal((await rig.write('s', rig.file('\n'))).out, 'Added 0 entries to "s".\n')
})

t.test('a load goes on after the line that stopped it, also from a corrected copy', async t => {
  const rig = await Rig.start(t)
  await rig.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s MAXBACKLOG 1500')
  const file = rig.file(`${numbered(2200)}oops\n${numbered(99, 2202)}`)
  await t.rejects(rig.write('s', file), /^Line 1501 cannot be added: BACKLOG.* up to 1500\. Once the cause/)
  await rig.run('XCFGSET s MAXBACKLOG NONE')
  await t.rejects(rig.write('s', file), /^Line 2201 /)
  const changed = rig.file(numbered(2300).replace('"n":7}', '"n":0}'), 'changed')
  await t.rejects(rig.write('s', changed), /^An unfinished load has added 2,200 entries .* delete the key "s:load-/)
  const corrected = rig.file(utf16(numbered(2300).replaceAll('\n', '\r\n')), 'corrected')
  const { out } = await rig.write('s', corrected)
  t.equal(out, 'Added 100 entries to "s". Skipped 2,200 that an earlier load added.\n')
  t.same(await rig.entries('s'), upTo(2300))
})

t.test('a finished load is not repeated, unless the file is another or the stream has been deleted', async t => {
  const rig = await Rig.start(t)
  const added = async (...file: [string, string?]): Promise<number> =>
    parseInt((await rig.write('s', rig.file(...file))).out.slice('Added '.length))
  t.same([await added(numbered(3)), await added(numbered(3)), await added(numbered(5))], [3, 0, 2])
  const [receipt] = await rig.redis.keys('s:load-*')
  t.ok((await rig.redis.ttl(receipt)) > 0)
  await rig.run('XTRIM s MAXLEN 0')
  t.equal(await added(numbered(5)), 0)
  await rig.run('DEL s')
  t.equal(await added(numbered(5)), 5)
  await rig.run('DEL s')
  for (let i = 0; i < 6; i++) await rig.run('XADD s 9999999999999-* other 1')
  t.equal(await added(numbered(5)), 5)
  t.equal(await added(numbered(5), 'elsewhere'), 5)
  t.equal(await added(numbered(1) + numbered(6, 7), 'elsewhere'), 7)
})

t.test('a load says so if its IDs are too old for the retention of the stream', async t => {
  const rig = await Rig.start(t)
  await rig.run('XPREFIXSET aging: MAXAGE 3600000')
  const noticeOf = async (key: string, id: string): Promise<string> =>
    (await rig.write(key, rig.file(`{"id":"${id}","fields":{"a":"1"}}`), '--keep-ids')).err
  t.match(await noticeOf('aging:1', '1700000000000-0'), 'older than the MAXAGE of "aging:1"')
  t.equal(await noticeOf('aging:2', `${Date.now()}-0`), '')
  t.equal(await noticeOf('aging:3', '1-0'), '', 'an ID that is no time ages from its arrival')
  t.equal(await noticeOf('lasting', '1700000000000-0'), '')
})

t.test('of two loads of one file at the same time, no entry comes twice', async t => {
  const rig = await Rig.start(t)
  const file = rig.file(numbered(3000))
  const results = await Promise.allSettled([rig.write('s', file), rig.write('s', file)])
  for (const result of results) if (result.status === 'rejected') t.match(result.reason.message, 'another load')
  await rig.write('s', file)
  t.same(await rig.entries('s'), upTo(3000))
})

t.test('a repeated load says why it adds nothing, or everything', async t => {
  const rig = await Rig.start(t)
  const lines = (...values) => values.map((n, i) => `{"id":"${i + 1}-0","fields":{"n":"${n}"}}\n`).join('')
  const file = rig.file(lines(1, 2))
  await rig.write('s', file)
  await t.rejects(rig.write('s', file, '--keep-ids'), /^An earlier load has added these lines with new IDs/)
  t.equal((await rig.write('s', file)).err, '')
  await rig.run('XTRIM s MAXLEN 1')
  t.match(await rig.write('s', file), { out: /^Added 0 /, err: /^The stream no longer has all .* delete the stream/ })
  await rig.run('DEL s')
  t.match(await rig.write('s', file, '--keep-ids'), { out: /^Added 2 /, err: /^$/ })
  t.match(await rig.write('s', file, '--keep-ids'), { out: /^Added 0 /, err: /^$/ })
  t.match(await rig.write('s', rig.file(lines(1, 3))), { out: /^Added 2 /, err: /^The file has changed since/ })
})

t.test('lines of several streams get one notice, also if they are then refused', async t => {
  const rig = await Rig.start(t)
  await rig.run('XADD a:1 4 n 1; XADD a:1 5 n 2; XADD a:10 5 n 3; XADD a:2 6 n 4')
  const file = rig.file((await rig.read('--prefix', 'a:')).out)
  const notice = /^Line [23] is of another stream than the lines before it, but all go to "\w+"\.\n$/
  t.match(await rig.write('merged', file), { out: /^Added 4 /, err: notice })
  const { said, ended } = rig.start(writeTool, ['copy', file, '--keep-ids'])
  await t.rejects(ended, /^Line 3 cannot be added: .* Once the cause is removed, the same command goes on/)
  t.match(said.err, notice)
  t.equal((await rig.write('one', rig.file((await rig.read('a:1')).out))).err, '')
})

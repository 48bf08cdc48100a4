// Files, dumps and replication streams of Redis 8.10 and later, and of Valkey 9.2. No such server is at hand, so they
// are assembled from the layouts in src/rdb/hash-templates.ts and src/rdb/inline-command.ts.

import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { PayloadError } from '../../../src/rdb/payload-error.js'
import { journaledPayload } from '../../../src/rdb/journaled-payload.js'
import { importFiles } from '../../../src/server/import/import-files.js'
import { placesIn } from '../../../src/storage/data-directory.js'
import { SLOW } from '../../support/slow.js'
import { damages, payloadOf, READ, restored } from '../../unit/rdb/rdb-fixture.js'
import { info, startNode, until, words } from '../../server/replication/harness.js'
import type { Node } from '../../server/replication/harness.js'
import { MemoryRows } from '../../support/memory-rows.js'
import { encodeCommand } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { aofFile, rdbFile, text } from './handmade.js'

const byte = String.fromCharCode
const bytes = (latin1: string): Buffer => Buffer.from(latin1, 'latin1')

/** Of short texts, and integers below 128. */
function listpack(...items: (string | number)[]): string {
  const element = (item: string | number): string =>
    typeof item === 'number' ? byte(item, 1) : byte(0x80 | item.length) + item + byte(item.length + 1)
  const body = items.map(element).join('')
  return text(`${byte(body.length + 7, 0, 0, 0, items.length, 0)}${body}\xff`)
}

const strings = (...items: string[]): string => items.map(text).join('')
const template = (number: number, ...names: string[]): string => byte(0xf2, number, names.length) + strings(...names)
const command = (line: string): string => `\xf2${aofFile(line).toString('latin1')}`
const EXPIRED = '\xfd\x01\0\0\0'

/** Each is the hash { 7: a, id: 5, name: '' }, in the four forms that carry its names. */
const NAMES = [`\0${listpack(7, 'id', 'name')}`, `\x01\x03\xc0\x07${strings('id', 'name')}`]
const VALUES = `${text('a')}\xc0\x05${text('')}`
const DUMPS = NAMES.flatMap(names => [`\x1d${names}${listpack(99, 'a', 5, '')}`, `\x1f${names}${VALUES}`])
const HASH = '*6\r\n$1\r\n7\r\n$1\r\na\r\n$2\r\nid\r\n$1\r\n5\r\n$4\r\nname\r\n$0\r\n\r\n'
const WITH_TEMPLATES = [
  template(0, 'only'),
  template(3, '7', 'id', 'name'),
  `\x1e${text('packed')}${listpack(3, 'a', 5, '')}`,
  `\xf1\x20${text('plain')}\x03${VALUES}`,
  `\x20${text('other')}\0${text('one')}`,
  ...DUMPS.map((dump, i) => dump[0] + text(`own${i}`) + dump.slice(1)),
].join('')

async function load(t: Teardown, file: Buffer, name = 'dump.rdb') {
  const [path, dir] = [join(tempDir(t), name), tempDir(t)]
  writeFileSync(path, file)
  return { dir, ...(await importFiles([path], dir)) }
}

/** The bytes of a node's journal, which its replicas of older releases must be able to run. */
function journalOf({ dir }: Node): string {
  const { journal } = placesIn(dir)
  return readdirSync(journal, { withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ name }) => readFileSync(join(journal, name), 'latin1'))
    .join('')
}

/** Answers any replica with this full sync and these commands. Returns its port. */
async function startPrimary(t: Teardown, file: Buffer, stream: Buffer): Promise<number> {
  const server = createServer(socket => {
    t.teardown(() => socket.destroy())
    socket.on('error', () => socket.destroy())
    socket.on('data', request => {
      if (request.includes('ACK')) return
      if (!request.includes('PSYNC')) return void socket.write(request.includes('millrace') ? '-ERR no\r\n' : '+OK\r\n')
      socket.write(Buffer.concat([bytes(`+FULLRESYNC ${'a'.repeat(40)} 0\r\n$${file.length}\r\n`), file, stream]))
    })
  })
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

t.test('hashes with templates import as ordinary hashes, whatever later version the file has', async t => {
  const { dir, keys, skipped } = await load(t, rdbFile(WITH_TEMPLATES, 'REDIS0099'))
  t.same([keys, skipped], [7, { 'exemptions from eviction': 1 }])
  const { client, say } = await startNode(t, {}, dir)
  for (const key of ['packed', 'plain', 'own0', 'own1', 'own2', 'own3'])
    t.equal(await client.text('HGETALL', key), HASH)
  t.equal(await say('HGETALL other'), 'only one')
})

t.test('commands between the keys of Valkey run in their place, also on keys that have expired since', async t => {
  const records = [
    `\0${strings('a', 'one')}${EXPIRED}\0${strings('gone', 'x')}${EXPIRED}\0${strings('kept', 'x')}`,
    ...['MULTI', 'APPEND gone y', 'PERSIST kept', 'EXEC'].map(command),
    `\xfe\x01\0${strings('a', 'two')}${command('MOVE a 0 REPLACE')}`,
  ]
  const { dir, keys, skipped } = await load(t, rdbFile(records.join(''), 'VALKEY081'))
  t.same([keys, skipped], [2, { 'expired keys': 1 }])
  t.equal(await (await startNode(t, {}, dir)).say('MGET a gone kept'), 'two nil x')
})

t.test('what is unknown or corrupt is named', SLOW, async t => {
  const key = text('k')
  const hugeName = '\xc3\x01\x80\x7f\xff\xff\xff\0'
  const cases: [header: string, records: string, message: RegExp][] = [
    ['REDIS0017', `\x22${key}`, /key "k" of database 0: sets with expiring members are not supported/],
    ['REDIS0020', `\xfe\x02\x63${key}`, /key "k" of database 2: values of type 99 are not supported/],
    ['REDIS0020', '\xf0', /offset 10: record type 240 is not supported/],
    ['VALKEY081', `\x17${key}`, /key "k" of database 0: path hashes are not supported/],
    ['VALKEY082', `\x1e${key}`, /key "k" of database 0: values of type 30 are not supported/],
    ['VALKEY081', '\xf1', /record type 241 is not supported/],
    ['VALKEY081', template(0, 'a'), /expected a command/],
    ['VALKEY081', '\xf2*1\r\n$999999999\r\n', /the file is truncated/],
    ['VALKEY081', command('PHSET k p'), /command "PHSET" "k": this command is not supported/],
    ['VCS\x01\x01\0\x01\x04\x22', '', /compressed with LZ4 or Zstandard; set "rdbcompression yes"/],
    ['REDIS0015', `\x20${key}\x05`, /key "k".*template 5 is not defined/],
    ['REDIS0015', template(1, 'a') + template(1, 'b'), /template 1 is defined twice/],
    ['REDIS0015', template(1), /template without fields/],
    ['REDIS0015', template(1, 'a', 'a'), /a field twice or out of order/],
    ['REDIS0015', template(1, 'aa', 'b'), /a field twice or out of order/],
    ['REDIS0015', '\xf2\0\x80\xff\xff\xff\xff', /a count is corrupt/],
    ['REDIS0015', `\xf2\0\x01${hugeName}`, /templates of more than 256 MiB/],
    ['REDIS0015', `${template(1, 'a', 'b')}\x1e${key}${listpack(1, 'x')}`, /key "k".*fewer values/],
    ['REDIS0015', `${template(1, 'a')}\x1e${key}${listpack(1, 'x', 'y')}`, /key "k".*more values/],
    ['REDIS0015', `\x1f${key}\x02`, /key "k".*names in an unknown form/],
  ]
  for (const [header, records, message] of cases) await t.rejects(load(t, rdbFile(records, header)), message)
})

t.test('a damaged dump with a template is a value or a PayloadError', async t => {
  const rows = new MemoryRows()
  const outcomes = new Set<string>()
  for (const body of DUMPS.flatMap(dump => [...damages(bytes(dump))])) {
    try {
      restored(rows, journaledPayload(payloadOf(body, 15), READ)).drop()
      outcomes.add('value')
    } catch (error) {
      outcomes.add(error instanceof PayloadError ? 'refused' : String(error))
    }
  }
  t.same([...outcomes].sort(), ['refused', 'value'])
})

const CODE = "#!lua name=l\nredis.register_function('f', function() return 42 end)"
const LIBRARIES = payloadOf(bytes(`\xf5\x40${byte(CODE.length)}${CODE}`), 15)
const STRING = payloadOf(bytes(`\0${text('plain')}`), 17)
const VALKEY_HASH = payloadOf(bytes(`\x16\x01${strings('f', 'v')}\0\0\0\0\0\x10\0\0`), 81)
/** As HIMPORT SET sends them, without a checksum. */
const TEMPLATES = DUMPS.map(dump => bytes(`${dump}\x0f\0${'\0'.repeat(8)}`))
const PAYLOADS = [...TEMPLATES, STRING, VALKEY_HASH]
const RESTORES = [
  ...PAYLOADS.map((payload, i) => ['RESTORE', `r${i}`, 0, payload, 'REPLACE', 'ABSTTL']),
  ['FUNCTION', 'RESTORE', LIBRARIES, 'REPLACE'],
]

async function checkRestored(t: Test, { client, say }: Node): Promise<void> {
  for (const i of TEMPLATES.keys()) t.equal(await client.text('HGETALL', `r${i}`), HASH)
  t.equal(await say('GET r4', 'HPEXPIRETIME r5 FIELDS 1 f'), `plain ${2 ** 44}`)
  t.match(await say('FUNCTION LIST'), 'library_name l')
}

function checkJournal(t: Test, node: Node): void {
  const journal = journalOf(node)
  t.equal(journal.match(/RESTORE/g)?.length, RESTORES.length)
  for (const payload of [...PAYLOADS, LIBRARIES]) t.notOk(journal.includes(payload.toString('latin1')))
  t.notMatch(journal, /LMOVEM|ZMOVE|BLESS|\*4\r\n\$4\r\nMOVE/i)
}

t.test('RESTORE takes later versions, and journals them in an older one', async t => {
  const node = await startNode(t)
  for (const restore of RESTORES) t.equal(await node.client.text(...restore), '+OK\r\n')
  const refusal = async (body: string, version: number): Promise<string> =>
    words(await node.client.text('RESTORE', 'k', 0, payloadOf(bytes(body), version)))
  t.equal(await refusal('\x17\0', 81), '-ERR Bad data format: path hashes are not supported')
  t.equal(await refusal('\x28\0', 18), '-ERR Bad data format: values of type 40 are not supported')
  t.equal(await refusal(`\x1e${listpack(0, 'a')}`, 15), '-ERR Bad data format', 'only a file has numbered templates')
  t.equal(await refusal(`${DUMPS[0]}x`, 15), '-ERR Bad data format')
  checkJournal(t, node)
  await node.server.close({ save: false })
  await checkRestored(t, await startNode(t, {}, node.dir))
})

const STREAM = Buffer.concat([
  aofFile('SELECT 0', 'RPUSH jobs a b c d', 'LMOVEM jobs active LEFT RIGHT EXACTLY 2 BULK'),
  aofFile('MULTI', 'lmovem jobs jobs right right count 5 obo', 'LMOVEM active jobs RIGHT LEFT', 'EXEC'),
  aofFile('ZADD z 1 a 2 b 3 c 4 d', 'ZMOVE z y MAX', 'ZMOVE z y BYSCORE 2 3 COUNT 1', 'ZMOVEMEMBER z y MEMBERS 1 a'),
  aofFile('SET k old', 'BLESS SET k NO-EVICT', 'SELECT 1', 'SET k new', 'MOVE k 0 REPLACE', 'SELECT 0'),
  aofFile('CLUSTER SETSLOT 1 STABLE', 'SET c 1 IFNE 2'),
  ...RESTORES.map(encodeCommand),
  aofFile('SET done yes'),
])

async function checkStream(t: Test, node: Node): Promise<void> {
  t.equal(await node.say('LRANGE jobs 0 -1', 'LRANGE active 0 -1', 'MGET k c'), 'b d c a new 1')
  t.equal(await node.say('ZRANGE y 0 -1 WITHSCORES', 'ZRANGE z 0 -1'), 'a 1 b 2 d 4 c')
  await checkRestored(t, node)
}

t.test('the newer writes import from an AOF', async t => {
  const { dir, skipped } = await load(t, STREAM, 'appendonly.aof')
  t.same(skipped, { 'exemptions from eviction': 1 })
  await checkStream(t, await startNode(t, {}, dir))
})

t.test('a replica takes the full sync and the newer writes, and journals effects of older releases', SLOW, async t => {
  const port = await startPrimary(t, rdbFile(WITH_TEMPLATES, 'REDIS0015'), STREAM)
  const node = await startNode(t)
  await node.say(`REPLICAOF 127.0.0.1 ${port}`)
  let failure: string | undefined
  await until('it has caught up', async () => {
    failure = (await info(node.client)).master_link_last_error
    return failure !== undefined || (await node.say('GET done')) === 'yes'
  })
  t.equal(failure, undefined)
  t.equal(await node.client.text('HGETALL', 'packed'), HASH)
  await checkStream(t, node)
  checkJournal(t, node)
})

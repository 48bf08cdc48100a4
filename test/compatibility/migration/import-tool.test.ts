// `millrace import` with old, unusual and damaged input.

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { importTool } from '../../../src/cli/admin/import.js'
import { words } from '../../server/replication/harness.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { aofFile, MODULE_EXTRAS, MODULE_KEY, OLD_ENCODINGS, rdbFile, text } from './handmade.js'
import { imported, runTool, startMillrace } from './peers.js'

function directoryWith(files: Record<string, Buffer | string>): string {
  const dir = tempDir(t)
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(dir, name), bytes)
  return dir
}

async function replies(dir: string, commands: string[]): Promise<Record<string, string>> {
  const server = await startMillrace(t, dir)
  const all = await server.client.lines(commands)
  await server.stop()
  return Object.fromEntries(commands.map((command, i) => [command, words(all[i])]))
}

t.test("old encodings import into Redis' own directory, as a start there suggests", async t => {
  const dir = directoryWith({
    'dump.rdb': rdbFile(`${OLD_ENCODINGS}${MODULE_KEY}${MODULE_EXTRAS}\xfe\x20\0\x01k\x01v`),
  })
  await t.rejects(startMillrace(t, dir), { message: `millrace import ${dir}/dump.rdb --dir ${dir}` })
  const { out } = await runTool(importTool, join(dir, 'dump.rdb'), '--dir', dir, '--skip-modules')
  t.match(out, /imported 11 keys.*expired keys: 1.*empty keys: 1.*module keys: 1.*--databases 33/s)
  await t.rejects(runTool(importTool, dir, '--dir', dir), /not an empty folder/)
  const expected = {
    'LRANGE list 0 -1': 'a -5',
    'LRANGE ziplist 0 -1': 'a 12 -128 256 -8388608 16777216 -9223372036854775808 b',
    'LRANGE quicklist 0 -1': 'a b',
    'ZRANGE zset 0 -1 WITHSCORES': 'c -inf a 1.5 b inf',
    'ZRANGE zipzset 0 -1 WITHSCORES': 'z -0 a 1 b 2.5',
    'HGETALL zipmap': 'a b c d',
    'HGETALL ziphash': 'a 0',
    'HPEXPIRETIME candidate FIELDS 1 f': String(2 ** 44),
    'EXPIRETIME seconds': '2147483647',
    'GET tagged': 'v',
  }
  t.same(await replies(dir, Object.keys(expected)), expected)
})

t.test('a single AOF with a preamble, scripts and a torn end', async t => {
  const preamble = rdbFile(`\xfa${text('aof-preamble')}\xc0\x01\xfd\x01\0\0\0\0${text('revived')}${text('v')}`)
  const commands = aofFile(
    'PERSIST revived',
    `SET long ${'x'.repeat(600_000)}`,
    "EVAL redis.call('INCR',KEYS[1]) 1 n",
    "EVAL redis.call('INCR','n');error('late') 0",
    'HSETEX h PXAT 999999999999999 FIELDS 2 a 1 b 2',
    'HPEXPIREAT h 999999999999999 FIELDS 1 a',
    'SET gone 1',
    'PEXPIREAT gone 5',
    'INCR gone',
    'MULTI',
    'INCR n',
    'EXEC',
    'MULTI',
    'INCR n',
    'EXEC',
  )
  const dir = directoryWith({ 'appendonly.aof': Buffer.concat([preamble, commands.subarray(0, -3)]) })
  t.match((await runTool(importTool, dir, '--dir', dir, '--allow-truncated')).out, 'truncated end of the AOF: 47')
  const expected = {
    'MGET revived n gone': 'v 3 nil',
    'HPEXPIRETIME h FIELDS 1 a': String(2 ** 46 - 1),
    'STRLEN long': '600000',
  }
  t.same(await replies(dir, Object.keys(expected)), expected)
})

t.test('bad input is located and leaves nothing behind', SLOW, async t => {
  const good = rdbFile(`\0${text('key')}${text('value')}`)
  const cases: [Record<string, Buffer | string>, RegExp][] = [
    [{ 'a.rdb': good.subarray(0, 17) }, /offset 15, key "key" of database 0: the file is truncated/],
    [{ 'a.rdb': Buffer.from(good).fill(1, 16, 17) }, /offset 29: the checksum/],
    [{ 'a.rdb': '' }, /offset 0: the file is empty/],
    [{ 'a.rdb': rdbFile('', 'REDIS0000') }, /no RDB version 0/],
    [{ 'a.rdb': rdbFile(MODULE_KEY) }, /key "json".*--skip-modules/],
    [{ 'a.rdb': rdbFile('\0\x01\x1b\0\0\x01\x1b\0') }, /key "\\x1b".*duplicate/],
    [{ 'a.rdb': rdbFile(`\xf5${text('nonsense')}`) }, /offset 19: .*metadata/],
    [{ 'a.aof': aofFile('SET a 1', 'SET b 2').subarray(0, -1) }, /offset 27: the file is truncated/],
    [{ 'a.aof': aofFile('MULTI', 'SET a 1') }, /inside a transaction/],
    [{ 'a.aof': aofFile('SET a 1', 'LPUSH a 1') }, /offset 27, command "LPUSH" "a": WRONGTYPE/],
    [{ 'a.aof': aofFile('CONFIG SET hz 5') }, /not a supported write command/],
    [{ 'a.aof': aofFile('JSON.SET a . 1') }, /"JSON.SET" "a".*--skip-modules/],
    [{ 'a.aof': 'hello' }, /offset 0: expected a command/],
    [{ 'a.manifest': 'file b.aof seq 1 type i\n' }, /line 1: the file b.aof is missing/],
    [{ 'a.manifest': '#\nfile ../b.aof seq 1 type i\n' }, /line 2: expected/],
    [{ 'a.rdb': good, 'a.aof': '' }, /name the one to import/],
  ]
  const parent = tempDir(t)
  mkdirSync(join(parent, 'existing'))
  for (const [i, [files, message]] of cases.entries()) {
    await t.rejects(
      runTool(importTool, directoryWith(files), '--dir', join(parent, i % 2 ? 'new' : 'existing')),
      message,
    )
  }
  t.same(readdirSync(parent, { recursive: true }), ['existing'])
})

t.test('module commands in an AOF are skipped on request', async t => {
  const dir = directoryWith({ 'a.aof': aofFile('JSON.SET a . 1', 'SET b old', 'RENAME a b', 'SET c 1') })
  t.match((await runTool(importTool, dir, '--dir', dir, '--skip-modules')).out, /imported 1 keys.*module commands: 2/s)
})

t.test('renamed commands import under their original names', async t => {
  const dir = directoryWith({ 'a.aof': aofFile('SET a 1', 'wipe', 'put b 1', 'put c 1', 'DEL c') })
  await t.rejects(runTool(importTool, dir, '--dir', dir), /command "wipe": unknown command.*rename-command/)
  await t.rejects(runTool(importTool, dir, '--dir', dir, '--rename-command', 'SET'), /wrong number of arguments/)
  const renames = ['FLUSHDB', 'wipe', 'DEL', '', '--rename-command', 'SET', 'put']
  await runTool(importTool, dir, '--dir', dir, '--rename-command', ...renames)
  t.same(await replies(dir, ['KEYS *']), { 'KEYS *': 'b' })
})

t.test('records of slot migrations', SLOW, async t => {
  // The slots of a, b, c and d are 15495, 3300, 7365 and 11298.
  const begin = (name: string, slot: number) =>
    `CLUSTER SYNCSLOTS ESTABLISH SOURCE n NAME ${name} SLOTSRANGE ${slot} ${slot}`
  const finish = (name: string) => `CLUSTER SYNCSLOTS FINISH STATE SUCCESS NAME ${name} MESSAGE `
  const many = Array.from({ length: 1500 }, (_, i) => `{a}${i} 1`).join(' ')
  const importing = `\xf3${text('job')}\x01\x4c\xe4\x4c\xe4\0${text('b')}\x011\0${text('c')}\x011`
  const base = rdbFile(`\xfa${text('aof-base')}\xc0\x01${importing}`, 'VALKEY080')
  const cases: [Buffer, string][] = [
    [aofFile(`MSET ${many} b 1 c 1 d 1`, 'TRIMSLOTS RANGES 2 0 3300 11299 16383', 'SET a 1'), '1 nil 1 1 3'],
    [aofFile('MSET a 1 b 1', 'SELECT 1', 'CLUSTER FLUSHSLOT 3300 ASYNC'), '1 nil nil nil 1'],
    [aofFile(begin('x', 3300), begin('y', 7365), 'MSET a 1 b 1 c 1', finish('x')), '1 1 nil nil 2'],
    [rdbFile(importing, 'VALKEY080'), 'nil nil 1 nil 1'],
    [Buffer.concat([base, aofFile(finish('job'))]), 'nil 1 1 nil 2'],
  ]
  for (const [file, expected] of cases) {
    const { client, stop } = await imported(t, directoryWith({ 'a.aof': file }))
    t.equal(words((await client.lines(['MGET a b c d', 'DBSIZE'])).join('')), expected)
    await stop()
  }
  for (const record of ['TRIMSLOTS RANGES 1 5', 'TRIMSLOTS RANGES 1 0 16384', 'CLUSTER FLUSHSLOT']) {
    await t.rejects(imported(t, directoryWith({ 'a.aof': aofFile(record) })), /invalid range of hash slots/)
  }
})

t.test('a rewritten AOF may give a deleted ID above the last', async t => {
  const dir = directoryWith({ 'a.aof': aofFile('XADD s 1 a b', 'XSETID s 5-0 ENTRIESADDED 2 MAXDELETEDID 9-0') })
  await runTool(importTool, dir, '--dir', dir)
  t.same(await replies(dir, ['XADD s 5-* a b']), { 'XADD s 5-* a b': '5-1' })
})

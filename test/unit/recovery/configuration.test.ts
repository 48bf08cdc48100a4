// Replay gives the same data under any configuration, and leaves the configuration alone.

import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import type { ConfigValues } from '../../../src/config/config.js'
import { startInProcess } from '../../support/in-process.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

/** Each call starts a server in the same directory, runs commands and stops it without a checkpoint. */
function restarts(t: Test, dir = tempDir(t)) {
  return async (values: Partial<ConfigValues>, ...commands: string[]) => {
    const { server, connect, lines } = await startInProcess(t, dir, values)
    const replies = await (await connect()).lines(commands)
    await server.close({ save: false })
    t.same(
      replies.filter(reply => reply.startsWith('-')),
      [],
    )
    const last = replies.map(reply => reply.trim().split('\r\n').at(-1))
    return { values: last.filter(value => value !== '+OK'), log: lines.join('') }
  }
}

t.test('database numbers beyond one and two bytes', SLOW, async t => {
  const start = restarts(t)
  const values = { databases: 65_537 }
  await start(values, 'SET k zero', 'SELECT 256', 'SET k 1', 'FLUSHDB', 'SELECT 65536', 'SET k high')
  const after = await start(values, 'GET k', 'SELECT 256', 'DBSIZE', 'SELECT 65536', 'GET k')
  t.same(after.values, ['zero', ':0', 'high'])
})

t.test('more databases than the heap holds are refused', async t => {
  await t.rejects(restarts(t)({ databases: 2 ** 31 - 1 }), { message: /does not fit in the heap/ })
})

t.test('postponed appends stay in their database', async t => {
  const start = restarts(t)
  const adds = (count: number) => Array<string>(count).fill('XADD s * f v')
  await start({ databases: 300 }, ...adds(600), 'SELECT 256', ...adds(700), 'SWAPDB 0 299')
  await start({}, 'SAVE')
  t.same((await start({ databases: 300 }, 'SELECT 299', 'XLEN s', 'SELECT 256', 'XLEN s')).values, [':600', ':700'])
})

for (const stored of [[], ['SAVE']]) {
  t.test(`fewer databases lose nothing ${stored.length > 0 ? 'stored' : 'journaled'}`, async t => {
    const dir = tempDir(t)
    const start = restarts(t, dir)
    await start({ databases: 2 }, 'SET x 1', 'FLUSHDB', 'SAVE')
    await start({}, 'SET a 1', 'MOVE a 2', 'SELECT 2', 'COPY a b DB 9', 'COPY a c DB 1', ...stored)
    t.equal(await checkTool([dir], { out: () => undefined, err: () => undefined }), 0)
    const fewer = await start({ databases: 2 }, 'SET x 1', 'FLUSHDB', 'SAVE', 'SELECT 1', 'GET c')
    t.same(fewer.values, ['1'])
    t.match(fewer.log, /2 keys are in databases beyond the configured 2.*"databases 10"/)
    t.same((await start({}, 'DBSIZE', 'SELECT 2', 'GET a', 'SELECT 9', 'GET b')).values, [':0', '1', '1'])
    await start({ databases: 2 }, 'FLUSHALL', ...stored)
    t.same((await start({}, 'SELECT 9', 'DBSIZE')).values, [':0'])
  })
}

t.test('a lower proto-max-bulk-len refuses nothing that was accepted', async t => {
  const start = restarts(t)
  await start({}, 'SETRANGE a 2000000 x', 'APPEND a y', 'SETBIT b 16000000 1')
  t.same((await start({ protoMaxBulkLen: 1 << 20 }, 'STRLEN a', 'BITCOUNT b')).values, [':2000002', ':1'])
})

t.test('limits set in the middle of a transaction apply from there on', async t => {
  const start = restarts(t)
  const limits = [
    'stream-idmp-maxsize',
    'hash-max-listpack-entries',
    'zset-max-listpack-entries',
    'set-max-intset-entries',
  ]
  const writes = (n: number) => [
    `HSET h${n} a 1 b 2`,
    `ZADD z${n} 1 a 2 b`,
    `SADD s${n} 1 2`,
    `XADD x${n} IDMP p a * f v`,
  ]
  const reads = ['DEBUG DIGEST', ...['h1', 'z1', 's1', 'h2', 'z2', 's2'].map(key => `OBJECT ENCODING ${key}`)]
  const sets = limits.map(name => `CONFIG SET ${name} 1`)
  const before = await start({}, 'MULTI', ...writes(1), ...sets, ...writes(2), 'EXEC', ...reads)
  const after = await start({ hashMaxListpackValue: 0, streamIdmpMaxsize: 7 }, ...reads, `CONFIG GET ${limits[0]}`)
  t.same(after.values, [...before.values.slice(-reads.length), '7'])
})

t.test('data commands read the live configuration only where nothing is replayed', async t => {
  // A replay never takes steps, so steps.ts reads nothing then.
  const readOnly = /^(dump|lcs|migrate|object|steps|info\/.*|.*-random|set-read)\.ts$/
  const found = ['hash', 'keys', 'list', 'queue', 'set', 'stream', 'string', 'zset'].flatMap(type => {
    const folder = new URL(`../../../src/commands/${type}/`, import.meta.url)
    const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    const files = names.filter(name => name.endsWith('.ts') && !readOnly.test(name))
    return files.filter(name => /\bconfig\.values\b/.test(readFileSync(new URL(name, folder), 'utf8')))
  })
  t.same(found, [], 'write commands use ctx.settings')
})

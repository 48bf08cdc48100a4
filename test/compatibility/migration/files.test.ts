// Import of the files that real servers write, and export to real servers. MIGRATION_ROUNDS adds random data sets.

import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { exportTool } from '../../../src/cli/admin/export.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { requestOf } from '../../../src/resp/request.js'
import { SEED, Seeded, seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import {
  CRASHES_REDIS7,
  differences,
  imported,
  NOT_PROPAGATED,
  PRODUCTS,
  randomCommands,
  REDIS7,
  REDIS8,
  redisWith,
  runTool,
  SAMPLE,
  startMillrace,
  startRedis,
} from './peers.js'
import type { Peer } from './peers.js'

const ROUNDS = Number(process.env.MIGRATION_ROUNDS ?? 1)
/** Expiry and policies could change the data between writing a file and comparing, so their commands are left out. */
const TIMED = [
  /EXPIRE|SETEX| [PE]X|RESTORE \S+ [1-9]|XSCHEDULE|XCFG(SET|RESTORE) \S+ [^I]|XPREFIXSET|FLUSHALL/,
  /IDMP-DURATION/i,
]

async function rewrite({ client }: Peer): Promise<void> {
  await client.text('BGREWRITEAOF')
  while (/aof_rewrite_(in_progress|scheduled):1/.test(await client.text('INFO', 'persistence'))) await sleep(20)
}

for (const [n, product] of PRODUCTS.entries()) {
  const { name, skip } = product
  for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
    t.test(`${name}: RDB and AOF files import, and the export loads (SEED=${seed})`, { ...SLOW, skip }, async t => {
      const rng = new Seeded(seed * 7919 + n)
      const flags = ['--appendonly', 'yes', '--aof-timestamp-enabled', 'yes', '--appendfilename', 'my log.aof']
      const redis = await startRedis(t, product, [...flags, '--aof-use-rdb-preamble', seed % 2 ? 'no' : 'yes'])
      await redis.client.lines(SAMPLE)
      await rewrite(redis)
      const excluded = [...TIMED, ...NOT_PROPAGATED, ...(product === REDIS7 ? CRASHES_REDIS7 : [])]
      for (let i = 0; i < sized(1, 3); i++) await randomCommands(redis, rng, excluded)
      await redis.client.lines(['SAVE', 'CONFIG SET appendonly no'])
      t.same(await differences(redis, await imported(t, join(redis.dir, 'appendonlydir'))), [], 'AOF')
      const millrace = await imported(t, join(redis.dir, 'dump.rdb'))
      t.same(await differences(redis, millrace), [], 'RDB')
      t.equal(await millrace.client.text('FCALL', 'answer', 0), await redis.client.text('FCALL', 'answer', 0))
      t.match(await runTool(checkTool, millrace.dir), { status: 0 })
      await randomCommands(millrace, rng, TIMED)
      const file = join(tempDir(t), 'export.rdb')
      await runTool(exportTool, millrace.dir, file, '--target', product.target, '--allow-loss')
      const loaded = await redisWith(t, product, file)
      t.same(await differences(millrace, loaded, '--strict', '--allow-loss'), [], 'export with a journal')
    })
  }

  t.test(`${name}: RESTORE takes its dumps`, { ...SLOW, skip }, async t => {
    const [redis, millrace] = await Promise.all([startRedis(t, product), startMillrace(t)])
    await redis.client.lines(SAMPLE.filter(line => !/^(FUNCTION|SELECT)|binary/.test(line)))
    // Around the sizes at which a listpack's back length grows.
    await redis.client.lines(['CONFIG SET hash-max-listpack-value 20000', `HSET packed f ${'x'.repeat(16378)}`])
    for (const size of [125, 126, 16377, 16378, 16379, 2097145, 2097146, 2097147]) {
      await redis.client.text('XADD', 'sizes', '*', 'f', 'x'.repeat(size))
      await redis.client.text('RPUSH', 'lengths', 'x'.repeat(size))
    }
    for (const key of (await redis.client.text('KEYS', '*')).match(/^[a-z]+/gm)!) {
      const reply = await redis.client.command('DUMP', key)
      t.equal(await millrace.client.text('RESTORE', key, 0, reply.subarray(reply.indexOf(10) + 1, -2)), '+OK\r\n', key)
    }
    t.same(await differences(redis, millrace, '--strict'), [])
    const file = join(tempDir(t), 'export.rdb')
    await millrace.client.text('SAVE')
    await t.rejects(runTool(exportTool, millrace.dir, file, '--allow-loss'), /without --target/)
    await runTool(exportTool, millrace.dir, file, '--target', product.target, '--allow-loss')
    const found = await differences(redis, await redisWith(t, product, file), '--strict', '--retries', '0')
    t.same(
      found.map(line => line.includes('idempotent IDs')),
      product === REDIS8 ? [true] : [],
    )
  })
}

t.test('an imported idempotent ID expires when it would have in Redis', async t => {
  const [file, nowMs] = [join(tempDir(t), 'log.aof'), Date.now()]
  const [old, recent] = [`${nowMs - 2 * 86_400_000}-0`, `${nowMs - 1000}-0`]
  const lines = [
    `XADD s IDMP p first ${old} a 1`,
    'XCFGSET s IDMP-DURATION 86400',
    `XADD s IDMP p old ${old.replace(/0$/, '1')} a 2`,
    `XADD s MAXLEN 10 IDMPAUTO q ${old.replace(/0$/, '2')} a 3`,
    `XADD s IDMP p recent ${recent} a 4`,
  ]
  writeFileSync(file, Buffer.concat(lines.map(line => requestOf(line.split(' ')).buffer)))
  const { client } = await imported(t, file)
  t.match(await client.text('XADD', 's', 'IDMP', 'p', 'recent', '*', 'a', '4'), recent)
  await client.lines(['XADD s IDMP p old * a 2', 'XADD s IDMPAUTO q * a 3'])
  t.equal(await client.text('XLEN', 's'), ':6\r\n')
})

t.test('keys that span many checkpoints', { ...SLOW, skip: REDIS7.skip }, async t => {
  const redis = await startRedis(t, REDIS7)
  const fill = `
    for i = 1, 51000 do redis.call('XADD', 's', i, 'n', i) end
    redis.call('XGROUP', 'CREATE', 's', 'g', 0)
    for i = 1, 510 do redis.call('XREADGROUP', 'GROUP', 'g', 'c' .. i % 20, 'COUNT', 100, 'STREAMS', 's', '>') end
    for i = 1, 3000 do
      local text = redis.sha1hex(i):rep(15)
      redis.call('HSET', 'h', i, text) redis.call('SADD', 'set', text) redis.call('ZADD', 'z', i, text)
      redis.call('RPUSH', 'l', text) redis.call('APPEND', 'compressed', text)
    end`
  await redis.client.text('EVAL', fill, 0)
  await redis.client.text('SET', 'plain', seeded().bytes(1_500_000))
  await redis.client.text('SAVE')
  const dir = tempDir(t)
  // maxmemory lowers the limit on dirty data, and the small cache evicts what was written.
  const millrace = await imported(t, redis.dir, { settings: { maxmemory: 1, pageCacheBytes: 1 << 20 } })
  await millrace.stop()
  t.match(await runTool(checkTool, millrace.dir), { status: 0 })
  await runTool(exportTool, millrace.dir, join(dir, 'dump.rdb'))
  const again = await startRedis(t, REDIS7, [], dir)
  const digest = `return redis.sha1hex(cjson.encode(redis.call('XINFO', 'STREAM', 's', 'FULL', 'COUNT', 0)))`
  const state = ({ client }: Peer) => client.lines(['DEBUG DIGEST', `EVAL "${digest}" 0`])
  t.same(await state(again), await state(redis))
})

t.test(
  'export and dump-stream omit references that DELREF has yet to remove',
  { ...SLOW, skip: REDIS7.skip },
  async t => {
    const millrace = await startMillrace(t)
    const groups = Array.from({ length: 100 }, (_, i) => [
      `XGROUP CREATE s g${i} 0`,
      `XREADGROUP GROUP g${i} c STREAMS s >`,
    ])
    const entries = [1, 2, 3, 4, 5].map(id => `XADD s ${id} f v`)
    await millrace.client.lines([
      ...entries,
      ...groups.flat(),
      ...groups.map((_, i) => `XNACK s g${i} FAIL IDS 1 4 DELAY 9999999`),
      'XTRIM s MAXLEN 3 DELREF',
      'XDELEX s DELREF IDS 1 4',
      'SAVE',
    ])
    const file = join(tempDir(t), 'export.rdb')
    await runTool(exportTool, millrace.dir, file, '--target', '7.0', '--allow-loss')
    t.match((await runTool(dumpStreamTool, millrace.dir, 's', `${file}.stream`)).out, '100 groups, 200 pending')
    const copy = await startMillrace(t)
    await runTool(loadStreamTool, `${file}.stream`, `redis://127.0.0.1:${copy.port}`)
    t.same(await differences(millrace, copy), [])
    t.same(await differences(millrace, await redisWith(t, REDIS7, file), '--strict', '--allow-loss'), [])
  },
)

t.test('an export takes the oldest version that holds the data, and loses nothing unasked', SLOW, async t => {
  const { client, dir } = await startMillrace(t)
  const out = tempDir(t)
  const steps = [
    [10, 'XADD s 1 f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >', 'HSET h f v'],
    [12, 'HEXPIRE h 100000 FIELDS 1 f'],
    [13, 'XCFGSET s IDMP-MAXSIZE 5'],
    [14, 'XNACK s g FAIL IDS 1 1'],
  ] as const
  for (const [version, ...commands] of steps) {
    await client.lines([...commands, 'SAVE'])
    t.match(JSON.parse((await runTool(exportTool, dir, join(out, `${version}`), '--json')).out), { keys: 2, version })
  }
  await t.rejects(
    runTool(exportTool, dir, join(out, 'x'), '--target', '7.0'),
    /key "h" .* expiry of hash fields|key "s" .* released state/,
  )
  await t.rejects(runTool(exportTool, dir, join(out, '10')), /exists already/)
  await client.lines(['XSCHEDULE s IN 9999999 f v', 'SAVE'])
  await t.rejects(runTool(exportTool, dir, join(out, 'x'), '--target', '8.8'), /key "s" .* scheduled entries/)
  t.same(readdirSync(out), ['10', '12', '13', '14'])
  await t.test('Redis loads the newest', { skip: REDIS8.skip }, async t => {
    const redis = await redisWith(t, REDIS8, join(out, '14'))
    t.match(await redis.client.text('XINFO', 'STREAM', 's', 'FULL'), /nacked-count\r\n:1\r/)
  })
})

// Whatever Millrace accepts, it and Redis load again: from DUMP, from an export and from dump-stream.
// MIGRATION_ROUNDS adds random data sets.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import t from 'tap'
import { exportTool } from '../../../src/cli/admin/export.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool, StreamLoad, verified } from '../../../src/cli/admin/stream-load.js'
import { streamBase } from '../../../src/cli/cluster/key-copy.js'
import { StoredKeys } from '../../../src/keyspace/stored-keys.js'
import { placesIn } from '../../../src/storage/data-directory.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { ReadRows } from '../../../src/storage/read-rows.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { encodeCommand } from '../../support/resp-client.js'
import { SEED, Seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { aofFile } from './handmade.js'
import {
  differences,
  imported,
  payloadOf,
  PRODUCTS,
  REDIS7,
  REDIS8,
  redisWith,
  runTool,
  startMillrace,
  startRedis,
} from './peers.js'
import type { Peer, Product } from './peers.js'

const ROUNDS = Number(process.env.MIGRATION_ROUNDS ?? 1)
const STREAMS = Array.from({ length: 12 }, (_, i) => `s${i}`)
const OTHERS = ['string', 'list', 'set', 'hash', 'zset']
const U64_MAX = '18446744073709551615'
const I64_MAX = '9223372036854775807'

/** Extreme arguments in any order. The server refuses many of them. */
function randomLines(rng: Seeded, key: string, isNewest: boolean): string[] {
  const id = (): string => (rng.chance(0.9) ? `${rng.below(12)}-0` : rng.pick(['0-1', `7-${U64_MAX}`, `${U64_MAX}-0`]))
  const count = (): string => rng.pick(['0', '1', '3', '50', '9007199254740993', I64_MAX])
  const text = (): string => rng.pick(['""', 'a', '-0', '007', I64_MAX, '-9223372036854775808', '"\\xff\\r\\n"'])
  const group = (): string => `${key} ${rng.pick(['g', 'g', '""'])}`
  const consumer = (): string => rng.pick(['c', 'd', '""'])
  let added = 0
  const add = (): string => `XADD ${key} ${rng.chance(0.7) ? `${++added}-*` : id()} ${text()} ${text()}`
  const read = (): string => `XREADGROUP GROUP g ${consumer()} COUNT ${rng.between(1, 4)} STREAMS ${key} >`
  const kinds = [
    ...Array.from({ length: 6 }, (_, i) => (i < 4 ? add : read)),
    () => `XDEL ${key} ${id()} ${added}-0`,
    () => `XTRIM ${key} ${rng.pick([`MAXLEN ${rng.below(3)}`, `MINID ${id()}`, 'MAXLEN ~ 1'])}`,
    () => `XSETID ${key} ${id()} ${rng.pick(['', `ENTRIESADDED ${count()}`, `MAXDELETEDID ${id()}`])}`,
    () => `XGROUP ${rng.pick(['CREATE', 'SETID'])} ${group()} ${id()} ${rng.pick(['', `ENTRIESREAD ${count()}`])}`,
    () => `XCLAIM ${group()} ${consumer()} 0 ${id()} FORCE RETRYCOUNT ${count()} TIME ${count()} LASTID ${id()}`,
    () => `XAUTOCLAIM ${group()} ${consumer()} 0 0 COUNT 1`,
    () => `XACK ${group()} ${id()}`,
    () => `SET string ${text()} ${rng.pick(['', `PXAT ${I64_MAX}`])}`,
    () => `${rng.pick(['RPUSH list', 'SADD set', `HSET hash ${text()}`])} ${text()}`,
    () => `ZADD zset ${rng.pick(['inf', '-inf', '-0', '5e-324', '1e308'])} ${text()}`,
  ]
  if (isNewest) {
    kinds.push(
      () => `XNACK ${group()} ${rng.pick(['SILENT', 'FAIL', 'FATAL'])} IDS 1 ${id()} ${rng.pick(['', 'FORCE'])}`,
      () => `XADD ${key} ${rng.chance(0.2) ? `IDMP p ${rng.below(3)} *` : id()} a b`,
      () => `XDELEX ${key} ${rng.pick(['DELREF', 'ACKED'])} IDS 1 ${id()}`,
      () => `HPEXPIREAT hash ${2 ** 46 - 1} FIELDS 1 ${text()}`,
    )
  }
  return [`XGROUP CREATE ${key} g 0 MKSTREAM`, ...Array.from({ length: rng.between(5, 40) }, () => rng.pick(kinds)())]
}

async function restoreAll(source: Peer, target: Peer): Promise<void> {
  for (const key of [...STREAMS, ...OTHERS]) {
    const reply = await source.client.command('DUMP', key)
    if (reply.latin1Slice() === '$-1\r\n') continue
    const atMs = (await source.client.text('PEXPIRETIME', key)).slice(1, -2).replace('-1', '0')
    await target.client.text('RESTORE', key, atMs, payloadOf(reply), 'ABSTTL')
  }
}

function check(product: Product, seed: number): void {
  t.test(`into Millrace and ${product.name} (SEED=${seed})`, { ...SLOW, skip: product.skip }, async t => {
    const rng = new Seeded(seed * 7919 + PRODUCTS.indexOf(product))
    const [source, millrace, redis] = await Promise.all([
      startMillrace(t),
      startMillrace(t),
      startRedis(t, product, ['--sanitize-dump-payload', 'yes']),
    ])
    await source.client.lines([`CONFIG SET stream-node-max-entries ${rng.pick([2, 100])}`])
    await source.client.lines([...STREAMS.flatMap(key => randomLines(rng, key, product === REDIS8)), 'SAVE'])
    const compare = async (target: Peer, how: string, ...flags: string[]): Promise<void> =>
      void t.same(await differences(source, target, '--retries', '0', ...flags), [], how)
    const dir = tempDir(t)
    const rdb = join(dir, 'dump.rdb')
    await runTool(exportTool, source.dir, rdb)
    await compare(await imported(t, rdb), 'export to Millrace')
    await runTool(exportTool, source.dir, `${rdb}.plain`, '--allow-loss')
    await compare(await redisWith(t, product, `${rdb}.plain`), 'export to Redis', '--allow-loss')
    for (const key of STREAMS) await runTool(dumpStreamTool, source.dir, key, join(dir, key))
    for (const [name, target] of Object.entries({ Millrace: millrace, Redis: redis })) {
      const [lossy, plain] = target === redis ? [['--allow-loss'], ['--no-policies']] : [[], []]
      if (target === redis)
        await source.client.lines([`CONFIG SET repl-redis-version ${product.target} repl-allow-loss yes`])
      await restoreAll(source, target)
      await compare(target, `DUMP to ${name}`, ...lossy)
      const url = `redis://127.0.0.1:${target.port}`
      const failures: string[] = []
      for (const key of STREAMS) {
        await runTool(loadStreamTool, join(dir, key), url, '--replace', ...plain).catch(({ message }) =>
          failures.push(message),
        )
      }
      t.same(failures, [])
      const found = await differences(source, target, '--retries', '0', ...lossy)
      // No command can set a counter that has wrapped around.
      t.same(
        found.filter(line => !line.includes('entries-added is -')),
        [],
        `dump-stream to ${name}`,
      )
    }
  })
}

// Valkey loads these data as Redis 7 does.
for (const product of sized([REDIS7, REDIS8], PRODUCTS))
  for (let seed = SEED; seed < SEED + ROUNDS; seed++) check(product, seed)

for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
  t.test(`in parts, as cluster import copies a large stream (SEED=${seed})`, SLOW, async t => {
    const rng = new Seeded(seed)
    const [source, target] = await Promise.all([startMillrace(t), startMillrace(t)])
    const window = ['XADD s0 IDMP p first * a b', 'XCFGSET s0 IDMP-DURATION 86400', 'XADD s0 IDMP p i * a b']
    const [, , id] = await source.client.lines(window)
    await source.client.lines([...STREAMS.slice(1).flatMap(key => randomLines(rng, key, true)), 'SAVE'])
    const dir = tempDir(t)
    for (const key of STREAMS) await runTool(dumpStreamTool, source.dir, key, join(dir, key))
    const store = new Environment(placesIn(source.dir).store, 'read')
    const client = new Redis(target.port, '127.0.0.1')
    t.teardown(() => (client.disconnect(), store.close()))
    for (const bytesMax of [Infinity, 0]) {
      for (const key of new StoredKeys(new ReadRows(store)).of(0)) {
        if (key.type !== 'stream') continue
        const [file, base] = [join(dir, key.name), streamBase(key.load() as StreamValue, bytesMax)]
        await new StreamLoad(client, file, verified(file), Buffer.from(key.name), base).run(true, true)
      }
      const found = await differences(source, target, '--retries', '0')
      const isOfStream = (line: string): boolean => /^key "s\d/.test(line) && !line.includes('entries-added is -')
      t.same(found.filter(isOfStream), [], bytesMax === 0 ? 'groups by commands' : 'groups by RESTORE')
      t.same(await target.client.lines(window.slice(2)), [id])
    }
  })
}

for (const product of PRODUCTS) {
  t.test(`what only others accept loads here and in ${product.name}`, { ...SLOW, skip: product.skip }, async t => {
    const dir = tempDir(t)
    const [log, rdb] = [join(dir, 'log.aof'), join(dir, 'dump.rdb')]
    const library = `#!lua name=valkey
      server.register_function('depth', function(keys) return server.call('LLEN', keys[1]) + server.LOG_NOTICE end)`
    const lowered = aofFile('XADD s 1-0 n 1', 'XADD s 9-0 n 2', 'XDEL s 9-0', 'XSETID s 5-0')
    const long = 'x'.repeat(16_378)
    const others = [encodeCommand(['FUNCTION', 'LOAD', library]), aofFile(`RPUSH list a ${long} b`)]
    writeFileSync(log, Buffer.concat([lowered, ...others]))
    const source = await imported(t, log)
    await runTool(exportTool, source.dir, rdb)
    await runTool(dumpStreamTool, source.dir, 's', join(dir, 's'))
    for (const target of [await imported(t, rdb), await redisWith(t, product, rdb)]) {
      t.same(await differences(source, target, '--strict'), [])
      t.equal(await target.client.text('FCALL', 'depth', 1, 'list'), ':5\r\n')
      const libraries = payloadOf(await source.client.command('FUNCTION', 'DUMP'))
      t.equal(await target.client.text('FUNCTION', 'RESTORE', libraries, 'FLUSH'), '+OK\r\n')
      await runTool(loadStreamTool, join(dir, 's'), `redis://127.0.0.1:${target.port}`, '--replace')
      t.same(await differences(source, target), [])
    }
  })
}

t.test('a stream file keeps idempotent IDs whose entries have a counter or a future time', SLOW, async t => {
  const [source, target] = [await startMillrace(t), await startMillrace(t)]
  const retries = ['XADD s IDMP p counter * f v', 'XADD s IDMP q now * f v', 'XADD s IDMP p future * f v']
  await source.client.lines(['XADD s 5-0 f v', 'XIDMPRECORD s p counter 5-0', retries[1]])
  await source.client.lines([`XADD s ${U64_MAX}-0 f v`, retries[2], 'SAVE'])
  const file = join(tempDir(t), 's')
  await runTool(dumpStreamTool, source.dir, 's', file)
  await runTool(loadStreamTool, file, `redis://127.0.0.1:${target.port}`)
  t.same(await target.client.lines(retries), await source.client.lines(retries))
  t.equal(await target.client.text('XLEN', 's'), ':4\r\n')
})

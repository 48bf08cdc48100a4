// Ranges of entries come from windows, whatever mix of stored, trimmed, changed and chunked pages they cover.

import { execFile, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import type { ConfigValues } from '../../src/config/config.js'
import { CheckpointSnapshot } from '../../src/storage/checkpoint/dirty-rows.js'
import { Environment } from '../../src/storage/lmdb/environment.js'
import { wireCodec } from '../../src/storage/pages/wire-page.js'
import { Table } from '../../src/storage/row.js'
import { emptyKernelCache } from '../support/cold-device.js'
import { dropCache, whyNoCacheControl } from '../support/file-cache.js'
import { startInProcess } from '../support/in-process.js'
import '../support/own-process.js'
import { reservePort } from '../support/ports.js'
import { RespClient } from '../support/resp-client.js'
import { noise, seeded, sized } from '../support/seeded.js'
import { SLOW } from '../support/slow.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { unloadEverything } from '../support/unload.js'
import { until } from '../support/until.js'
import { makeCertificates, NEEDS_OPENSSL } from '../unit/net/tls/fixture.js'
import { damage, flip } from './cli/admin/damage.js'

type Entry = { id: string; value: string }

const MIB = 1 << 20
const TEXT = noise(3 * MIB).toString('base64')
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`
const entryOf = ({ id, value }: Entry): string => `*2\r\n${bulk(id)}*2\r\n${bulk('f')}${bulk(value)}`
const wireOf = (entries: Entry[]): string => `*${entries.length}\r\n${entries.map(entryOf).join('')}`
const entriesOf = (count: number, bytes: number): Entry[] =>
  Array.from({ length: count }, (_, i) => ({ id: `${i + 1}-0`, value: TEXT.substr((i * 7919) % MIB, bytes) }))
const adding = (key: string, entries: Entry[]): string[] =>
  entries.map(({ id, value }) => `XADD ${key} ${id} f ${value}`)

async function started(t: Test, values: Partial<ConfigValues> = {}, dir = tempDir(t)) {
  const node = await startInProcess(t, dir, { appendfsync: 'no', ...values })
  const client = await node.connect()
  const stat = async (name: string) => Number(new RegExp(`${name}:(\\d+)`).exec(await client.text('INFO', 'all'))![1])
  return { ...node, dir, client, stat, ask: (line: string) => client.text(...line.split(' ')) }
}

const SHAPES = {
  'small entries': { sizes: [1, 30, 200], batch: 600, ms: 0n, steps: 20 },
  'mixed entries with the longest IDs': {
    sizes: [10, 10, 1000, 1000, 5000, 5000, 40_000, 300_000],
    batch: 3,
    ms: 18n * 10n ** 18n,
    steps: 30,
  },
  'a packed stream that outgrows its chunks': { sizes: [300, 2500], batch: 8, ms: 0n, steps: 60 },
}

for (const [name, { sizes, batch, ms, steps }] of Object.entries(SHAPES)) {
  t.test(`every read equals the model: ${name}`, async t => {
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    const { server, client, ask } = await started(t)
    let entries: Entry[] = []
    let added = 0n
    await ask('XGROUP CREATE s g 0 MKSTREAM')
    for (let step = 0; step < sized(steps, 300); step++) {
      const fresh = Array.from({ length: rng.between(1, 2 * batch) }, () => ({
        id: `${ms + ++added}-${ms}`,
        value: rng.chance(0.5) ? TEXT.substr(rng.below(MIB), rng.pick(sizes)) : 'ab'.repeat(rng.pick(sizes)),
      }))
      client.socket.cork()
      const adds = fresh.map(({ id, value }) => client.command('XADD', 's', id, 'f', value))
      client.socket.uncork()
      await Promise.all(adds)
      entries.push(...fresh)
      if (rng.chance(0.3)) await ask(`XTRIM s MAXLEN ${(entries = entries.slice(rng.below(batch))).length}`)
      if (entries.length === 0) continue
      if (rng.chance(0.3)) await ask(`XDEL s ${entries.splice(rng.below(entries.length), 1)[0].id}`)
      if (rng.chance(0.4)) await unloadEverything(server)
      else if (rng.chance(0.3)) await ask('SAVE')
      for (let reads = 0, from = rng.below(entries.length); reads < 3 && from + 1 < entries.length; reads++) {
        const count = rng.pick([1, 3, batch, 20 * batch, entries.length])
        const [{ id }, next] = [entries[from], wireOf(entries.slice(from + 1, from + 1 + count))]
        const [lines, wanted] = rng.pick([
          [[`XRANGE s (${id} + COUNT ${count}`], next],
          [
            [`XRANGE s ${id} ${entries[Math.min(from + count, entries.length) - 1].id}`],
            wireOf(entries.slice(from, from + count)),
          ],
          [
            [`XREVRANGE s ${id} - COUNT ${count}`],
            wireOf(
              entries
                .slice(0, from + 1)
                .reverse()
                .slice(0, count),
            ),
          ],
          [[`XREAD COUNT ${count} STREAMS s ${id}`], `*1\r\n*2\r\n${bulk('s')}${next}`],
          [
            ['XUNFOLLOW STREAMS s', `XFOLLOW STREAMS s ${id}`, `XREADFOLLOWED COUNT ${count} MAXSIZE ${64 * MIB}`],
            `*1\r\n*3\r\n${bulk('s')}${next}`,
          ],
          [
            [`XGROUP SETID s g ${id}`, `XREADGROUP GROUP g c COUNT ${count} NOACK STREAMS s >`],
            `*1\r\n*2\r\n${bulk('s')}${next}`,
          ],
        ] as [string[], string][])
        // A report ends with its gap, which is the subject of other tests.
        const reply = (await client.lines(lines)).at(-1)!.replace(/:[01]\r\n$/, '')
        if (reply !== wanted) return void t.fail(`step ${step}: ${lines.at(-1)}`)
        if (rng.chance(0.7)) from += count
      }
    }
    await unloadEverything(server)
    t.ok((await ask('XRANGE s - +')) === wireOf(entries))
  })
}

t.test('readers that share a cold stream read each page once, on threads, and cache none', async t => {
  const { server, client, connect, stat } = await started(t, { pageCacheBytes: 8 * MIB })
  const entries = entriesOf(12_000, 1000)
  await client.lines(adding('s', entries))
  await unloadEverything(server)
  const device = emptyKernelCache(t)
  let next = 0
  const read = async (reader: RespClient): Promise<void> => {
    for (let from; (from = 150 * next++) < entries.length;) {
      const reply = await reader.text('XRANGE', 's', from + 1, '+', 'COUNT', 150)
      if (reply !== wireOf(entries.slice(from, from + 150))) t.fail(`the range from ${from}`)
    }
  }
  await Promise.all([1, 2, 3].map(async () => read(await connect())))
  t.same(device.blocking, [])
  const pages = [...device.fetched, ...device.readAhead].filter(name => name.startsWith(`${Table.Pages}:`))
  t.ok(pages.length < 1.1 * new Set(pages).size, `${pages.length} pages were read`)
  t.ok((await stat('cold_reads_fetched')) < pages.length / 4, 'a job reads many pages')
  await until('idle windows are given back', () => server.keyspace.rows.windows!.bytes === 0)
  t.ok(server.keyspace.rows.cache.bytesUsed < MIB)
})

for (const [read, end] of [
  ['XREADFOLLOWED COUNT 150', ':0\r\n'],
  ['XREADPREFIX s g c COUNT 150 NOACK', ''],
]) {
  t.test(`a read that names no key leaves a cold stream out of the cache: ${read}`, async t => {
    const { server, client, ask } = await started(t)
    const entries = entriesOf(sized(3000, 6000), 1000)
    await client.lines(['XPREFIXSET s GROUP g', ...adding('s', entries), 'XFOLLOW STREAMS s 0'])
    await unloadEverything(server)
    for (let from = 0; from < entries.length; from += 150) {
      if (!(await ask(read)).endsWith(wireOf(entries.slice(from, from + 150)) + end)) t.fail(`the read from ${from}`)
    }
    const { bytesUsed } = server.keyspace.rows.cache
    t.ok(bytesUsed < MIB / 4, `${bytesUsed} bytes are cached`)
  })
}

t.test('one job reads all chunks of a cold inbox, and a second read caches them', async t => {
  const { server, ask, stat } = await started(t)
  const entries = entriesOf(30, 3000)
  for (const line of adding('inbox', entries)) await ask(line).then(() => ask('SAVE'))
  await unloadEverything(server)
  await ask('XLEN inbox')
  const device = emptyKernelCache(t)
  const [{ chunks }, before] = [server.keyspace.rows.packed!, await stat('cold_reads_fetched')]
  t.equal(await ask('XRANGE inbox - +'), wireOf(entries))
  t.ok(device.fetched.length >= 10, `${device.fetched.length} chunks`)
  t.same([(await stat('cold_reads_fetched')) - before, chunks.count], [1, 0])
  t.equal(await ask('XRANGE inbox - +'), wireOf(entries))
  t.ok(chunks.count >= 10)
})

t.test('a first range of a stream without a group caches no chunk, however few it needs', async t => {
  const { server, client, ask } = await started(t)
  const entries = entriesOf(60, 1000)
  await client.lines(adding('inbox', entries))
  await unloadEverything(server)
  t.equal(await ask('XRANGE inbox 2 3'), wireOf(entries.slice(1, 3)))
  t.equal(server.keyspace.rows.packed!.chunks.count, 0)
})

t.test('a group that passes pages in memory leaves them in the arena', async t => {
  const { server, client, ask } = await started(t, { packedMaxBytes: 0 })
  await client.lines([...adding('s', entriesOf(6000, 300)), 'XGROUP CREATE s g 0'])
  const arena = server.keyspace.rows.arena!
  const before = arena.bytes
  while ((await ask('XREADGROUP GROUP g c COUNT 20 NOACK STREAMS s >')) !== '*-1\r\n');
  t.ok(before > MIB && arena.bytes > 0.9 * before, `${arena.bytes} of ${before} bytes`)
})

t.test('a corrupt page fails only the ranges that need it', async t => {
  const entries = entriesOf(600, 1000)
  const first = await started(t, { packedMaxBytes: 0 })
  await first.client.lines(adding('s', entries))
  await first.server.close({ save: true })
  const isTenth = (key: Buffer): boolean => key.readUInt32BE(6) === 10
  await damage(join(first.dir, 'store'), Table.Pages, isTenth, flip)
  const { ask } = await started(t, {}, first.dir)
  const lost = []
  for (const { id } of entries) if ((await ask(`XRANGE s ${id} ${id}`)).startsWith('-CORRUPT')) lost.push(parseInt(id))
  t.ok(lost.length > 0 && lost.length <= 16)
  for (const line of ['XRANGE s - +', 'XREVRANGE s + -', 'XREAD STREAMS s 0']) t.match(await ask(line), /^-CORRUPT/)
  t.equal(await ask(`XRANGE s - + COUNT ${lost[0] - 1}`), wireOf(entries.slice(0, lost[0] - 1)))
  t.equal(await ask(`XRANGE s ${lost.at(-1)! + 1} +`), wireOf(entries.slice(lost.at(-1))))
})

t.test('a trim rewrites no page and makes no delta, and holds after a crash', async t => {
  const entries = entriesOf(100, 1000)
  const { server, client, dir, ask } = await started(t, { packedMaxBytes: 0 })
  await client.lines([...adding('s', entries), 'SAVE', 'XTRIM s MINID 3', 'SAVE', 'XTRIM s MINID 5', 'SAVE'])
  await ask('XTRIM s MINID 7')
  await server.close({ save: false })
  const store = new Environment(join(dir, 'store'), 'read')
  const rows = [...store.keys(Table.Pages)].map(key => Buffer.from(store.read(Table.Pages, key)!))
  const counts = rows.filter(row => row[2] === wireCodec.kind).map(row => row.readUInt32BE(4))
  t.same([counts.reduce((sum, count) => sum + count), store.countOf(Table.Deltas)], [100, 0])
  await store.close()
  const again = await started(t, {}, dir)
  t.equal(await again.ask('XRANGE s - +'), wireOf(entries.slice(6)))
  await unloadEverything(again.server)
  t.equal(await again.ask('XDEL s 8'), ':1\r\n')
  t.equal(await again.ask('XRANGE s - +'), wireOf(entries.slice(6).toSpliced(1, 1)))
})

t.test('a checkpoint writes the pages of each stream together', async t => {
  const { client, server } = await started(t, { packedMaxBytes: 0 })
  const lines = ['a', 'b', 'c'].map(key => adding(key, entriesOf(40, 10_000)))
  const { prototype } = CheckpointSnapshot
  const { encodeNext } = prototype
  const trees: number[] = []
  t.teardown(() => void (prototype.encodeNext = encodeNext))
  prototype.encodeNext = function (put) {
    encodeNext.call(this, (row, value) => {
      if (row.table === Table.Pages) trees.push(row.rowKey().readUIntBE(0, 6))
      put(row, value)
    })
  }
  await client.lines(lines[0].flatMap((_, i) => lines.map(ofKey => ofKey[i])))
  await server.durability.checkpoint()
  t.ok(trees.length >= 120)
  t.equal(trees.filter((tree, i) => tree !== trees[i - 1]).length, new Set(trees).size)
})

const hasCli = String(spawnSync('redis-cli', ['--help']).output).includes('--tls')
const skip = NEEDS_OPENSSL.skip || (!hasCli && 'no redis-cli with TLS') || whyNoCacheControl(t)

t.test('a log beyond the memory budget replays exactly, over TLS and from a replica', { ...SLOW, skip }, async t => {
  const [keys, dir, tlsPort] = [tempDir(t), tempDir(t), await reservePort()]
  makeCertificates(keys)
  const [ca, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map(name => join(keys, name))
  const base = ['--bind', '127.0.0.1', '--memory-budget', '256mb']
  const args = [...base, ...`--tls-port ${tlsPort} --tls-cert-file ${cert} --tls-key-file ${key}`.split(' ')]
  const start = async (options: Parameters<typeof startServer>[0]) => {
    const server = await startServer({ port: await reservePort(), ...options })
    t.teardown(() => server.stop())
    return server
  }
  const entries = entriesOf(20_000, 15_000)
  const first = await start({ dir, args: base })
  const writer = await RespClient.connect(first.port)
  for (let at = 0; at < entries.length; at += 200) await writer.lines(adding('log', entries.slice(at, at + 200)))
  await first.stop()
  dropCache(join(dir, 'store/data.mdb'))
  const primary = await start({ dir, args: [...args, '--tls-auth-clients', 'no'] })
  const wanted = entries
    .reduce((hash, { id, value }) => hash.update(`${id}\nf\n${value}\n`), createHash('md5'))
    .digest('hex')

  const byCli = async (flags: string): Promise<string> =>
    (
      await promisify(execFile)('sh', ['-c', `redis-cli -h 127.0.0.1 ${flags} --raw XRANGE log - + | md5sum`])
    ).stdout.slice(0, 32)
  const byIoredis = async (port: number): Promise<string> => {
    const [redis, hash] = [new Redis(port, '127.0.0.1'), createHash('md5')]
    for (let last = '0', range; (range = await redis.xrange('log', `(${last}`, '+', 'COUNT', 100)).length > 0;) {
      for (const [id, fields] of range) hash.update(`${(last = id)}\n${fields.join('\n')}\n`)
    }
    redis.disconnect()
    return hash.digest('hex')
  }
  t.equal(await byIoredis(primary.port), wanted)
  t.equal(await byCli(`-p ${tlsPort} --tls --cacert ${ca}`), wanted)
  t.ok(primary.residentBytes() < 256 * MIB)

  const replica = await start({ args: [...base, '--replicaof', '127.0.0.1', String(primary.port)] })
  const probe = await RespClient.connect(replica.port)
  t.teardown(() => probe.close())
  await until('the replica has the log', async () => (await probe.text('XLEN', 'log')) === `:${entries.length}\r\n`)
  t.equal(await byCli(`-p ${replica.port}`), wanted)
})

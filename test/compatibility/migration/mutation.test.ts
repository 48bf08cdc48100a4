// Seeded mutations of RDB and AOF files. Each must be refused with an offset, or load into values that can be dumped.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { withFile, writeAll } from '../../../src/base/durable-file.js'
import { UsageError } from '../../../src/base/errors.js'
import { dumpOf } from '../../../src/rdb/dump-payload.js'
import { FileLoader } from '../../../src/server/import/file-loader.js'
import { openOffline } from '../../../src/server/import/import-files.js'
import { ImportPacer } from '../../../src/server/import/import-pacer.js'
import { seeded, sized } from '../../support/seeded.js'
import '../../support/slow-setup.js'
import { tempDir } from '../../support/temp-dir.js'
import { aofFile, MODULE_EXTRAS, MODULE_KEY, OLD_ENCODINGS, rdbFile } from './handmade.js'
import { PRODUCTS, SAMPLE, startRedis } from './peers.js'

const RUNS = Number(process.env.FUZZ_RUNS ?? sized(30, 60))
const rng = seeded()
const path = join(tempDir(t), 'input.aof')
const { server, executor, store } = await openOffline(tempDir(t))
t.teardown(() => server.close({ save: false }))
const loader = new FileLoader(executor, Date.now())
const pacer = new ImportPacer(store, server.memory.budget, { datasync: () => Promise.resolve() })

function load(bytes: Buffer): void {
  withFile(path, 'w+', fd => {
    writeAll(fd, bytes)
    Array.from(loader.load({ path, fd, size: bytes.length }, { skipModules: true, allowTruncated: rng.chance(0.3) }))
  })
}

function mutate(original: Buffer): Buffer {
  const at = rng.below(original.length)
  const kind = rng.below(10)
  if (kind === 0) return original.subarray(0, at)
  if (kind === 1) return Buffer.concat([original.subarray(0, at), original.subarray(rng.below(original.length))])
  if (kind === 2) return Buffer.concat([original.subarray(0, at), rng.bytes(rng.between(1, 9)), original.subarray(at)])
  const bytes = Buffer.from(original)
  bytes[at] = kind < 7 ? bytes[at] ^ (1 << rng.below(8)) : rng.pick([0, 0x39, 0x7f, 0x80, 0x81, 0xc3, 0xf0, 0xff])
  return bytes
}

/** Returns how many were refused. */
async function tryMutations(original: Buffer): Promise<number> {
  let refused = 0
  for (let run = 0; run <= RUNS; run++) {
    load(aofFile('FLUSHALL', 'FUNCTION FLUSH'))
    while (server.keyspace.lazyFreeSome(1000));
    await pacer.pause(original.length)
    const bytes = run === 0 ? original : mutate(original)
    try {
      load(bytes)
      for (const db of server.keyspace.allDatabases()) for (const key of db.scanner.keys()) dumpOf(key.value, Infinity)
    } catch (error) {
      if (run === 0 || !(error instanceof UsageError && /at offset \d+/.test(error.message))) {
        t.comment(bytes.toString('base64'))
        throw error
      }
      refused++
    }
  }
  return refused
}

t.test(`old encodings (SEED=${rng.seed})`, async t => {
  const file = rdbFile(OLD_ENCODINGS + MODULE_KEY + MODULE_EXTRAS)
  t.ok((await tryMutations(file.fill(0, file.length - 8))) > RUNS / 4)
})

t.test('a failed background sync fails the import, although the next one succeeds', async t => {
  let syncs = 0
  const datasync = (): Promise<void> => (syncs++ === 0 ? Promise.reject(new Error('EIO')) : Promise.resolve())
  await t.rejects(new ImportPacer(store, server.memory.budget, { datasync }).finish(), /cannot be written. EIO/)
})

for (const product of PRODUCTS) {
  t.test(`files of ${product.name}`, { skip: product.skip }, async t => {
    const compression = product === PRODUCTS[0] ? 'yes' : 'no'
    // A checksum would refuse nearly everything by itself.
    const flags = `--appendonly yes --appendfsync always --rdbchecksum no --rdbcompression ${compression}`
    const { client, dir } = await startRedis(t, product, flags.split(' '))
    await client.lines([...SAMPLE, 'SAVE'])
    for (const name of ['dump.rdb', 'appendonlydir/appendonly.aof.1.incr.aof']) {
      t.ok((await tryMutations(readFileSync(join(dir, name)))) > RUNS / 4, name)
    }
  })
}

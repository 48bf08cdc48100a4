// Time and peak memory of importing one large stream, beside Redis loading the same RDB file. The file is generated
// from nodes that Redis encoded, so it can be larger than the machine's memory.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream, fsyncSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { withFile, writeAll } from '../../src/base/durable-file.js'
import { ID_MIN, idOf } from '../../src/base/stream-id.js'
import { updateCrc64 } from '../../src/native/rdb.js'
import { RdbReader } from '../../src/rdb/rdb-reader.js'
import { RdbWriter } from '../../src/rdb/rdb-writer.js'
import { RespClient } from '../../test/support/resp-client.js'
import { Seeded } from '../../test/support/seeded.js'
import { benchmarkCommand, positive } from '../harness/options.js'
import { Peer } from '../harness/peer.js'
import { childrenOf, cpuSecondsOf, rssAnonBytesOf, sampledWhile, unlessGone } from '../harness/processes.js'
import { MAIN } from '../harness/programs.js'

const MIB = 1 << 20
const NODE_ENTRIES = 15
const DISTINCT_NODES = 64
const FIRST_MS = 1_700_000_000_000

const options = benchmarkCommand('import')
  .option('--mib <n>', 'size of the stream in Redis', positive, 500)
  .option('--budget <size>', 'memory-budget of the import', '512mb')
  .option('--no-redis', 'leave out the load by Redis')
  .option('--export', 'also measure an export')
  .option('--sync', 'also measure a full sync')
  .parse()
  .opts<{ mib: number; budget: string; redis: boolean; export?: boolean; sync?: boolean }>()
const root = mkdtempSync(join(tmpdir(), 'millrace-import-'))
const file = join(root, 'dump.rdb')

/** Compressed listpacks of JSON entries of about 230 bytes. */
async function sampleNodes(redis: RespClient): Promise<{ encoded: Buffer; bytes: number }[]> {
  const rng = new Seeded(1)
  const nodes = []
  for (let key = 0; key < DISTINCT_NODES; key++) {
    for (let i = 0; i < NODE_ENTRIES; i++) {
      const [user, trace] = [rng.below(1e9), rng.bytes(48).toString('hex')]
      const body = {
        type: 'order.created',
        user,
        trace,
        currency: 'EUR',
        total: rng.below(1e5),
        status: 'awaiting payment',
      }
      await redis.text('XADD', key, `1-${i}`, 'attempt', 1, 'body', JSON.stringify(body))
    }
    const reply = await redis.command('DUMP', key)
    // After the type, the number of nodes and the first one's ID.
    const rest = reply.subarray(reply.indexOf(10) + 1 + 19)
    const reader = new RdbReader(rest, { stringBytesMax: MIB, unpackedBytesMax: MIB })
    nodes.push({ bytes: reader.string().length, encoded: rest.subarray(0, reader.offset) })
  }
  return nodes
}

/** Returns the number of entries. */
function generate(fd: number, nodes: Awaited<ReturnType<typeof sampleNodes>>): number {
  const count = Math.ceil((options.mib * MIB) / nodes[0].bytes)
  const sum = Buffer.alloc(8)
  const writer = new RdbWriter(Infinity, undefined, bytes => {
    updateCrc64(bytes, sum)
    writeAll(fd, bytes)
  })
  writer.raw(Buffer.from('REDIS0010\x13\x01s'))
  writer.length(count)
  for (let i = 0; i < count; i++) {
    writer.length(16)
    writer.rawId(idOf(FIRST_MS + i))
    writer.raw(nodes[i % nodes.length].encoded)
  }
  writer.length(count * NODE_ENTRIES)
  for (const id of [idOf(FIRST_MS + count), idOf(FIRST_MS), ID_MIN]) writer.id(id)
  writer.length(count * NODE_ENTRIES)
  writer.raw(Buffer.of(0, 0xff))
  writer.flush()
  writeAll(fd, sum)
  fsyncSync(fd)
  return count * NODE_ENTRIES
}

/** Of a process and its children; zeros once it has ended. */
function usage(pid: number): { cpuS: number; bytes: number } {
  const bytes = [pid, ...childrenOf(pid)].reduce((sum, one) => sum + rssAnonBytesOf(one), 0)
  return { cpuS: unlessGone(() => cpuSecondsOf(pid), 0), bytes }
}

async function measure(name: string, pid: number, work: () => Promise<unknown>): Promise<void> {
  const [startedMs, before] = [performance.now(), usage(pid)]
  const peak = { ...before }
  const sample = (): void => {
    const { cpuS, bytes } = usage(pid)
    Object.assign(peak, { cpuS: Math.max(peak.cpuS, cpuS), bytes: Math.max(peak.bytes, bytes) })
  }
  await sampledWhile(work, sample, 20)
  const cpuS = peak.cpuS - before.cpuS
  const seconds = (performance.now() - startedMs) / 1000
  console.log(`${name}: ${seconds.toFixed(2)} s, ${cpuS.toFixed(2)} s CPU, peak ${Math.round(peak.bytes / MIB)} MiB`)
}

function tool(...args: string[]): Promise<void> {
  const child = spawn(MAIN, args, { stdio: ['ignore', 'ignore', 'inherit'] })
  return measure(`millrace ${args[0]}`, child.pid!, async () => assert.equal((await once(child, 'exit'))[0], 0))
}

/** From a stand-in for a Redis primary, which sends the file and nothing else. */
async function fullSync(replica: Peer, entries: number): Promise<void> {
  const primary = createServer(socket => {
    socket.on('error', () => undefined)
    socket.on('data', bytes => {
      for (const command of bytes.toString().split('*').slice(1)) {
        if (command.includes('PSYNC')) {
          socket.write(`+FULLRESYNC ${'a'.repeat(40)} 0\r\n$${statSync(file).size}\r\n`)
          createReadStream(file).pipe(socket, { end: false })
        } else if (!command.includes('ACK'))
          socket.write(/millrace/i.test(command) ? '-ERR unknown option\r\n' : '+OK\r\n')
      }
    })
  })
  await once(primary.listen(0, '127.0.0.1'), 'listening')
  const client = await RespClient.connect(replica.port)
  await measure('full sync, with the import process', replica.pid, async () => {
    await client.text('REPLICAOF', '127.0.0.1', (primary.address() as AddressInfo).port)
    while ((await client.text('XLEN', 's')) !== `:${entries}\r\n`) {
      assert.doesNotMatch(replica.log, /will be retried/)
      await sleep(50)
    }
  }).finally(() => primary.close())
}

/** Writes the file, and returns the number of its entries. */
async function generateAndLoad(redis: Peer): Promise<number> {
  const client = await RespClient.connect(redis.port)
  const nodes = await sampleNodes(client)
  const entries = withFile(file, 'w', fd => generate(fd, nodes))
  console.log(`${entries} entries, ${options.mib} MiB in Redis, ${Math.round(statSync(file).size / MIB)} MiB as RDB`)
  if (options.redis) {
    const [, version] = /redis_version:(\S+)/.exec(await client.text('INFO', 'server'))!
    await measure(`Redis ${version} load`, redis.pid, () => client.text('DEBUG', 'RELOAD', 'NOSAVE'))
    assert.equal(await client.text('XLEN', 's'), `:${entries}\r\n`)
  }
  return entries
}

try {
  const flags = ['--dir', root, '--appendonly', 'no', '--enable-debug-command', 'yes']
  const entries = await new Peer('redis', 'no', flags, process.env.REDIS8_SERVER).use(generateAndLoad)
  await tool('import', file, '--dir', join(root, 'data'), '--memory-budget', options.budget)
  if (options.export === true) await tool('export', join(root, 'data'), join(root, 'data', 'export.rdb'))
  if (options.sync === true) {
    rmSync(join(root, 'data'), { recursive: true })
    await Peer.millrace('--memory-budget', options.budget, '--repl-timeout', '3600').use(replica =>
      fullSync(replica, entries),
    )
  }
} finally {
  rmSync(root, { recursive: true, force: true })
}

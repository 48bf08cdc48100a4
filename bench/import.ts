// Time and peak memory of importing one large stream, beside Redis loading the same RDB file. The file is generated
// from nodes that Redis encoded, so it can be larger than the machine's memory.
//
// node --import tsx bench/import.ts [--mib 500] [--budget 512mb] [--no-redis] [--export] [--sync]
// --export also measures an export, and --sync a full sync.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream, fsyncSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { withFile, writeAll } from '../src/base/durable-file.js'
import { ID_MIN, idOf } from '../src/base/stream-id.js'
import { updateCrc64 } from '../src/native/rdb.js'
import { RdbReader } from '../src/rdb/rdb-reader.js'
import { RdbWriter } from '../src/rdb/rdb-writer.js'
import { startRedisServer } from '../test/support/redis-server.js'
import { RespClient } from '../test/support/resp-client.js'
import { Seeded } from '../test/support/seeded.js'
import { startServer } from '../test/support/start-server.js'

const MIB = 1 << 20
const MAIN = fileURLToPath(new URL('../dist/millrace.js', import.meta.url))
const NODE_ENTRIES = 15
const DISTINCT_NODES = 64
const FIRST_MS = 1_700_000_000_000

const { values: options } = parseArgs({
  options: {
    mib: { type: 'string', default: '500' },
    budget: { type: 'string', default: '512mb' },
    'no-redis': { type: 'boolean' },
    export: { type: 'boolean' },
    sync: { type: 'boolean' },
  },
})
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
  const count = Math.ceil((Number(options.mib) * MIB) / nodes[0].bytes)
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
  try {
    const read = (name: string) => readFileSync(`/proc/${pid}/${name}`, 'latin1')
    const ticks = read('stat').split(') ')[1].split(' ').slice(11, 15)
    const own = {
      cpuS: ticks.reduce((sum, n) => sum + Number(n), 0) / 100,
      bytes: Number(/RssAnon:\s+(\d+)/.exec(read('status'))![1]) * 1024,
    }
    const children = (read(`task/${pid}/children`).match(/\d+/g) ?? []).map(child => usage(Number(child)))
    return children.reduce((a, b) => ({ cpuS: a.cpuS + b.cpuS, bytes: a.bytes + b.bytes }), own)
  } catch {
    return { cpuS: 0, bytes: 0 }
  }
}

async function measure(name: string, pid: number, work: () => Promise<unknown>): Promise<void> {
  const [startedMs, before] = [performance.now(), usage(pid)]
  const peak = { ...before }
  const timer = setInterval(() => {
    const { cpuS, bytes } = usage(pid)
    Object.assign(peak, { cpuS: Math.max(peak.cpuS, cpuS), bytes: Math.max(peak.bytes, bytes) })
  }, 20)
  await work().finally(() => clearInterval(timer))
  const cpuS = peak.cpuS - before.cpuS
  const seconds = (performance.now() - startedMs) / 1000
  console.log(`${name}: ${seconds.toFixed(2)} s, ${cpuS.toFixed(2)} s CPU, peak ${Math.round(peak.bytes / MIB)} MiB`)
}

function tool(...args: string[]): Promise<void> {
  const child = spawn(MAIN, args, { stdio: ['ignore', 'ignore', 'inherit'] })
  return measure(`millrace ${args[0]}`, child.pid!, async () => assert.equal((await once(child, 'exit'))[0], 0))
}

/** From a stand-in for a Redis primary, which sends the file and nothing else. */
async function fullSync(entries: number): Promise<void> {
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
  const replica = await startServer({ args: ['--memory-budget', options.budget, '--repl-timeout', '3600'] })
  const client = await RespClient.connect(replica.port)
  await measure('full sync, with the import process', replica.pid, async () => {
    await client.text('REPLICAOF', '127.0.0.1', (primary.address() as AddressInfo).port)
    while ((await client.text('XLEN', 's')) !== `:${entries}\r\n`) {
      assert.doesNotMatch(replica.output(), /will be retried/)
      await sleep(50)
    }
  }).finally(() => Promise.all([replica.stop(), primary.close()]))
}

const redis = await startRedisServer(['--dir', root, '--enable-debug-command', 'yes'], process.env.REDIS8_SERVER)
try {
  const client = await RespClient.connect(redis.port)
  const nodes = await sampleNodes(client)
  const entries = withFile(file, 'w', fd => generate(fd, nodes))
  console.log(`${entries} entries, ${options.mib} MiB in Redis, ${Math.round(statSync(file).size / MIB)} MiB as RDB`)
  if (options['no-redis'] !== true) {
    const [, version, pid] = /redis_version:(\S+).*process_id:(\d+)/s.exec(await client.text('INFO', 'server'))!
    await measure(`Redis ${version} load`, Number(pid), () => client.text('DEBUG', 'RELOAD', 'NOSAVE'))
    assert.equal(await client.text('XLEN', 's'), `:${entries}\r\n`)
  }
  await redis.stop()
  await tool('import', file, '--dir', join(root, 'data'), '--memory-budget', options.budget)
  if (options.export === true) await tool('export', join(root, 'data'), join(root, 'data', 'export.rdb'))
  if (options.sync === true) {
    rmSync(join(root, 'data'), { recursive: true })
    await fullSync(entries)
  }
} finally {
  await redis.stop()
  rmSync(root, { recursive: true, force: true })
}

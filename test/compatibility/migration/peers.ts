// Real Redis and Valkey servers, the migration tools, and random data for them.

import { execFileSync } from 'node:child_process'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ToolRun } from '../../../src/base/tool.js'
import { verifyTool } from '../../../src/cli/admin/verify.js'
import { importFiles } from '../../../src/server/import/import-files.js'
import type { ImportOptions } from '../../../src/server/import/import-files.js'
import { sourceFiles } from '../../../src/server/import/import-source.js'
import { Workload } from '../../fault/simulation/workload.js'
import type { Command } from '../../fault/simulation/workload.js'
import { startInProcess } from '../../support/in-process.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import type { Seeded } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'

function product(name: string, target: string, binary: string | undefined, variable: string) {
  return { name, target, binary, skip: binary === undefined && `name its server in ${variable}` }
}

/** Releases before 9 read what Redis 7.2 reads. The name has no version, because CI matches skipped cases by title. */
function valkey(binary: string | undefined): ReturnType<typeof product> {
  const version = binary === undefined ? '9' : /v=(\d+\.\d+)/.exec(execFileSync(binary, ['--version']).toString())![1]
  return product('Valkey', parseInt(version, 10) >= 9 ? 'valkey-9' : '7.2', binary, 'VALKEY_SERVER')
}

export const REDIS7 = product('Redis 7.0', '7.0', findRedisServer(), 'REDIS_SERVER')
export const REDIS8 = product('Redis 8.8', '8.8', process.env.REDIS8_SERVER, 'REDIS8_SERVER')
export const VALKEY = valkey(process.env.VALKEY_SERVER)
export const PRODUCTS = [REDIS7, REDIS8, VALKEY]
export type Product = typeof REDIS7

export interface Peer {
  readonly port: number
  readonly dir: string
  readonly client: RespClient
  stop(): Promise<void>
}

export async function startRedis(
  t: Teardown,
  { binary }: Product,
  flags: string[] = [],
  dir = tempDir(t),
): Promise<Peer> {
  const { port, stop } = await startRedisServer(['--dir', dir, '--enable-debug-command', 'yes', ...flags], binary)
  t.teardown(stop)
  return { port, dir, stop, client: await RespClient.connect(port) }
}

export function redisWith(t: Teardown, product: Product, rdb: string): Promise<Peer> {
  const dir = tempDir(t)
  copyFileSync(rdb, join(dir, 'dump.rdb'))
  return startRedis(t, product, ['--sanitize-dump-payload', 'yes'], dir)
}

export async function startMillrace(t: Teardown, dir = tempDir(t)): Promise<Peer> {
  const { port, server, connect } = await startInProcess(t, dir)
  return { port, dir, client: await connect(), stop: () => server.close({ now: true }) }
}

export async function imported(t: Teardown, source: string, options?: ImportOptions): Promise<Peer> {
  const dir = tempDir(t)
  await importFiles(sourceFiles(source), dir, options)
  return startMillrace(t, dir)
}

export async function runTool(tool: ToolRun, ...argv: string[]): Promise<{ status: number; out: string }> {
  let out = ''
  const status = await tool(argv, { out: text => void (out += text), err: () => undefined })
  return { status, out }
}

export function payloadOf(bulkReply: Buffer): Buffer {
  return bulkReply.subarray(bulkReply.indexOf('\n') + 1, -2)
}

/** What `millrace verify` reports, without its notes. */
export async function differences(a: { port: number }, b: { port: number }, ...flags: string[]): Promise<string[]> {
  const { out } = await runTool(
    verifyTool,
    ...[a, b].map(({ port }) => `redis://127.0.0.1:${port}`),
    '--json',
    ...flags,
  )
  return (JSON.parse(out) as { listed: string[] }).listed.filter(line => !line.startsWith('note: '))
}

/** Runs a few hundred commands of the simulation's workload, without those whose text matches `excluded`. */
export async function randomCommands(
  { client, port }: Peer,
  rng: Seeded,
  excluded: readonly RegExp[] = [],
  between?: () => void,
): Promise<void> {
  const workload = new Workload(rng, { nowMs: Date.now, port: () => port })
  const send = async (command: Command) => workload.observe(command, await client.text(...command))
  for (let batch = 0; batch < 25; batch++) {
    const steps = Array.from({ length: 10 }, (_, i) => (batch === 0 && i < 4 ? workload.fill() : workload.next()))
    const allowed = steps.filter(
      step => !step.some(command => excluded.some(pattern => pattern.test(command.join(' ')))),
    )
    await Promise.all(allowed.flatMap(withoutBlocking).map(send))
    between?.()
  }
}

/**
 * Commands after which Redis' own AOF and replicas differ from it. A failed BITFIELD still extends its string, and too
 * little of a trim by MINID ~ with ACKED or DELREF is propagated. Nor is a change of stream-idmp-duration.
 */
export const NOT_PROPAGATED = [
  /DEBUG POPULATE/,
  /stream-idmp-duration/,
  /BITFIELD .*OVERFLOW FAIL/,
  /XREADGROUP .*[^>]$/,
  /^(?=.*MINID ~).*(ACKED|DELREF)/,
]

/** Redis 7.0.15 can corrupt its own streams and crash under a workload with both of these. */
export const CRASHES_REDIS7 = [/stream-node-max-bytes/, /PFDEBUG/]

function withoutBlocking(commands: Command[]): Command[] {
  const mayBlock = commands.some(command => /^B[LRZ]/.test(command[0]) || command.includes('BLOCK'))
  return mayBlock && commands[0][0] !== 'MULTI' ? [['MULTI'], ...commands, ['EXEC']] : commands
}

/** Every type and encoding. A server rejects the commands that it lacks. */
export const SAMPLE = `
  SET text hello; SET number -70000; SET empty ""; SET "\\xff\\x00" binary PXAT 9999999999999; SETRANGE sparse 300 x
  RPUSH list a 1 -5000 9223372036854775807; SADD integers 1 -70000; SADD words a b; ZADD scores 1.1 a inf b -inf c
  HSET hash a 1 b two; HSET wide a ${'w'.repeat(70)} b 2; ZADD far 1e-7 ${'z'.repeat(70)}; SADD loose ${'s'.repeat(70)}
  HPEXPIREAT hash 9999999999999 FIELDS 1 a; HPEXPIREAT wide 9999999999999 FIELDS 1 b
  XADD s 1-1 a 1; XADD s 1-2 a -70000; XADD s 2-0 b x c y; XADD s 3-0 a 3; XADD s 4-0 a 4; XDEL s 1-2
  XGROUP CREATE s g 0; XREADGROUP GROUP g alice COUNT 3 STREAMS s >; XCLAIM s g bob 0 2-0 RETRYCOUNT 7
  XGROUP CREATECONSUMER s g idle; XNACK s g FAIL IDS 1 3-0; XADD s IDMP p i * a 5; XGROUP CREATE none g $ MKSTREAM
  XADD edge 5-18446744073709551615 a 1; XADD edge 18446744073709551615-0 a 2
  FUNCTION LOAD "#!lua name=sample\\nredis.register_function('answer', function() return 42 end)"
  SELECT 9; SET other 1; SELECT 0`
  .trim()
  .split(/\s*[;\n]\s*/)

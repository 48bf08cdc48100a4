// Writes a data directory whose journal has what later releases decide differently, and that release's digest of it:
//   MILLRACE_MAIN=<checkout>/dist/millrace.js \
//     node --import tsx test/compatibility/formats/generate-delivery.ts <archive>.tar.br

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { startServer } from '../../support/start-server.js'
import { pack } from './archive.js'
import { run } from './workload.js'

const [archive] = process.argv.slice(2)
const root = mkdtempSync(join(tmpdir(), 'millrace-fixture-'))
const args = ['--bind', '127.0.0.1', '--checkpoint-replay-records', '0', '--enable-debug-command', 'yes']
const server = await startServer({ dir: join(root, 'data'), args })
process.on('exit', () => void server.kill9())
const client = new Redis(server.port, '127.0.0.1', { protocol: 2 })

await run(
  client,
  'XGROUP CREATE fair g 0 MKSTREAM',
  'XCFGSET fair GROUP g FAIRBY k WEIGHT a 3 MAXPENDINGPER 1',
  ...Array.from('aaaaaaaabbbb', (tenant, i) => `XADD fair ${i + 1} k ${tenant}`),
  'XREADGROUP GROUP g c COUNT 1 STREAMS fair >',
  'XACK fair g 1',
  'XREADGROUP GROUP g c STREAMS fair >',
)
for (const prefix of ['kept:', 'changed:']) {
  await run(
    client,
    `XPREFIXSET ${prefix} MAXAGE 3600000 DROP ANY`,
    `XPREFIXSET ${prefix} GROUP g DEADLETTER ${prefix}dead`,
    `XPREFIXSET ${prefix} GROUP audit FAIRBY k`,
    ...[1, 2].map(n => `XADD ${prefix}${n} 9999999999999 k v`),
    `XREADPREFIX ${prefix} g c NOACK COUNT 1`,
    `XREADPREFIX ${prefix} g c`,
    `XNACK ${prefix}2 g FATAL IDS 1 9999999999999`,
    `XREADPREFIX ${prefix} audit c`,
    `XNACK ${prefix}2 g FATAL IDS 1 9999999999999 FORCE`,
  )
}
// Lets the timers finish their indexing.
await client.blpop('none', 1)
const expected = { digest: await client.call('DEBUG', 'DIGEST'), nowMs: Date.now() }
client.disconnect()
await server.kill9()
writeFileSync(join(root, 'expected.json'), JSON.stringify(expected))
pack(root, archive)
rmSync(root, { recursive: true })

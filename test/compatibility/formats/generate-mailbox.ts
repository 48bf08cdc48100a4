// Writes a data directory with mailboxes in its store and in its journal, and that release's digest of it:
//   MILLRACE_MAIN=<checkout>/dist/millrace.js \
//     node --import tsx test/compatibility/formats/generate-mailbox.ts <archive>.tar.br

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

const today = Math.floor(Date.now() / 86_400_000)
const append = (offset: number, day: number, body: string, option = ''): string =>
  `MBAPPEND 2 state box 1 604800 ${option}GROUPS ${offset} 1 0 ${today + day} ${body}`
await run(client, append(1, -5, 'a'), append(2, 0, 'b'), append(3, 0, 'c'), 'SAVE')
await run(client, append(4, -20, 'd'), append(5, 1, 'e', 'AHEAD 259200 '), append(6, 0, 'f'), append(5, 1, 'E'))
await run(client, 'MBTRIM state box 1 BEFORE 3')
const expected = { digest: await client.call('DEBUG', 'DIGEST'), nowMs: Date.now(), today }
client.disconnect()
await server.kill9()
writeFileSync(join(root, 'expected.json'), JSON.stringify(expected))
pack(root, archive)
rmSync(root, { recursive: true })

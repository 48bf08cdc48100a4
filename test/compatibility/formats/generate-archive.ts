// Writes the fixture of an archive: a base with a store, segments of two epochs, and the answers at several
// times. Run with a built checkout:
//   node --import tsx test/compatibility/formats/generate-archive.ts test/compatibility/formats/archive-1.tar.br

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { archived, moment } from '../../server/archive/support.js'
import { words } from '../../server/replication/harness.js'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { pack } from './archive.js'

const QUESTIONS = ['XRANGE jobs - +', 'XPENDING jobs g', 'GET k', 'PEXPIRETIME k', 'DBSIZE']
const LIVES = [
  ['XADD jobs 1 n 1', 'XGROUP CREATE jobs g 0'],
  ['XADD jobs 2 n 2', 'XREADGROUP GROUP g ann STREAMS jobs >', 'SET k v PXAT 9000000000000'],
  ['XTRIM jobs MAXLEN 1', 'FLUSHALL', 'SET k w'],
]

const [root, dir] = [0, 1].map(() => mkdtempSync(join(tmpdir(), 'millrace-fixture-')))
const states: { ms: number; answers: string }[] = []
for (const [life, commands] of LIVES.entries()) {
  const server = await startServer({ dir, args: life === 0 ? [] : ['--archive-dir', join(root, 'archive')] })
  const client = await RespClient.connect(server.port)
  if (life > 0) await archived(client)
  for (const command of commands) {
    await client.lines([command])
    if (life > 0) states.push({ ms: await moment(), answers: words((await client.lines(QUESTIONS)).join('')) })
  }
  client.close()
  await server.stop()
}
writeFileSync(join(root, 'expected.json'), JSON.stringify({ questions: QUESTIONS, states }))
pack(root, process.argv[2])
for (const path of [root, dir]) rmSync(path, { recursive: true })

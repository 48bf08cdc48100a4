// A free list that is well formed but names a page in use: the next checkpoint may overwrite that page.

import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { checkTool } from '../../../../src/cli/admin/check.js'
import { compactTool } from '../../../../src/cli/admin/compact.js'
import { PAGE_BYTES, pagesOf, removeSeals } from '../../../support/lmdb-layout.js'
import { RespClient } from '../../../support/resp-client.js'
import { SLOW } from '../../../support/slow.js'
import { startServer } from '../../../support/start-server.js'
import { tempDir } from '../../../support/temp-dir.js'
import { until } from '../../../support/until.js'
import { runTool } from './tool-run.js'

t.test('check and the scrub find it, and compact drops it without losing a row', SLOW, async t => {
  const dir = tempDir(t)
  const server = await startServer({ dir, args: ['--packed-max-bytes', '0'] })
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  await client.text('EVAL', "for i = 1, 500 do redis.call('HSET', 'h' .. i, 'f', i) end", 0)
  await client.text('SAVE')
  await server.kill9()
  t.equal((await runTool(checkTool, dir)).status, 0)

  const path = join(dir, 'store/data.mdb')
  const file = readFileSync(path)
  const pages = pagesOf(file)
  const { tree } = pages.find(({ kind }) => kind === 'branch')!
  const leaf = pages.find(page => page.tree === tree && page.kind === 'leaf')!.at / PAGE_BYTES
  const { at, nodes } = pages.find(page => page.tree === 'free')!
  removeSeals(Buffer.from(file)).copy(file, at, at, at + PAGE_BYTES)
  for (const [i, entry] of [1, leaf].entries()) file.writeBigInt64LE(BigInt(entry), nodes[0].valueAt + 8 * i)
  writeFileSync(path, file)

  t.match(await runTool(checkTool, dir), { status: 2, out: new RegExp(`names page ${leaf}, which is in use`) })
  const copy = tempDir(t)
  cpSync(dir, copy, { recursive: true })
  const scrubbed = await startServer({ dir: copy, args: ['--scrub-interval', '1'] })
  t.teardown(() => scrubbed.kill9())
  await until(() => scrubbed.output().includes('The scrub found'))
  t.match(scrubbed.output(), `names page ${leaf}, which is in use`)
  await runTool(compactTool, dir)
  t.match(await runTool(checkTool, dir), { status: 0, out: /500 keys/ })
})

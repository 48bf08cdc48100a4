import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readdirSync, rmSync, statSync, watch } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { compactTool } from '../../../src/cli/admin/compact.js'
import { RespClient } from '../../support/resp-client.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { fill } from './damage.js'
import { runTool } from './tool-run.js'

t.setTimeout(300_000)

t.test('compact returns space, keeps the store and the journal, and survives being killed', async t => {
  const dir = tempDir(t)
  const store = join(dir, 'store')
  const start = async () => {
    const server = await startServer({ dir, args: ['--enable-debug-command', 'yes'] })
    const client = await RespClient.connect(server.port)
    t.teardown(() => (client.close(), server.kill9()))
    return { server, client }
  }
  const { server, client } = await start()
  await fill(client)
  await client.text('EVAL', "for i = 1, 400 do redis.call('SET', 'big' .. i, string.rep('x', 60000)) end", 0)
  await client.text('SAVE')
  await client.text('EVAL', "for i = 1, 400 do redis.call('DEL', 'big' .. i) end", 0)
  await client.text('SAVE')
  await client.text('SET', 'journaled', 'only')
  const digest = await client.text('DEBUG', 'DIGEST')
  t.match(digest, /[0-9a-f]{40}/)
  await t.rejects(runTool(compactTool, dir), /is in use/)
  await server.kill9()
  const before = statSync(join(store, 'data.mdb')).size

  const child = spawn(join(ROOT, 'dist/millrace.js'), ['compact', dir])
  const watcher = watch(store, (_, name) => name === 'compacting' && child.kill('SIGKILL'))
  await once(child, 'exit')
  watcher.close()
  t.equal((await runTool(checkTool, dir)).status, 0)
  // As after a crash just before the rename.
  mkdirSync(join(store, 'compacting'), { recursive: true })
  cpSync(join(store, 'data.mdb'), join(store, 'compacting', 'data.mdb'))
  rmSync(join(store, 'lock.mdb'), { force: true })

  const { bytesAfter } = JSON.parse((await runTool(compactTool, dir, '--json')).out) as { bytesAfter: number }
  t.ok(bytesAfter < before / 4, `from ${before} to ${bytesAfter} bytes`)
  t.match(statSync(join(store, 'data.mdb')), { size: bytesAfter })
  t.equal(statSync(join(store, 'data.mdb')).mode & 0o007, 0)
  t.notOk(readdirSync(store).includes('compacting'))
  const after = await start()
  t.equal(await after.client.text('DEBUG', 'DIGEST'), digest)
  t.equal(await after.client.text('SAVE'), '+OK\r\n')
  t.equal((await runTool(checkTool, dir)).status, 0)
})

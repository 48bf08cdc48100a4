import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const cwd = fileURLToPath(new URL('.', import.meta.url))
const DONE = { status: 0, stdout: 'done\n', stderr: '' }
const node = (args: string[], env = process.env) => spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' })

t.test('terminating a worker spares the host, keeps the data and frees the directory', SLOW, async t => {
  t.has(node(['host.mjs', 'terminate', tempDir(t)]), DONE)
})

t.test('a thread can be terminated inside an LMDB transaction or call', SLOW, async t => {
  t.has(node(['lmdb-termination.mjs', tempDir(t)]), { status: 0, stdout: 'done\n' })
})

t.test("children inherit no file, and close() restores the host's signal handlers", SLOW, async t => {
  t.has(node(['host.mjs', 'close', tempDir(t)]), DONE)
})

t.test("the checkpoint thread does not inherit the host's flags", SLOW, async t => {
  const preload = join(tempDir(t), 'preload.cjs')
  writeFileSync(preload, "require('assert')(require('worker_threads').isMainThread)")
  const program = `
    import { Redis } from 'ioredis'
    import { startServer } from 'millrace'
    const server = await startServer({ port: 0, bind: '127.0.0.1', dir: process.argv[1] })
    const redis = new Redis(server.port, '127.0.0.1')
    await redis.set('k', 'v')
    await redis.save()
    await redis.quit()
    await server.close()
    console.log('done')`
  const env = { ...process.env, NODE_OPTIONS: `--require ${preload}` }
  t.has(node(['--input-type=module', '--require', preload, '-e', program, tempDir(t)], env), DONE)
})

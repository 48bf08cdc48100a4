// node scripts/smoke-built.mjs: uses the built server, its tools and the libraries on the Node that runs this script.
// Unlike the tests, it works on every Node 20. The last line counts steps: 'N passed, N failed'.

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Redis } from 'ioredis'

const MAIN = fileURLToPath(new URL('../dist/millrace.js', import.meta.url))
const TIMEOUT_MS = 120_000
const work = mkdtempSync(join(tmpdir(), 'millrace-smoke-'))
const children = []
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL')
  rmSync(work, { recursive: true, force: true, maxRetries: 5 })
})

async function until(test) {
  while (!(await test())) await sleep(50)
}

async function freePort() {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const { port } = probe.address()
  await once(probe.close(), 'close')
  return port
}

async function start(dir, ...flags) {
  const args = [MAIN, '--port', '0', '--bind', '127.0.0.1', '--dir', dir, ...flags.map(String)]
  const child = spawn(process.execPath, args, { cwd: work, stdio: ['ignore', 'pipe', 'inherit'] })
  children.push(child)
  let output = ''
  child.stdout.on('data', chunk => (output += chunk))
  const readyPort = () => Number(/ ready on \S*?:(\d+): /.exec(output)?.[1])
  await until(() => readyPort() || child.exitCode !== null)
  assert.equal(child.exitCode, null, output)
  const port = readyPort()
  return { child, port, redis: new Redis(port, '127.0.0.1') }
}

function tool(line) {
  const options = { cwd: work, encoding: 'utf8', timeout: TIMEOUT_MS }
  const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...line.split(' ')], options)
  assert.equal(status, 0, `millrace ${line}: ${stdout}${stderr}`)
}

async function runJobs({ JobQueue }, name) {
  const queue = new JobQueue(name, { redis: `redis://127.0.0.1:${server.port}`, maxDeliver: 1 })
  let runs = 0
  await queue.work(() => assert.ok(++runs > 1))
  await queue.add({ at: new Date() }, { id: 'a' })
  await until(async () => (await queue.get('a')).state === 'dead')
  await queue.retry('a')
  await until(async () => (await queue.get('a')).state === 'done')
  await queue.close()
}

let server, httpPort
const shows = (redis, text) => until(async () => (await redis.info('storage', 'replication')).includes(text))
const steps = {
  async 'the server starts'() {
    httpPort = await freePort()
    server = await start('data', '--http-port', httpPort, '--archive-dir', join(work, 'archive'))
  },
  async 'a dead letter is redriven'() {
    const call = line => server.redis.call(...line.split(' '))
    await call('XGROUP CREATE s g 0 MKSTREAM')
    await call('XCFGSET s GROUP g MAXDELIVER 1 DEADLETTER s:dead')
    await call('XADD s 1-0 f v')
    await call('XREADGROUP GROUP g c STREAMS s >')
    await call('XNACK s g FATAL IDS 1 1-0')
    await until(async () => (await call('XLEN s:dead')) === 1)
    await call('XREDRIVE s g')
    assert.equal(await call('XLEN s:dead'), 0)
  },
  'the queue runs as an ES module': async () => runJobs(await import('millrace-client'), 'esm'),
  'the queue runs as CommonJS': () => runJobs(createRequire(import.meta.url)('millrace-client'), 'cjs'),
  async 'metrics are served'() {
    assert.match(await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text(), /^millrace_keys/m)
  },
  async 'the scrub passes'() {
    await server.redis.save()
    await server.redis.call('SCRUB')
    await until(async () => !(await server.redis.info('storage')).includes('scrub_last_status:none'))
    assert.match(await server.redis.info('storage'), /scrub_last_status:ok/)
  },
  async 'a replica copies the data'() {
    const { redis } = await start('replica', '--replicaof', '127.0.0.1', server.port)
    await shows(redis, 'master_link_status:up')
    assert.equal(await redis.xlen('s'), 1)
  },
  async 'the tools copy, check and convert the data'() {
    await until(async () => /archive_last_base_ms:[1-9]/.test(await server.redis.info('storage')))
    tool('backup data backup --check')
    tool('restore backup restored')
    tool('restore archive replayed --until latest')
    tool('export restored dump.rdb --allow-loss')
    tool('import dump.rdb --dir imported')
    tool('compact imported')
    tool('dump-stream imported s s.stream')
    tool(`load-stream s.stream --replace --port ${server.port}`)
  },
  async 'the server stops'() {
    server.child.kill('SIGTERM')
    assert.deepEqual(await once(server.child, 'exit'), [0, null])
  },
}

let [passed, failed] = [0, 0]
for (const [name, step] of Object.entries(steps)) {
  try {
    await Promise.race([step(), sleep(TIMEOUT_MS).then(() => assert.fail('the step did not end'))])
    console.log(`ok ${name} on Node ${process.version}`)
    passed++
  } catch (error) {
    console.log(`not ok ${name} on Node ${process.version}\n${error.stack}`)
    failed++
    break
  }
}
console.log(`${passed} passed, ${failed} failed`)
process.exit(failed)

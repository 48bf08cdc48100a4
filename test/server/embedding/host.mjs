// node host.mjs SCENARIO DIR: a program that embeds the built server. Prints 'done' if all assertions hold.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { fstatSync, openSync, readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { Redis } from 'ioredis'

const [scenario, dir] = process.argv.slice(2)
const entry = new URL('../../../dist/index.js', import.meta.url).href
const options = { port: 0, bind: '127.0.0.1', dir, busyReplyThreshold: 10 }

const connect = port => new Redis(port, '127.0.0.1', { retryStrategy: () => null }).on('error', () => undefined)
const handledSignals = () => /SigCgt:.*/.exec(readFileSync('/proc/self/status', 'utf8'))[0]
const descriptors = pid => execFileSync('sh', ['-c', `ls -l /proc/${pid}/fd 2>/dev/null; true`], { encoding: 'utf8' })

async function startLoopingScript(port) {
  const other = connect(port)
  await other.ping()
  connect(port).eval('while true do end', 0).catch(String)
  while (!(await other.get('k').catch(String))?.includes('BUSY'));
  return other
}

/** States in which a worker is terminated. */
const STATES = {
  idle: redis => redis.save(),
  async checkpointing(redis) {
    await redis.eval("for i = 1, 10000 do redis.call('SET', i, ('x'):rep(500)) end", 0)
    await redis.bgsave()
    for (let i = 0; i < 20; i++) await redis.ping()
    for (let i = 0; i < 1000; i++) redis.xadd('s', '*', 'f', i).catch(String)
  },
  scripting: redis => startLoopingScript(redis.options.port),
}

const scenarios = {
  async terminate() {
    const signals = handledSignals()
    const code = `const { parentPort, workerData: { entry, options } } = require('node:worker_threads')
      import(entry).then(m => m.startServer(options)).then(server => parentPort.postMessage(server.port))`
    const states = Object.values(STATES)
    for (let round = 0; round < (process.env.LONG ? 30 : 4); round++) {
      const worker = new Worker(code, { eval: true, workerData: { entry, options } })
      const redis = connect((await once(worker, 'message'))[0])
      const ownFiles = Array.from({ length: 8 }, () => openSync('/dev/null'))
      await redis.save()
      assert.equal(await redis.incr('rounds'), round + 1)
      await states[round % states.length](redis)
      await Promise.all([new Promise(resolve => redis.once('end', resolve)), worker.terminate()])
      for (const fd of ownFiles) assert.ok(fstatSync(fd).isCharacterDevice())
      assert.doesNotMatch(descriptors(process.pid), /\/(data\.mdb|lock\.mdb|LOCK)$/m)
      assert.equal(handledSignals(), signals)
    }
    const reopen = `import(process.argv[1]).then(m => m.startServer(JSON.parse(process.argv[2]))).then(s => s.close())`
    execFileSync(process.execPath, ['-e', reopen, entry, JSON.stringify(options)])
  },

  async close() {
    const { startServer } = await import(entry)
    const signals = handledSignals()
    const first = await startServer({ ...options, dir: `${dir}/first` })
    const second = await startServer({ ...options, dir: `${dir}/second` })
    for (const { port } of [first, second]) await connect(port).eval("redis.call('SET', 'k', 1)", 0)
    await connect(first.port).save()
    assert.match(descriptors(process.pid), /data\.mdb/)
    assert.ok(!descriptors('self').includes(dir), 'a child inherits no file')
    await first.close({ save: false })
    assert.notEqual(handledSignals(), signals, 'the other server still needs its handler')
    await second.close({ save: false })
    assert.equal(handledSignals(), signals)

    process.on('SIGURG', () => undefined)
    const keepAlive = setInterval(() => undefined, 1000)
    const receiveSignal = () => Promise.all([once(process, 'SIGURG'), process.kill(process.pid, 'SIGURG')])
    const third = await startServer({ ...options, dir: `${dir}/third` })
    await connect(third.port).eval('return 1', 0)
    await receiveSignal()
    await third.close({ save: false })
    await receiveSignal()
    clearInterval(keepAlive)
  },
}

// Node installs its SIGCHLD handler with the first child.
descriptors('self')
await scenarios[scenario]()
console.log('done')

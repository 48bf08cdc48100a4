import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import type { Test } from 'tap'
import '../../support/own-process.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const ADDON = fileURLToPath(new URL('../../../native/build/Release/millrace.node', import.meta.url))
const SPY = `
  const thread = require('node:worker_threads').isMainThread ? 'main' : 'worker'
  const spy = (owner, name) => {
    const original = owner[name]
    owner[name] = (...args) => {
      require('node:fs').appendFileSync(__dirname + '/calls', thread + ' ' + name + '\\n')
      return original(...args)
    }
  }
  const threads = require('node:worker_threads')
  threads.Worker = class extends threads.Worker {
    constructor(file, options) { super(file, { ...options, execArgv: ['--require', __filename] }) }
  }
  spy(require('node:v8'), 'setFlagsFromString')
  spy(require(${JSON.stringify(ADDON)}), 'trimHeapEnds')`

/** The kinds of tuning call that a server makes on the way through a script and a checkpoint. */
async function tuningCalls(t: Test, args: string[], nodeArgs: string[] = []) {
  const dir = tempDir(t)
  writeFileSync(join(dir, 'spy.cjs'), SPY)
  writeFileSync(join(dir, 'calls'), '')
  const server = await startServer({
    args,
    through: [process.execPath, ...nodeArgs, '--require', join(dir, 'spy.cjs')],
  })
  t.teardown(() => server.stop())
  const client = await RespClient.connect(server.port)
  t.equal(await client.text('EVAL', "return redis.call('SET', 'k', 'v')", '0'), '+OK\r\n')
  // The budget is looked at every few commands.
  await client.lines(Array(200).fill('SET k v'))
  t.equal(await client.text('SAVE'), '+OK\r\n')
  client.close()
  await server.stop()
  return [...new Set(readFileSync(join(dir, 'calls'), 'utf8').match(/.+/g))].sort()
}

t.test('the allocator and the growth of the heap are tuned by default', SLOW, async t => {
  const calls = await tuningCalls(t, [])
  t.same(calls, ['main setFlagsFromString', 'main trimHeapEnds'])
})

t.test('runtime-tuning no turns that off in every thread', SLOW, async t => {
  t.same(await tuningCalls(t, ['--runtime-tuning', 'no']), [])
})

t.test('a growth of the heap that the process was started with stays', SLOW, async t => {
  t.same(await tuningCalls(t, [], ['--heap-growing-percent=20']), ['main trimHeapEnds'])
})

import t from 'tap'
import type { Test } from 'tap'
import { allocationFailure } from '../../../src/base/allocation.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

const REFUSED = /OOM no memory is left for new keys/
const nameOf = (i: number) => String(i).padStart(2000, 'k')

async function setUp(t: Test, dir = tempDir(t)) {
  const { server, connect } = await startInProcess(t, dir)
  const client = await connect()
  const memory = server.keyspace.directoryMemory
  const system = (memory.system = { ...memory.system })
  let keys = 0
  /** Adds long names, then short ones, until each is refused. */
  const fill = async (max = 1000): Promise<number> => {
    for (const name of [nameOf, String])
      while (keys < max && (await client.text('SET', name(keys), 1)) === '+OK\r\n') keys++
    return keys
  }
  return { server, client, system, fill, dir }
}

t.test('without room, new keys are refused and nothing else is', async t => {
  const { client, system, fill } = await setUp(t)
  await client.text('SADD', 'set', 'a', 'b')
  await client.text('SET', 'old', 1)
  system.availableBytes = () => 0
  await fill()
  const digest = await client.text('DEBUG', 'DIGEST')
  for (const line of [
    'MSET old 2 fresh 2',
    'XADD fresh * f v',
    'SMOVE set fresh a',
    'COPY old fresh',
    'RENAME old fresh',
    'SORT set ALPHA STORE fresh',
    'XGROUP CREATE fresh g $ MKSTREAM',
    "EVAL redis.call('INCR','fresh') 0",
  ]) {
    t.match(await client.text(...line.split(' ')), REFUSED, line)
  }
  for (const line of ['MULTI', 'INCR old', 'SELECT 1', 'MSET old 1 set 1']) await client.text(...line.split(' '))
  t.match(await client.text('EXEC'), REFUSED)
  t.equal(await client.text('DEBUG', 'DIGEST'), digest)
  t.equal(await client.text('INCR', 'old'), ':2\r\n')
  t.equal(await client.text('EXPIRE', 'old', 1000), ':1\r\n')
  t.equal(await client.text('DEL', nameOf(0)), ':1\r\n')
  t.equal(await client.text('SET', 'fresh', 1), '+OK\r\n', 'deleting makes room')
})

t.test('a script that has written finishes, until it is refused at its first write', async t => {
  const { client, system } = await setUp(t)
  system.availableBytes = () => 0
  const script = "return redis.call('SET', redis.call('INCR', 'id') .. string.rep('x', 100000), 1)"
  let added = 0
  while (added < 200 && (await client.text('EVAL', script, 0)) === '+OK\r\n') added++
  t.match(await client.text('EVAL', script, 0), REFUSED)
  t.equal(await client.text('INCR', 'id'), `:${added + 1}\r\n`, 'no run was cut short')
  const loop = "redis.call('INCR', 'id') for i = 1, 200 do redis.call('SET', i .. string.rep('y', 100000), 1) end"
  t.match(await client.text('EVAL', loop, 0), REFUSED, 'the overdraft is bounded')
})

t.test('a failed allocation completes its command, refuses the next, and loses nothing', async t => {
  const { server, client, system, fill, dir } = await setUp(t)
  await fill(200)
  system.allocate = () => {
    throw allocationFailure()
  }
  const keys = await fill()
  t.match(await client.text('SET', 'fresh', 1), REFUSED)
  const digest = await client.text('DEBUG', 'DIGEST')
  await server.close({ save: false })
  const again = await setUp(t, dir)
  t.equal(await again.client.text('DBSIZE'), `:${keys}\r\n`)
  t.equal(await again.client.text('DEBUG', 'DIGEST'), digest)
})

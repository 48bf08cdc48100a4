import { readdirSync, readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import t from 'tap'
import { RespClient } from '../support/resp-client.js'
import { startServer } from '../support/start-server.js'

const skip = (process.platform !== 'linux' || getPriority() > 9) && 'threads cannot be lowered here'

/** A bit for each. */
function coresOf(id: number): bigint {
  const [, mask] = /Cpus_allowed:\s*(\S+)/.exec(readFileSync(`/proc/${id}/status`, 'latin1'))!
  return BigInt(`0x${mask.replaceAll(',', '')}`)
}

t.test('of a server the threads of V8 and that of checkpoints stand back, and no others', { skip }, async t => {
  const server = await startServer()
  t.teardown(() => server.stop())
  const client = await RespClient.connect(server.port)
  await client.text('SET', 'k', 'v')
  await client.text('SAVE')
  client.close()
  const stepsOf = (id: number): number => getPriority(id) - getPriority()
  const threads = readdirSync(`/proc/${server.pid}/task`).map(Number)
  const steps = threads.map(stepsOf)
  t.equal(stepsOf(server.pid), 0)
  t.same(
    steps.filter(n => n !== 0),
    [5, 5, 5, 5, 5, 5],
  )
  const all = coresOf(process.pid)
  const isOne = (cores: bigint) => (cores & (cores - 1n)) === 0n
  const left = threads.map(id => all ^ coresOf(id)).filter(cores => cores !== 0n)
  t.equal(coresOf(server.pid), all)
  t.equal(left.length, isOne(all) ? 0 : 5)
  t.ok(
    left.every(cores => cores === left[0]),
    'those of V8 leave the same core alone',
  )
})

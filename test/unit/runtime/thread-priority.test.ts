import { readdirSync, readFileSync } from 'node:fs'
import { availableParallelism, getPriority } from 'node:os'
import t from 'tap'
import '../../support/own-process.js'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'

t.setTimeout(180_000)

const skip = (process.platform !== 'linux' || getPriority() > 9) && 'threads cannot be lowered here'

/** A bit for each. */
function coresOf(id: number): bigint {
  const [, mask] = /Cpus_allowed:\s*(\S+)/.exec(readFileSync(`/proc/${id}/status`, 'latin1'))!
  return BigInt(`0x${mask.replaceAll(',', '')}`)
}

const POLICY = { OTHER: 0, BATCH: 3 } as const

function policyOf(id: number): number {
  const stat = readFileSync(`/proc/${id}/task/${id}/stat`, 'latin1')
  return Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[38])
}

t.test('with other options of Node as many threads stand back as V8 has', { skip }, async t => {
  const byCores = Math.max(availableParallelism() - 1, 1)
  for (const [options, pool] of [
    [[], 4],
    [['--v8-pool-size', '2'], 2],
    [['--v8-pool-size=0'], byCores],
  ] as const) {
    const server = await startServer({ through: [process.execPath, ...options] })
    const threads = readdirSync(`/proc/${server.pid}/task`)
      .map(Number)
      .sort((a, b) => a - b)
    const lowered = threads.slice(1, pool + 3).map(id => getPriority(id) > getPriority())
    await server.stop()
    t.same(lowered, [...Array<boolean>(pool + 1).fill(true), false], options.join(' '))
  }
})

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
    [5, 5, 5],
  )
  const all = coresOf(process.pid)
  const isOne = (cores: bigint) => (cores & (cores - 1n)) === 0n
  const left = threads.map(id => all ^ coresOf(id)).filter(cores => cores !== 0n)
  t.equal(coresOf(server.pid), all)
  t.equal(left.length, isOne(all) ? 0 : 3)
  t.ok(
    left.every(cores => cores === left[0]),
    'they leave the same core alone',
  )
  const expected = steps.map(n =>
    n === 0 || policyOf(process.pid) !== POLICY.OTHER ? policyOf(process.pid) : POLICY.BATCH,
  )
  t.same(threads.map(policyOf), expected, 'and wait for their turn when they wake')
})

// The worker's contract on each server, with both completion records, and options that make no sense.

import t from 'tap'
import { MemoryAuthority, Worker } from '../../src/worker/index.js'
import { StreamGroup } from '../../src/worker/stream-group.js'
import { onEachDeployment } from '../../../test/support/deployments.js'
import { startInProcess } from '../../../test/support/in-process.js'
import { SLOW } from '../../../test/support/slow.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { workerContract } from './contract.js'

await onEachDeployment(t, 'the contract', (t, deployment) =>
  workerContract(t, deployment, deployment.name === 'millrace' ? 'memory' : 'redis'),
)

t.test('a read may block for longer than the commandTimeout of the client', SLOW, async t => {
  const { port, connect } = await startInProcess(t, tempDir(t))
  await (await connect()).text('XGROUP', 'CREATE', 's', 'g', '0', 'MKSTREAM')
  const target = { host: '127.0.0.1', port, commandTimeout: 50 }
  const group = new StreamGroup(target, 's', 'g', 'c', true, 60_000)
  t.teardown(() => group.close())
  t.same(await group.read(1, 200, 60_000), [])
})

t.test('options that make no sense are refused in words', async t => {
  const base = { redis: { lazyConnect: true }, stream: 's', group: 'g', authority: new MemoryAuthority() }
  const handler = async (): Promise<void> => undefined
  const wrong = [
    [{ concurrency: 0 }, /concurrency is a whole number of at least 1/],
    [{ handlerTimeoutMs: 0 }, /handlerTimeoutMs/],
    [{ prefetch: -1 }, /prefetch/],
    [{ idleMs: 100, heartbeatMs: 100 }, /slow jobs look dead/],
    [{ retireMs: 10 }, /living consumers are retired/],
    [{ deadLetters: 's' }, /a stream of their own/],
    [{ group: '' }, /names of a stream and of a group/],
  ] as const
  for (const [options, message] of wrong) {
    await t.rejects(Worker.start({ ...base, handler, ...options }), { name: 'UsageError', message })
  }
})

// What needs an order of events that no server can be asked for. All else is in the contract (contract.ts).

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { JobRunner } from '../../src/worker/job-runner.js'
import type { RunnerHost } from '../../src/worker/job-runner.js'
import { MemoryAuthority } from '../../src/worker/memory-authority.js'
import { workerSettings } from '../../src/worker/worker-options.js'

t.test('a job that a stop has ended is still there to be handed back, however late that is', async t => {
  const settings = workerSettings({
    redis: {},
    stream: 'stream',
    group: 'group',
    authority: new MemoryAuthority(),
    async handler(job) {
      await once(job.signal, 'abort')
      throw new Error('told to end')
    },
  })
  const runner = new JobRunner({
    settings,
    group: { redeliver: () => t.fail('it is not delivered again') },
    metrics: { add: () => undefined },
    failed: t.error.bind(t),
    freed: () => undefined,
  } as unknown as RunnerHost)
  await runner.accept([{ id: '1-0', words: [], deliveries: 1 }])
  t.same(runner.stop(), [], 'it runs')
  runner.abortRunning()
  t.same(await runner.drained(60_000), [])
  // Timers keep their order: the job's own has come before this one.
  await sleep(1)
  t.match(runner.stop(), [{ job: { entryId: '1-0', deliveries: 1 }, begun: true }])
})

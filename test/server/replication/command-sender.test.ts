// The limit on concurrent full syncs in Redis' format.

import t from 'tap'
import { CommandSender } from '../../../src/replication/command-sender.js'
import { CommandStream } from '../../../src/replication/command-stream.js'
import type { SenderParts } from '../../../src/replication/sender.js'
import { Spool } from '../../../src/replication/spool.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from './harness.js'

t.test('a fourth full sync waits until another has ended', async t => {
  const started: ((error: Error) => void)[] = []
  const snapshot = (): Promise<never> => new Promise((_, reject) => started.push(reject))
  const parts = {
    session: { outputIsEmpty: true, transport: { unsentBytes: 0 }, close: () => undefined },
    handshake: { host: 'replica' },
    clock: { monotonicUs: () => 0 },
    dataset: { store: { snapshot, sink: { journal: { nextSequence: 1 } } } },
    config: { values: { memoryBudget: 1 << 30 } },
    budget: { withReserved: (_bytes: number, run: () => Promise<void>) => run() },
    closed: () => undefined,
  } as unknown as SenderParts
  const stream = new CommandStream(new Spool(tempDir(t)), { addReplica: () => undefined, translate: () => [] })
  const senders = Array.from({ length: 5 }, () => new CommandSender(parts, stream, undefined))
  const ended = senders.map(sender => sender.start())
  await until('the first have started', () => started.length > 0)
  t.equal(started.length, 3)
  senders[3].close()
  await ended[3]
  started[0](new Error('no checkpoint'))
  await until('the last has started', () => started.length === 4)
  for (const fail of started) fail(new Error('no checkpoint'))
  await Promise.all(ended)
  t.equal(stream.transfers, 0)
})

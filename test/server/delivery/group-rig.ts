// A server on a controlled clock, with the stream `s` and its group `g`.

import { Redis } from 'ioredis'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { pairsOf } from '../../../client/src/common/replies.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

type Entries = [id: string, words: string[]][]

/** The entry `7-0` is the number 7. */
export function numbersOf(reply: unknown): number[] {
  return ((reply ?? []) as [string, Entries][]).flatMap(([, entries]) => entries.map(([id]) => parseInt(id)))
}

/** @param values one entry for each, with the IDs 1-0, 2-0 … and the value in the field `k` */
export async function groupRig(t: Test, policy: string, values: Iterable<string>) {
  const clock = new FakeClock(1_800_000_000_000)
  const { server, port } = await startInProcess(t, tempDir(t), {}, undefined, { clock })
  const connect = (): ((line: string) => Promise<unknown>) & { redis: Redis } => {
    const redis = new Redis({ host: '127.0.0.1', port, protocol: 2, retryStrategy: () => null })
    t.teardown(() => redis.disconnect())
    const send = (line: string): Promise<unknown> => {
      const [name, ...args] = line.split(' ')
      return redis.call(name, args).catch((error: Error) => error.message)
    }
    return Object.assign(send, { redis })
  }
  const call = connect()
  await call('XGROUP CREATE s g 0 MKSTREAM')
  if (policy !== '') await call.redis.call('XCFGSET', ['s', 'GROUP', 'g', ...policy.split(' ')])
  await call.redis.pipeline(Array.from(values, (value, i) => ['xadd', 's', `${i + 1}-0`, 'k', value])).exec()
  return {
    server,
    clock,
    port,
    call,
    connect,
    read: async (options = 'ann', key = 's') => numbersOf(await call(`XREADGROUP GROUP g ${options} STREAMS ${key} >`)),
    info: async (key = 's') => Object.fromEntries(pairsOf((await call(`XCFGGET ${key} GROUP g`)) as string[])),
    letters: async () =>
      ((await call('XRANGE dead - +')) as Entries).map(([, all]) => Object.fromEntries(pairsOf(all))),
    pass(ms: number): void {
      clock.advance(ms)
      server.timers.runDue()
    },
    /** Resolves once the reader is blocked. */
    async block(consumer: string): Promise<{ reply: Promise<number[]> }> {
      const before = server.blockedCount
      const reply = connect()(`XREADGROUP GROUP g ${consumer} BLOCK 0 STREAMS s >`).then(numbersOf)
      while (server.blockedCount === before) await call('PING')
      return { reply }
    },
  }
}

// A client reconnects once for a failover, however many sentinels announce it and whatever address they give.

import { EventEmitter } from 'node:events'
import type { Redis } from 'ioredis'
import t from 'tap'
import { followFailovers, stopFollowing } from '../../src/common/failover-news.js'
import { startInProcess } from '../../../test/support/in-process.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { until } from '../../../test/support/until.js'

t.test('only a client that may still be at the old primary reconnects', async t => {
  const { port, connect } = await startInProcess(t, tempDir(t))
  const sentinel = await connect()
  const follower = (name: string, _host?: string) => {
    const client = Object.assign(new EventEmitter(), {
      options: { name, sentinels: [{ host: '127.0.0.1', port }] },
      status: 'ready',
      stream: { remoteAddress: '127.0.0.1', remotePort: 1, _host },
      reconnects: 0,
      disconnect: () => void client.reconnects++,
    })
    followFailovers(client as unknown as Redis)
    t.teardown(() => stopFollowing(client as unknown as Redis))
    return client
  }
  const [clients, last] = [['old', 'new', 'mapped'].map(host => follower('primary', host)), follower('last')]
  await until(async () => (await sentinel.text('PUBLISH', '+switch-master', 'none')).startsWith(':1'))
  for (const name of ['primary', 'primary', 'primary', 'last'])
    await sentinel.command('PUBLISH', '+switch-master', `${name} old 1 new 1`)
  await until(() => last.reconnects)
  t.same(
    clients.map(({ reconnects }) => reconnects),
    [3, 0, 1],
  )
})

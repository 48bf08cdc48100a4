// A Connection behaves the same over every supported client, client option and deployment.

import t from 'tap'
import type { Test } from 'tap'
import { Connection } from '../../src/common/connection.js'
import { checkTarget } from '../../src/common/redis-client.js'
import { CLIENT_VARIANTS, onEachDeployment } from '../../../test/support/deployments.js'

const BYTES = Buffer.from([0, 255, 13, 10])

async function checkReplies(t: Test, connection: Connection, key: string): Promise<void> {
  const replies = await Promise.all(
    connection.pipelined(() => [
      connection.text('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM'),
      connection.text('XADD', key, '1-1', ['f', 'v']),
      connection.text('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>'),
      connection.text<unknown[]>('XINFO', 'STREAM', key).then(info => info.slice(0, 2)),
      connection.send('HSET', `${key}:h`, 'f', BYTES),
      connection.send('HGETALL', `${key}:h`),
      connection.send('ZADD', `${key}:z`, 1.5, 7),
      connection.send<unknown[]>('ZRANGE', `${key}:z`, 0, -1, 'WITHSCORES').then(flat => flat.map(Number)),
      connection.textAt(key, 'KEYS', `*${key}`),
    ]),
  )
  const stored = connection.keyPrefix + key
  const read = [[stored, [['1-1', ['f', 'v']]]]]
  t.strictSame(replies, ['OK', '1-1', read, ['length', 1], 1, [Buffer.from('f'), BYTES], 1, [7, 1.5], [stored]])
}

await onEachDeployment(t, 'connections', async (t, deployment) => {
  for (const [i, variant] of CLIENT_VARIANTS.entries()) {
    await t.test(JSON.stringify(variant), async t => {
      const client = await deployment.connect(variant)
      const own = Connection.open(client)
      t.equal(own.keyPrefix, variant.keyPrefix ?? '')
      await checkReplies(t, own, `own${i}`)
      own.close()
      await t.rejects(own.send('PING'), /Connection is closed/)
      Connection.borrow(client).close()
      await checkReplies(t, Connection.borrow(client), `borrowed${i}`)
    })
  }

  await t.test('a blocking read may outlast commandTimeout', async t => {
    const client = deployment.client({ commandTimeout: 40 })
    const own = Connection.open(client, { blockMs: 60_000 })
    t.teardown(() => own.close())
    t.equal(await own.send('XREAD', 'BLOCK', 80, 'STREAMS', 'empty', '$'), null)
    t.same(
      [5, 5000, 0].map(ms => Connection.borrow(client).safeBlockMs(ms)),
      [5, 20, 20],
    )
  })

  await t.test('a request fails when its connection breaks, and the next one works', async t => {
    const own = Connection.open(deployment.client())
    t.teardown(() => own.close())
    const id = await own.textAt<number>('nothing', 'CLIENT', 'ID')
    const lost = new Promise<void>(resolve => own.onDisconnect(resolve))
    const failed = t.rejects(own.send('BLPOP', 'nothing', 0), /Connection is closed/)
    await Connection.borrow(deployment.client()).textAt('nothing', 'CLIENT', 'KILL', 'ID', id)
    await Promise.all([lost, failed])
    t.equal(await own.send('EXISTS', 'nothing'), 0)
  })

  await t.test('a URL names the server', async t => {
    const own = Connection.open(`redis://127.0.0.1:${deployment.ports[0]}`)
    t.teardown(() => own.close())
    t.match(await own.text('INFO', 'server'), `tcp_port:${deployment.ports[0]}`)
  })

  await t.test('closing fails the requests that wait for the connection', async t => {
    for (const ioredis of [5, 6] as const) {
      const own = Connection.open(deployment.client({ ioredis }))
      const failed = t.rejects(own.send('GET', 'k'), /Connection is closed/)
      own.close()
      await failed
    }
  })

  await t.test('requests fail while the servers are down', async t => {
    const own = Connection.open(deployment.client())
    t.teardown(() => own.close())
    await own.send('GET', 'k')
    await deployment.stop()
    for (let i = 0; i < 2; i++) await t.rejects(own.send('GET', 'k'))
  })
})

t.test('what is neither a client, options nor a URL is refused', async t => {
  const otherClient = { sendCommand() {}, duplicate() {} }
  for (const target of [null, 7, '', 'name', [], Promise.resolve(), otherClient, { url: 'redis://name' }]) {
    t.throws(() => checkTarget(target), { name: 'UsageError' })
    t.throws(() => Connection.borrow(target as never), { name: 'UsageError' })
  }
})

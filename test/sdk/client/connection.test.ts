import t from 'tap'
import { openConnection } from '../../../src/sdk/client/connection.js'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'

t.test('a request fails when its connection breaks though the server stays, and the next one works', async t => {
  const server = await startServer()
  t.teardown(() => server.stop())
  const redis = openConnection({ port: server.port, host: '127.0.0.1' }, {})
  t.teardown(() => redis.disconnect())
  const id = await redis.client('ID')
  let failure: unknown
  redis.blpop('nothing', 0).catch((error: unknown) => (failure = error))
  const back = new Promise(resolve => redis.once('close', () => redis.once('ready', resolve)))
  const other = await RespClient.connect(server.port)
  await other.text('CLIENT', 'KILL', 'ID', id)
  other.close()
  await back
  t.match(failure, { message: 'Connection is closed.' })
  t.equal(await redis.ping(), 'PONG')
})

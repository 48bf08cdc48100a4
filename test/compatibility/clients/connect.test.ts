// Stock clients at connect and in their first stream: ioredis and node-redis in RESP2 and RESP3, redis-cli,
// redis-benchmark.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import { createClient } from 'redis'
import t from 'tap'
import { Connection } from '../../../client/src/common/connection.js'
import { connectTool } from '../../../src/cli/admin/tool-connection.js'
import { RespClient } from '../../support/resp-client.js'
import '../../support/slow-setup.js'
import { startServer } from '../../support/start-server.js'

const run = promisify(execFile)

const server = await startServer()
t.teardown(async () => void (await server.stop()))
const admin = await RespClient.connect(server.port)
t.teardown(() => admin.close())
t.beforeEach(() => admin.lines(['FLUSHALL', 'CONFIG RESETSTAT']))

for (const protocol of [2, 3] as const) {
  t.test(`ioredis, RESP${protocol}`, async t => {
    const redis = new Redis({ port: server.port, host: '127.0.0.1', protocol, connectionName: 'tester' } as never)
    t.teardown(() => redis.disconnect())
    t.equal(await redis.ping(), 'PONG')
    t.equal(await redis.client('GETNAME'), 'tester')
    const id = await redis.xadd('s', '*', 'f', 'v')
    await redis.xgroup('CREATE', 's', 'g', '0')
    const read = await redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>')
    t.match(JSON.stringify(read), `["${id}",["f","v"]]`)
    t.equal(await redis.xack('s', 'g', id!), 1)
    t.match(await redis.info('server'), /redis_version:8\.8\.0[\s\S]*millrace_version:/)
  })

  t.test(`node-redis, RESP${protocol}`, async t => {
    const client = createClient({
      RESP: protocol,
      name: 'tester',
      socket: { port: server.port, host: '127.0.0.1' },
    } as never)
    await client.connect()
    t.teardown(() => client.destroy())
    t.equal(await client.ping(), 'PONG')
    const id = await client.xAdd('s', '*', { f: 'v' })
    t.same(
      (await client.xRange('s', '-', '+'))!.map(entry => ({ id: entry!.id, message: { ...entry!.message } })),
      [{ id, message: { f: 'v' } }],
    )
    t.match(await client.sendCommand(['CLIENT', 'LIST']), /name=tester .*lib-name=node-redis/)
  })

  t.test(`redis-cli, RESP${protocol}`, async t => {
    const cli = async (...args: string[]) =>
      (await run('redis-cli', ['-p', String(server.port), ...(protocol === 3 ? ['-3'] : []), ...args])).stdout
    t.equal(await cli('XADD', 's', '1-1', 'f', 'v'), '1-1\n')
    t.match(await cli('--no-raw', 'XRANGE', 's', '-', '+'), /1\) 1\) "1-1"/)
    t.match(await cli('--bigkeys'), /Biggest stream found '"s"' has 1 entries/)
    t.match(await cli('--memkeys'), /Biggest stream found '"s"'/)
  })
}

t.test("the tools and libraries connect without an error, and ioredis' defaults with Redis' one", async t => {
  const address = { port: server.port, host: '127.0.0.1' }
  const tool = await connectTool({ ...address, label: 'the server' } as never)
  const errors = async () => (await tool.info('errorstats')).match(/errorstat_.*/g) ?? []
  const library = Connection.open(address)
  t.teardown(() => [tool.disconnect(), library.close()])
  await library.send('PING')
  t.same(await errors(), [])

  // Redis 8.8 has no CLIENT MAINT_NOTIFICATIONS either, and lists the codes by name.
  await t.rejects(tool.call('AUTH', 'nobody', 'wrong'))
  const redis = new Redis(address).on('error', error => t.error(error))
  t.teardown(() => redis.disconnect())
  t.equal(await redis.ping(), 'PONG')
  t.same(await errors(), ['errorstat_ERR:count=1', 'errorstat_WRONGPASS:count=1'])
})

t.test('redis-benchmark runs its stream and string rows', async t => {
  const args = ['-p', String(server.port), '-n', '2000', '-c', '10', '-P', '4', '--csv']
  const { stdout } = await run('redis-benchmark', [...args, 'XADD', 's', '*', 'f', 'v'])
  t.match(stdout, /XADD s \* f v/)
  const plain = await run('redis-benchmark', [...args, '-t', 'ping,set,get,incr'])
  // Of a run within one millisecond the rate is "inf".
  t.match(plain.stdout, /"SET","(\d|inf)/)
  t.match(plain.stdout, /"INCR","(\d|inf)/)
})

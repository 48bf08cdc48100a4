// What clients and monitoring tools read: the server's version, and the fields of INFO, CLIENT, ACL and COMMAND.

import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { Config } from '../../../src/config/config.js'
import type { ConfigValues } from '../../../src/config/config.js'
import { HAS_REDIS8, needsRedis8, startReference } from '../differential/reference.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsRedis } from './wire-pair.js'

async function start(t: Test, values: Partial<ConfigValues> = {}) {
  const { connect, port } = await startInProcess(t, tempDir(t), values)
  const admin = await connect()
  const ask = async (line: string): Promise<string> => (await admin.lines([line]))[0]
  const info = async (): Promise<Record<string, string>> => fieldsOf(await ask('INFO everything'), /^([\w|]+):(.*)\r/gm)
  const until = async (field: string, accepts: (value: number) => boolean): Promise<void> => {
    while (!accepts(Number((await info())[field]))) await sleep(5)
  }
  return { connect, port, admin, ask, info, until }
}

function fieldsOf(text: string, pattern: RegExp = /([\w-]+)=(\S*)/g): Record<string, string> {
  return Object.fromEntries(Array.from(text.matchAll(pattern), ([, name, value]) => [name, value]))
}

for (const [version, number, values] of [
  ['8.8.0', 0x080800, {}],
  ['7.2.4', 0x070204, { reportedRedisVersion: '7.2.4' }],
  ['8.10.255', 0x080aff, { reportedRedisVersion: '8.10.255' }],
] as const) {
  t.test(`version ${version} is reported everywhere, and decides the fields of XINFO STREAM`, async t => {
    const { ask, info } = await start(t, values)
    t.equal((await info()).redis_version, version)
    t.match(await ask('HELLO'), `version\r\n$${version.length}\r\n${version}\r\n`)
    t.match(await ask('LOLWUT'), `Redis ver. ${version}\n`)
    const script = await ask('EVAL "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}" 0')
    t.equal(script, `*2\r\n$${version.length}\r\n${version}\r\n:${number}\r\n`)
    await ask('XADD s * f v')
    t.match(await ask('XINFO STREAM s'), version === '7.2.4' ? /^\*20\r/ : /^\*32\r/)
    t.match(await ask('XINFO STREAM s FULL'), version === '7.2.4' ? /^\*18\r/ : /^\*30\r/)
    await ask('XADD s IDMP p 1 * f v')
    t.match(await ask('XINFO STREAM s'), /^\*32\r[^]*iids-added\r\n:1\r/)
  })
}

t.test('a version that clients could not parse is refused', async t => {
  for (const version of ['8', '8.8', '8.8.0.1', '8.256.0', '08.8.0', '8.8.0-rc1', '8.8.x']) {
    t.throws(() => Config.fromCommandLine(['--reported-redis-version', version]), /three numbers/, version)
  }
})

t.test('CLIENT LIST names the last request, whether it ran, was queued or was refused', async t => {
  const { connect, ask, until } = await start(t)
  const client = await connect()
  const id = (await client.text('CLIENT', 'ID')).slice(1, -2)
  const line = async (): Promise<Record<string, string>> => fieldsOf(await ask(`CLIENT LIST ID ${id}`))
  for (const [command, expected] of [
    ['WATCH a b', { cmd: 'watch', watch: '2', 'tot-cmds': '2' }],
    ['MULTI', { cmd: 'multi', 'multi-mem': '0' }],
    ['SET a 1', { cmd: 'set', multi: '1', 'tot-cmds': '3' }],
    ['EXEC', { cmd: 'exec', watch: '0', 'tot-cmds': '5' }],
    ['NOSUCH', { cmd: 'NULL' }],
    ['GET', { cmd: 'get' }],
    [`EVAL "redis.call('PING')" 0`, { cmd: 'eval' }],
  ] as const) {
    await client.lines([command])
    t.hasStrict(await line(), expected, command)
  }
  const [, , inside] = await client.lines(['MULTI', 'CLIENT INFO', 'EXEC'])
  t.equal(fieldsOf(inside).cmd, 'exec')
  await ask('CLIENT PAUSE 1000000 WRITE')
  const paused = client.text('DEL', 'a')
  await until('blocked_clients', count => count === 1)
  t.equal((await line()).cmd, 'del')
  await ask('CLIENT UNPAUSE')
  await paused
})

t.test('a connection counts its traffic', async t => {
  const { admin, ask, info } = await start(t)
  await admin.lines(['PING', 'PING'])
  t.hasStrict(fieldsOf(await ask('CLIENT INFO')), {
    'tot-net-in': '25',
    'tot-net-out': '14',
    'tot-cmds': '2',
    'read-events': '2',
    'avg-pipeline-len-sum': '3',
    'avg-pipeline-len-cnt': '2',
  })
  t.hasStrict(await info(), { total_reads_processed: '3', total_writes_processed: '2', avg_pipeline_length: '1.50' })
})

t.test('INFO counts clients by what they wait for', async t => {
  const { connect, ask, info, until } = await start(t)
  for (const key of ['a', 'b']) await ask(`XGROUP CREATE ${key} g 0 MKSTREAM`)
  await (await connect()).lines(['SUBSCRIBE c'])
  await (await connect()).lines(['WATCH x y'])
  await (await connect()).lines(['WATCH x'])
  const reads = ['BLOCK 0 STREAMS a >', 'BLOCK 0 STREAMS a b > >'].map(tail => `XREADGROUP GROUP g c ${tail}`)
  for (const line of [...reads, 'BLPOP l 1000', 'XREAD BLOCK 0 STREAMS a s $ $']) (await connect()).send(`${line}\r\n`)
  await until('blocked_clients', count => count === 4)
  t.hasStrict(await info(), {
    pubsub_clients: '1',
    watching_clients: '2',
    total_watched_keys: '2',
    clients_in_timeout_table: '1',
    total_blocking_keys: '4',
    total_blocking_keys_on_nokey: '2',
  })
  await ask('DEL a')
  t.hasStrict(await info(), { total_blocking_keys: '3', total_blocking_keys_on_nokey: '0' })
})

t.test('INFO counts denials, slow calls, expiry and disconnections until CONFIG RESETSTAT', async t => {
  const { connect, admin, ask, info, until, port } = await start(t, { clientQueryBufferLimit: 1 << 20 })
  await ask('ACL SETUSER u on nopass +get +publish')
  await (await connect()).lines(['AUTH none p', 'AUTH u p', 'PING', 'GET k', 'GET k', 'PUBLISH c m'])
  await admin.lines([
    'ACL LOG RESET',
    'SET k v PX 1',
    'HSET h a 1 b 2',
    'HEXPIRE h 999 FIELDS 1 b',
    'HPEXPIRE h 1 FIELDS 1 a',
  ])
  await until('expired_subkeys_active', count => count === 1)
  await until('expired_keys_active', count => count === 1)
  await until('instantaneous_ops_per_sec', rate => rate > 0)

  const [writer, reader] = [await connect(), await connect()]
  writer.send(`*2\r\n$4\r\nECHO\r\n$9000000\r\n${'x'.repeat(2 << 20)}`)
  await writer.closed()
  await ask('CONFIG SET client-output-buffer-limit "normal 100kb 0 0"')
  reader.send(`EVAL "return string.rep('x', 200000)" 0\r\n`)
  await reader.closed()

  await admin.lines(['CONFIG SET slowlog-log-slower-than 0', 'ECHO a', 'ECHO b'])
  const counters = {
    acl_access_denied_auth: '1',
    acl_access_denied_cmd: '1',
    acl_access_denied_key: '2',
    acl_access_denied_channel: '1',
    client_query_buffer_limit_disconnections: '1',
    client_output_buffer_limit_disconnections: '1',
    expired_keys_active: '1',
    expired_subkeys_active: '1',
  }
  const fields = await info()
  t.hasStrict(fields, { ...counters, listener0: `name=tcp,bind=127.0.0.1,port=${port}` })
  t.match(fields, {
    db0: /,subexpiry=1$/,
    cmdstat_echo: /,slowlog_count=2,slowlog_time_ms_sum=[\d.]+,slowlog_time_ms_max=/,
  })
  t.ok(Number(fields.used_cpu_user_main_thread) > 0)
  await admin.lines(['CONFIG SET slowlog-log-slower-than -1', 'CONFIG RESETSTAT'])
  const names = [...Object.keys(counters), 'slowlog_commands_count']
  t.hasStrict(await info(), Object.fromEntries(names.map(name => [name, '0'])))
})

t.test('ACL GETUSER shows the last rule about each command or category', async t => {
  const { ask } = await start(t)
  for (const [rules, shown] of [
    ['+@set -@geo +@hash', '-@all +@set -@geo +@hash'],
    ['+get +set +get', '-@all +set +get'],
    ['+@all +get', '+@all +get'],
    ['+config|get +config', '-@all +config'],
    ['+select +select|0', '-@all +select +select|0'],
    ['+get +@all', '+@all'],
  ]) {
    await ask(`ACL SETUSER u reset ${rules}`)
    t.match(await ask('ACL GETUSER u'), `commands\r\n$${shown.length}\r\n${shown}\r\n`, rules)
  }
  await ask('ACL SETUSER fresh')
  t.match(await ask('ACL GETUSER fresh'), 'flags\r\n*2\r\n$3\r\noff\r\n$16\r\nsanitize-payload\r\n')
})

t.test('INFO, CLIENT INFO and MEMORY STATS have every field of the reference', needsRedis, async t => {
  const redis = await startReference(['--appendonly', 'yes'])
  t.teardown(() => redis.stop())
  const theirs = await RespClient.connect(redis.port)
  t.teardown(() => theirs.close())
  const { admin: ours } = await start(t)
  for (const [line, pattern] of [
    ['INFO', /^(?!module:)(\w+):/gm],
    ['CLIENT INFO', /([\w-]+)=/g],
    ['MEMORY STATS', /^([a-z][\w.-]+)\r/gm],
  ] as const) {
    const names = async (client: RespClient): Promise<string[]> =>
      Object.keys(fieldsOf((await client.lines([line]))[0], pattern))
    const [wanted, found] = [await names(theirs), await names(ours)]
    t.ok(wanted.length > 20)
    t.same(
      wanted.filter(name => !found.includes(name)),
      [],
      line,
    )
    if (HAS_REDIS8 && line === 'CLIENT INFO') t.same(found, wanted)
  }
})

t.test('COMMAND gives cluster clients the tips of Redis 8.8', needsRedis8, async t => {
  const redis = await startReference()
  t.teardown(() => redis.stop())
  type Row = [name: string, ...rest: unknown[]]
  const tipsOf = async (port: number): Promise<Map<string, unknown>> => {
    const client = new Redis({ host: '127.0.0.1', port, protocol: 2 })
    const rows = (await client.call('COMMAND').finally(() => client.disconnect())) as Row[]
    return new Map(rows.flatMap(row => [row, ...(row[9] as Row[])]).map(row => [row[0], row[7]]))
  }
  const [theirs, ours] = [await tipsOf(redis.port), await tipsOf((await start(t)).port)]
  const shared = [...ours.keys()].filter(name => theirs.has(name))
  t.ok(shared.length > 300)
  t.same(
    shared.map(name => [name, ours.get(name)]),
    shared.map(name => [name, theirs.get(name)]),
  )
})

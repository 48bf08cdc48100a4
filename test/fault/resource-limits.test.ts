// Clients that push against the limits of the process get an error, and the server keeps serving.

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { TEXT_BYTES_MAX } from '../../src/exec/request-size.js'
import { dataLimit } from '../support/data-limit.js'
import { startInProcess } from '../support/in-process.js'
import { reservePort } from '../support/ports.js'
import { RespClient } from '../support/resp-client.js'
import { SLOW } from '../support/slow.js'
import { startServer, type StartOptions } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

const OK = '+OK\r\n'
const LONG_ONLY = { skip: process.env.LONG ? false : 'needs LONG=1 and 8 GB of memory', timeout: 3_600_000 }
t.setTimeout(LONG_ONLY.timeout)

async function start(t: Test, options: StartOptions = {}) {
  const server = await startServer(options)
  const clients: RespClient[] = []
  t.teardown(async () => {
    for (const client of clients) client.close()
    await server.kill9()
    await server.stop()
  })
  const connect = async (path?: string): Promise<RespClient> =>
    clients[clients.push(await RespClient.connect(server.port, { path })) - 1]
  const client = await connect()
  return { server, connect, client, run: (line: string) => client.text(...line.split(' ')) }
}

const ulimit = (flags: string): string[] => ['sh', '-c', `ulimit ${flags} && exec "$@"`, 'sh']
const sha1 = (text: string): string => createHash('sha1').update(text).digest('hex')

t.test('while no descriptor is left, new clients are closed and the others are served', SLOW, async t => {
  const unixPath = join(tempDir(t), 'socket')
  const { server, connect, run } = await start(t, { port: await reservePort(), args: ['--unixsocket', unixPath] })
  // Afterwards the server's threads have opened their files.
  t.equal(await run('SAVE'), OK)
  const limit = (files: number): unknown => execFileSync('prlimit', [`--pid=${server.pid}`, `--nofile=${files}:`])
  limit(Math.max(...readdirSync(`/proc/${server.pid}/fd`).map(Number)) + 1)
  for (const path of [undefined, unixPath, undefined, unixPath]) {
    // Clients fill the gaps between the open descriptors first.
    const ping = async (): Promise<string> => (await connect(path)).text('PING')
    const fill = async (): Promise<void> => {
      while ((await ping()) === '+PONG\r\n');
    }
    await t.rejects(fill(), { message: 'connection closed' })
  }
  t.equal(await run('PING'), '+PONG\r\n')
  limit(1024)
  t.equal(await (await connect()).text('PING'), '+PONG\r\n')
})

t.test('more connections than descriptors', SLOW, async t => {
  const { server, connect, run } = await start(t, {
    through: ulimit('-n 256'),
    args: ['--enable-debug-command', 'yes'],
  })
  t.match(server.output(), 'maxclients has been reduced from 10000 to 192')
  t.match(await run('CONFIG SET maxclients 193'), /^-ERR .*not able to handle .* try with 192/)
  t.match(await run('CONFIG GET maxclients'), '\r\n192\r\n')
  for (let i = 0; i < 300; i++) await connect()
  t.equal(String(await (await connect()).closed()), '-ERR max number of clients reached\r\n')
  t.match(await run('INFO'), 'connected_clients:192\r\n')
  for (const line of ['SET a 1', 'SAVE', 'DEBUG RELOAD', 'SET a 2', 'SAVE']) t.equal(await run(line), OK, line)
  t.equal(await run('EVAL return(1) 0'), ':1\r\n')
})

t.test('replies larger than memory', SLOW, async t => {
  const { client, connect, run } = await start(t, { through: ['prlimit', dataLimit(565_000_000)] })
  await client.lines(['SADD s a', 'HSET h a 1', 'ZADD z 1 a', `SADD wide ${'x'.repeat(1500)}`])
  for (const command of ['SRANDMEMBER s', 'HRANDFIELD h', 'ZRANDMEMBER z']) {
    const line = `${command} -${2n ** 62n}`
    t.match(await run(line), /^-ERR value is out of range/)
    t.match(await run(`EVAL return(redis.call(unpack(ARGV))) 0 ${line}`), /^-ERR value is out of range/)
    t.equal(await run(`${command} -5000`), `*5000\r\n${'$1\r\na\r\n'.repeat(5000)}`)
  }
  t.match(await run('SRANDMEMBER wide -9000000'), /^-ERR value is out of range/)
  t.match(await run('SRANDMEMBER wide -600000'), /^-OOM/)
  t.match((await client.lines(['MULTI', 'INCR n', 'SRANDMEMBER wide -600000', 'EXEC']))[3], /^\*2\r\n:1\r\n-OOM/)
  t.match(await run("EVAL return(redis.call('SRANDMEMBER','wide',-600000)) 0"), /^-OOM/)
  await client.text('CONFIG', 'SET', 'client-output-buffer-limit', 'normal 1000000 0 0')
  await t.rejects(run('SRANDMEMBER s -999999999'), /closed/, 'an output limit disconnects, as in Redis')
  t.equal(await (await connect()).text('INCR', 'n'), ':2\r\n')
})

t.test('a stream that one XREADGROUP names many times counts its new entries once', SLOW, async t => {
  const { client, run } = await start(t, { through: ['prlimit', dataLimit(565_000_000)] })
  await client.text('XADD', 's', '1-0', 'f', 'x'.repeat(1_000_000))
  await run('XGROUP CREATE s g 0')
  const read = (id: string) => `XREADGROUP GROUP g c STREAMS ${'s '.repeat(2000)}${`${id} `.repeat(2000).trim()}`
  t.match((await client.lines(['MULTI', read('>'), 'EXEC']))[2].slice(0, 30), /^\*1\r\n\*1\r\n\*2\r\n\$1\r\ns\r\n/)
  t.match((await client.lines(['MULTI', read('0'), 'EXEC']))[2], /^\*1\r\n-OOM/, 'the history is sent each time')
})

t.test('a write whose reply exceeds the free memory changes nothing', SLOW, async t => {
  const client = await (await startInProcess(t, tempDir(t))).connect()
  const fill = `for i = 1, 120 do local x = i .. ('x'):rep(100000)
    redis.call('RPUSH', 'l', x) redis.call('SADD', 's', x) redis.call('ZADD', 'z', i, x) end`
  await client.text('EVAL', fill, 0)
  t.capture(process, 'constrainedMemory', () => 1)
  const pops = `LPOP l 200; RPOP l 119; LMPOP 1 l LEFT COUNT 200; SPOP s 200; ZPOPMIN z 200; ZMPOP 1 z MAX COUNT 200`
  for (const line of pops.split('; ')) {
    const replies = await client.lines([line, `EVAL return(redis.call(unpack(ARGV))) 0 ${line}`, 'MULTI', line, 'EXEC'])
    t.same(
      replies.map(reply => reply.includes('-OOM')),
      [true, true, false, false, true],
      line,
    )
  }
  await client.text('SETRANGE', 'v', 900_000, 'x')
  t.equal((await client.lines([`MGET${' v'.repeat(20)}`]))[0].slice(0, 4), '-OOM', 'values sent by reference count')
  t.same(await client.lines(['LLEN l', 'SCARD s', 'ZCARD z']), Array(3).fill(':120\r\n'))
  const replies = await client.lines(['MULTI', ...Array<string>(120).fill('LPOP l'), 'EXEC', 'LLEN l'])
  const refused = replies[121].split('-OOM').length - 1
  t.ok(refused > 0 && refused < 120, 'many short replies add up')
  t.equal(replies[122], `:${refused}\r\n`)
})

t.test('a request of more than 2^24 arguments', { ...SLOW, ...LONG_ONLY }, async t => {
  const { client, connect } = await start(t)
  client.send(`*${2 ** 24 + 1}\r\n${'$0\r\n\r\n'.repeat(2 ** 24)}`)
  t.match(String(await client.closed()), 'Protocol error: more than 16777216 arguments')
  t.equal(await (await connect()).text('SET', 'a', 1), OK)
})

t.test('results and requests larger than the heap', SLOW, async t => {
  const through = [process.execPath, '--max-old-space-size=100', '--max-semi-space-size=8']
  const { client, run } = await start(t, { through })
  await client.text('EVAL', "local x = ('x'):rep(10000) for i = 1, 6000 do redis.call('SADD', 's', i .. x) end", 0)
  const lines =
    `SUNION s none; SINTER s; SDIFF s none; ZUNION 1 s; ZINTER 1 s; ZDIFF 1 s; ZUNIONSTORE to 1 s; SPOP s 5999
    SORT s ALPHA STORE to; SSCAN s 0 COUNT 100000`.split(/[;\n] */)
  for (const line of lines) t.equal((await run(line)).slice(0, 4), '-OOM', line)
  for (const [name, count] of [
    ['DEL', 1e6],
    ['WATCH', 15e4],
    ['SUBSCRIBE', 15e4],
  ] as const) {
    client.send(`*${count + 1}\r\n$${name.length}\r\n${name}\r\n${'$1\r\ns\r\n'.repeat(count)}`)
    t.match(String(await client.reply()), /^-OOM/, name)
  }
  t.same(await client.lines(['SCARD s', 'EXISTS to']), [':6000\r\n', ':0\r\n'])
})

t.test('scripts of EVAL are evicted, least recently used first', SLOW, async t => {
  const { client, run } = await start(t, { args: ['--maxmemory', '32mb'] })
  const count = process.env.LONG ? 30_000 : 3000
  const [loaded, promoted, used, unused] = ['return(-1)', 'return(-2)', 'return(-3)', 'return(-4)']
  await client.lines([promoted, used, unused].map(script => `EVAL ${script} 0`))
  await client.lines([`SCRIPT LOAD ${loaded}`, `SCRIPT LOAD ${promoted}`, `EVALSHA ${sha1(unused)} 0`])
  for (let from = 0; from < count; from += 300) {
    const lines = Array.from({ length: 300 }, (_, i) => `EVAL return(${from + i}) 0`)
    await client.lines([...lines, `EVALSHA ${sha1(used)} 0`])
  }
  t.equal(await client.text('SCRIPT', 'EXISTS', ...[loaded, promoted, used].map(sha1)), '*3\r\n:1\r\n:1\r\n:1\r\n')
  t.match(await run(`EVALSHA ${sha1(unused)} 0`), /^-NOSCRIPT/)
  const info = await run('INFO')
  t.match(info, 'number_of_cached_scripts:502\r')
  t.match(info, `evicted_scripts:${count - 498}\r`)
  t.ok(Number(/used_memory_lua:(\d+)/.exec(info)![1]) < 8e6)
  t.equal(await run('SET a 1'), OK)
})

t.test('a union of more members than a Map holds', { ...SLOW, ...LONG_ONLY }, async t => {
  const { client, connect } = await start(t, { through: [process.execPath, '--max-old-space-size=6144'] })
  const fill = "local m = {} for i = 1, 5000 do m[i] = KEYS[1] .. i end redis.call('SADD', KEYS[1], unpack(m))"
  const keys = Array.from({ length: 3360 }, (_, i) => `${i}:`)
  await client.lines([...keys.map(key => `EVAL "${fill}" 1 ${key}`), 'SADD repeats 0:1 3359:5000'])
  for (const command of ['SUNION', 'ZUNION 3361']) {
    const { socket } = await connect()
    socket.write(`${command} ${keys.join(' ')} repeats\r\n`)
    t.equal(String((await once(socket, 'data'))[0]).split('\r\n')[0], '*16800000', command)
    socket.destroy()
  }
})

t.test('an argument longer than a string', { ...SLOW, ...LONG_ONLY }, async t => {
  const { client, run } = await start(t)
  const huge = Buffer.alloc(2 ** 29, 'x')
  const send = async (line: string) =>
    String((await client.command(...line.split(' ').map(word => (word === '?' ? huge : word)))).subarray(0, 100))
  for (const line of ['?', 'GET ?', 'MSET a 1 ? 1', 'SADD s a ?'])
    t.match(await send(line), `longer than ${TEXT_BYTES_MAX}`)
  for (const line of ['SET v ?', 'MSET m ?', 'HSET h a 1 b ?', 'RPUSH l a ?', 'XADD x * f ?', 'EVAL return(1) 0 ?']) {
    t.match(await send(line), /^[+:$]/, line)
  }
  t.match((await client.lines(['MULTI', 'SORT l ALPHA', 'EXEC']))[2], /^\*1\r\n-OOM/)
  t.equal(await run('EXISTS a s'), ':0\r\n')
})

// Scripts in a whole server: one record, restarts, interruption.

import t from 'tap'
import { startServer } from '../../support/start-server.js'
import { RespClient } from '../../support/resp-client.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

// Several processes are started one after another.
t.setTimeout(120_000)

const LIBRARY = `#!lua name=mylib
redis.register_function('answer', function(keys, args) return {keys[1], args[1], 42} end)`

t.test('libraries survive kill -9, a checkpoint and a restart', async t => {
  const first = await startServer()
  const one = await RespClient.connect(first.port)
  t.equal(await one.text('FUNCTION', 'LOAD', LIBRARY), '$5\r\nmylib\r\n')
  await first.kill9()
  t.teardown(() => first.stop())
  const second = await startInProcess(t, first.dir)
  const two = await second.connect()
  t.equal(await two.text('FCALL', 'answer', 1, 'k', 'v'), '*3\r\n$1\r\nk\r\n$1\r\nv\r\n:42\r\n', 'from the journal')
  await two.text('SAVE')
  await second.server.close({ save: false })
  const third = await startInProcess(t, first.dir)
  const three = await third.connect()
  t.equal(await three.text('FCALL', 'answer', 1, 'k', 'v'), '*3\r\n$1\r\nk\r\n$1\r\nv\r\n:42\r\n', 'from the store')
  t.equal(await three.text('FUNCTION', 'DELETE', 'mylib'), '+OK\r\n')
  await third.server.close({ save: false })
  const four = await (await startInProcess(t, first.dir)).connect()
  t.equal(await four.text('FUNCTION', 'LIST'), '*0\r\n', 'deleted for good')
})

t.test('FUNCTION DUMP is restored as it was, and damage is refused', async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  await client.text('FUNCTION', 'LOAD', LIBRARY)
  const dump = await client.text('FUNCTION', 'DUMP')
  const payload = Buffer.from(dump.slice(dump.indexOf('\n') + 1, -2), 'latin1')
  t.match(await client.text('FUNCTION', 'RESTORE', payload), /^-ERR Library mylib already exists/)
  t.equal(await client.text('FUNCTION', 'RESTORE', payload, 'FLUSH'), '+OK\r\n')
  await client.text('FUNCTION', 'FLUSH')
  payload[5] ^= 1
  t.equal(await client.text('FUNCTION', 'RESTORE', payload), '-ERR DUMP payload version or checksum are wrong\r\n')
  payload[5] ^= 1
  t.equal(await client.text('FUNCTION', 'RESTORE', payload), '+OK\r\n')
  t.equal(await client.text('FCALL', 'answer', 1, 'k', 'v'), '*3\r\n$1\r\nk\r\n$1\r\nv\r\n:42\r\n')
})

t.test('a script keeps what it did before its error, and its waiters are served after its end', async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  const waiting = await connect()
  const served = waiting.text('XREAD', 'BLOCK', 0, 'STREAMS', 's', '$')
  while (!(await client.text('INFO', 'clients')).includes('blocked_clients:1')) continue
  const script = `redis.call('XADD', 's', '1-1', 'a', '1') redis.call('XADD', 's', '2-1', 'a', '2') error('end')`
  t.match(await client.text('EVAL', script, 0), /^-ERR user_script:1: end script: /)
  t.equal(await client.text('XLEN', 's'), ':2\r\n')
  t.match(await served, /1-1[^]*2-1/, 'both entries at once')
})

t.test('endless recursion is an error, and the server goes on', async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  t.match(await client.text('EVAL', 'local function f() return 1 + f() end return f()', 0), /stack overflow/)
  t.equal(await client.text('EVAL', 'return 1', 0), ':1\r\n')
})

t.test('a pause of writes lets scripts pass that announce to write nothing, queued ones too', async t => {
  const { connect, server } = await startInProcess(t, tempDir(t))
  const [admin, reader, writer, exec] = [await connect(), await connect(), await connect(), await connect()]
  await admin.text(
    'FUNCTION',
    'LOAD',
    `#!lua name=l\nredis.register_function{function_name='f', callback=function()
    return 1 end, flags={'no-writes'}} redis.register_function('w', function() return 2 end)`,
  )
  const sha = (await admin.text('SCRIPT', 'LOAD', '#!lua flags=no-writes\nreturn 3')).slice(5, 45)
  for (const words of [['MULTI'], ['EVAL', '#!lua\nreturn 5', '0']]) await exec.text(...words)
  t.equal(await admin.text('CLIENT', 'PAUSE', 600_000, 'WRITE'), '+OK\r\n')
  t.equal(await reader.text('EVAL', '#!lua flags=no-writes\nreturn 4', 0), ':4\r\n')
  t.equal(await reader.text('EVALSHA', sha.toUpperCase(), 0), ':3\r\n')
  t.equal(await reader.text('EVAL_RO', 'return 6', 0), ':6\r\n')
  t.equal(await reader.text('FCALL', 'f', 0), ':1\r\n')
  for (const words of [['MULTI'], ['EVAL', '#!lua flags=no-writes\nreturn 7', '0']]) await reader.text(...words)
  t.equal(await reader.text('EXEC'), '*1\r\n:7\r\n')
  const waiting = [writer.text('FCALL', 'w', 0), exec.text('EXEC')]
  while (server.blockedCount < 2) await new Promise(resolve => setImmediate(resolve))
  await admin.text('CLIENT', 'UNPAUSE')
  t.same(await Promise.all(waiting), [':2\r\n', '*1\r\n:5\r\n'])
})

t.test("a script's commands are counted and logged with their own time, not with the script's", async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  await client.text('CONFIG', 'SET', 'slowlog-log-slower-than', 0)
  const script = `redis.call('SET', 'k', 'v') redis.pcall('LPUSH', 'k', 'x')
    for i = 1, 30 do for k = 1, 2e6 do end redis.call('GET', 'k') end
    return redis.call('STRLEN', 'k')`
  t.equal(await client.text('EVAL', script, 0), ':1\r\n')
  const stats = await client.text('INFO', 'commandstats')
  const us = (name: string) => Number(new RegExp(`cmdstat_${name}:calls=\\d+,usec=(\\d+)`).exec(stats)![1])
  t.ok(us('get') > 0 && us('get') < us('eval') / 2, `${us('get')} of ${us('eval')} µs`)
  for (const line of [/get:calls=30,/, /strlen:calls=1,/, /lpush:calls=1,.*failed_calls=1/]) t.match(stats, line)
  const log = await client.text('SLOWLOG', 'GET', 100)
  t.equal(log.match(/\$3\r\nGET\r\n\$1\r\nk\r\n/g)?.length, 30)
  t.match(log, /\$5\r\nLPUSH\r\n\$1\r\nk\r\n\$1\r\nx\r\n/)
})

t.test('a function finds nothing of what was given to a script, and can change no library', async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  const library = (name: string, body: string) =>
    `#!lua name=${name}\nredis.register_function('${name}', function() ${body} end)`
  await client.text('EVAL', 'return ARGV[1]', 0, 'secret')
  await client.text('EVAL', 'return _G.ARGV[1]', 0, 'secret')
  for (const [name, body, answer] of [
    ['plain', 'return ARGV[1]', /nonexistent global variable 'ARGV'/],
    ['guarded', 'return _G.ARGV[1]', /nonexistent global variable 'ARGV'/],
    ['writer', 'local r = redis r.call = 1', /readonly table/],
    ['reader', "return redis.call('ECHO', math.floor(2.5))", /^\$1\r\n2\r\n$/],
  ] as const) {
    await client.text('FUNCTION', 'LOAD', library(name, body))
    t.match(await client.text('FCALL', name, 0), answer, name)
  }
})

t.test('a name that a script repeats means the key of the database and the subcommand at hand', async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  const script = `local all = {}
    for i = 1, 4 do
      redis.call('SELECT', i % 2)
      local n = redis.call('INCR', 'n')
      all[#all + 1] = n .. redis.call('OBJECT', 'ENCODING', 'n') .. type(redis.call('OBJECT', 'HELP'))
    end
    return table.concat(all, ' ')`
  t.match(await client.text('EVAL', script, 0), /\n1inttable 1inttable 2inttable 2inttable\r/)
})

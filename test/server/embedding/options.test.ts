import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Config } from '../../../src/config/config.js'
import { directivesOf } from '../../../src/config/embedded-options.js'
import { startServer } from '../../../src/index.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'

const parse = (options: object) => Config.fromParsed({ file: undefined, directives: directivesOf(options) })

t.test('every directive takes its typed value and its text', async t => {
  const defaults = new Config()
  t.strictSame(parse(defaults.values).values, defaults.values)
  t.strictSame(parse(Object.fromEntries(defaults.match(['*']))).match(['*']), defaults.match(['*']))
})

t.test('options mean what they mean on the command line', async t => {
  const normal = { hardBytes: 2, softBytes: 1, softSeconds: 3 }
  const cases: [object, string, string][] = [
    [{ MAX_MEMORY: 2n ** 30n }, 'maxmemory', '1gb'],
    [{ unixsocketperm: 0o750 }, 'unixsocketperm', '750'],
    [{ protectedMode: 'no' }, 'protected-mode', 'no'],
    [{ enableDebugCommand: true }, 'enable-debug-command', 'yes'],
    [{ luaTimeLimit: 7, port: undefined }, 'busy-reply-threshold', '7'],
    [{ notifyKeyspaceEvents: 'KEA' }, 'notify-keyspace-events', 'KEA'],
    [{ dir: 'données 数' }, 'dir', 'données 数'],
    [{ bind: [] }, 'bind', ''],
    [{ clientOutputBufferLimit: { normal } }, 'client-output-buffer-limit', 'normal 2 1 3'],
  ]
  for (const [options, name, text] of cases) {
    t.strictSame(parse(options).values, Config.fromCommandLine([`--${name}`, text]).values, name)
  }
  const include = join(tempDir(t), 'my à.conf')
  writeFileSync(include, 'port 1\nhz 20\n')
  t.has(parse({ include, port: 2 }).values, { port: 2, hz: 20 })
})

t.test('a typed limit may be computed, infinite or small', async t => {
  const small = { pageCacheBytes: 65_536, journalMaxBytes: 4096, protoMaxBulkLen: 1024, checkpointInterval: 0.25 }
  t.has(parse(small).values, small)
  t.has(parse({ maxmemory: null, checkpointInterval: 0 }).values, { maxmemory: 0, checkpointInterval: 0 })
  t.has(parse({ logfile: null }).values, { logfile: '' })
  t.has(parse({ maxmemory: 1e9 / 3, timeout: 0.5, protectedMode: 0 }).values, {
    maxmemory: 333_333_334,
    timeout: 1,
    protectedMode: false,
  })
  for (const name of ['maxclients', 'checkpointInterval', 'journalMaxBytes', 'busyReplyThreshold'] as const) {
    for (const value of [Infinity, Number.MAX_SAFE_INTEGER]) t.ok(parse({ [name]: value }).values[name] > 2e9, name)
  }
  const pubsub = { hardBytes: Infinity, softBytes: 1e6 / 3, softSeconds: 1 }
  t.equal(parse({ clientOutputBufferLimit: { pubsub } }).values.clientOutputBufferLimit.pubsub.softBytes, 333_334)
})

t.test('the server applies them', async t => {
  const requirePass = '--voilà "密码"'
  const options = { requirePass, appendfsync: 'Always', maxmemory: '1gb', user: 'ann on >é +@all' }
  const server = await startServer({ port: 0, bind: '127.0.0.1', dir: tempDir(t), ...options })
  t.teardown(() => server.close({ save: false }))
  const client = await RespClient.connect(server.port)
  t.match(await client.text('PING'), /^-NOAUTH/)
  t.equal(await client.text('AUTH', Buffer.from(requirePass)), '+OK\r\n')
  t.equal(await client.text('AUTH', 'ann', Buffer.from('é')), '+OK\r\n')
  t.match(await client.text('CONFIG', 'GET', 'appendfsync'), '\nalways\r')
  t.match(await client.text('CONFIG', 'GET', 'maxmemory'), '\n1073741824\r')
  client.close()
})

t.test('an unknown or invalid option is a UsageError, and creates nothing', async t => {
  const dir = join(tempDir(t), 'data')
  const invalid = {
    password: ['secret', undefined],
    constructor: [1],
    requirepass: [null, false, {}, ['a'], Symbol('a')],
    maxmemory: ['lots', -1, '0.5', NaN, -Infinity],
    port: [1.5, 70_000, Infinity],
    databases: [0, Infinity],
    pageCacheBytes: ['4096', -1],
    appendfsync: ['sometimes', true],
    bind: [{}, [null]],
    clientOutputBufferLimit: [{ normal: null }, { normal: {} }, { other: {} }],
    user: [1, 'ann "'],
    log: [null, 'notice'],
    onStopped: [1],
  }
  for (const [name, values] of Object.entries(invalid)) {
    for (const value of values) {
      await t.rejects(startServer({ port: 0, dir, [name]: value }), { name: 'UsageError', message: `option ${name}` })
    }
  }
  t.notOk(existsSync(dir))
})

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { createLog } from '../../../src/base/log.js'
import { commandTable } from '../../../src/commands/all-commands.js'
import { Config } from '../../../src/config/config.js'
import { MillraceServer } from '../../../src/server/server.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'

const OK = '+OK\r\n'
const bytes = (text: string) => Buffer.from(text).toString('latin1')
const parse = (text: string, ...flags: string[]) => Config.fromCommandLine(['-', ...flags], () => bytes(text))

/** Starts from a configuration file that lies in the data directory. */
async function start(t: Teardown, dir: string, text: string) {
  const file = join(dir, 'settings')
  writeFileSync(file, text)
  const config = Config.fromCommandLine([file, '--port', '0', '--bind', '127.0.0.1', '--dir', dir])
  const lines: string[] = []
  const log = createLog(config.values.loglevel, { write: line => void lines.push(line) })
  const server = await MillraceServer.start({ config, log })
  t.teardown(() => server.close({ save: false }))
  return { server, lines, file, client: await RespClient.connect(server.tcpPort) }
}

t.test('a later value overrides an earlier one before that is validated', async t => {
  t.equal(parse('cluster-enabled yes\nport many', '--cluster-enabled', 'no', '--port', '7').values.port, 7)
  t.equal(parse('lua-time-limit x\nbusy-reply-threshold 9').values.busyReplyThreshold, 9)
  t.equal(parse('save x\nsave ""\nsave 1 2\nsave 3 4').get('save'), '1 2 3 4')
  const name = 'client-output-buffer-limit'
  const limits = ['slave x 0 0', 'normal 1 2 3', 'replica 4 5 6'].map(limit => `${name} ${limit}`)
  t.match(parse(limits.join('\n')).get(name), /^normal 1 2 3 slave 4 5 6 /)
  t.throws(() => parse('port 7\nport many'), /line 2/)
})

t.test('what is unsafe to ignore is refused', async t => {
  for (const line of ['requirepas x', 'tls-prot 1', 'loadmodule ldap.so', 'import-mode yes']) {
    t.throws(() => parse(line), { name: 'UsageError', message: /^line 1/ }, line)
  }
})

t.test('one line names the directives without effect, and CONFIG REWRITE keeps them', async t => {
  const ignored = ['locale-collate ""', 'activedefrag yes', 'loadmodule lib/rejson.so', 'ts-num-threads 3']
  const text = `${ignored.join('\n')}\nshutdown-on-sigint safe nosave\nappendonly yes\n`
  const { client, lines, file } = await start(t, tempDir(t), `\ufeffhz 11\n${text}`)
  t.same(
    lines.flatMap(line => /no effect: (.*)/.exec(line)?.[1] ?? []),
    ['locale-collate, activedefrag, loadmodule, ts-num-threads, shutdown-on-sigint (in part)'],
  )
  t.same(await client.lines(['CONFIG SET hz 12', 'CONFIG REWRITE']), [OK, OK])
  t.ok(readFileSync(file, 'utf8').startsWith(`hz 12\n${text}`))
  t.match(Config.fromCommandLine([file]).get('shutdown-on-sigint'), /nosave/)
})

t.test("a first start refuses a directory with another program's files", async t => {
  const dir = tempDir(t)
  writeFileSync(join(dir, 'letter.txt'), '')
  await t.rejects(start(t, dir, ''), /letter\.txt/)
})

t.test('an ACL file keeps non-ASCII text and rules for commands of other servers', async t => {
  const dir = tempDir(t)
  mkdirSync(join(dir, 'etc'))
  writeFileSync(join(dir, 'old.log.1'), '')
  const rules = '-vadd -module|load -@json +ft.search -commandlog|get'
  writeFileSync(join(dir, 'etc/users'), `\ufeff# users\nuser là on ~à* &à alldbs +@all ${rules} >voilà\r\n`)
  const { client, lines } = await start(t, dir, 'aclfile etc/users\nloglevel nothing')
  t.same(await client.lines(['ACL SAVE', 'ACL LOAD']), [OK, OK])
  t.match(await client.text('ACL', 'LIST'), `+@all ${rules}\r\n`)
  for (const typo of ['-flushal', '-config|sett', '-@dangrous']) {
    t.match(await client.text('ACL', 'SETUSER', 'x', typo), /Unknown command/)
  }
  t.match(await client.text('AUTH', bytes('là'), 'voil\xc3'), /^-WRONGPASS/)
  t.equal(await client.text('AUTH', bytes('là'), bytes('voilà')), OK)
  t.equal(await client.text('SET', bytes('à1'), 1), OK)
  t.match(await client.text('SET', 'a1', 1), /^-NOPERM/)
  t.same(lines, [])
})

t.test('rename-command applies to clients and scripts, but not to ACL rules or the journal', async t => {
  const dir = tempDir(t)
  const renames = ['SET Put', 'FLUSHALL ""', 'CONFIG c', 'VADD ""', 'INCR x', 'DECR INCR', 'x DECR', 'BLPOP take']
  const { server, client } = await start(t, dir, renames.map(words => `rename-command ${words}\n`).join(''))
  const large = 'v'.repeat(9_000_000)
  t.equal(await client.text('put', 'large', large), OK)
  t.match(await client.text('SET', 'large', large), /^-ERR unknown command 'SET', /)
  const steps: [string, RegExp][] = [
    ['FlushAll', /^-ERR unknown command 'FlushAll'/],
    ['CONFIG GET hz', /^-ERR unknown command 'CONFIG'/],
    ['c GET hz', /hz/],
    ['x n', /^-ERR unknown command/],
    ['DECR n', /^:1/],
    ['take none 0.01', /^\*-1/],
    ['MULTI', /OK/],
    ['DECR n', /QUEUED/],
    ['EXEC', /:2/],
    [`EVAL "for i = 1, 5 do redis.call('decr', 'n') end return redis.call('put', 'a', 1)" 0`, /OK/],
    [`EVAL "return redis.call('flushall')" 0`, /Unknown .*command/],
    ['COMMAND INFO flushall', /^\*1\r\n.-1/],
    ['COMMAND LIST FILTERBY PATTERN flushall', /^\*0/],
    ['ACL SETUSER default -set', /OK/],
    ['PUT a 2', /^-NOPERM/],
  ]
  for (const [command, reply] of steps) t.match((await client.lines([command]))[0], reply, command)
  await server.close({ save: false })

  const again = await start(t, dir, 'rename-command SET ""\nrename-command INCR ""')
  t.ok(again.server.dataset.replayedRecords > 0)
  t.same(await again.client.lines(['GET n', 'GET a']), ['$1\r\n7\r\n', '$1\r\n1\r\n'])
  t.ok((await again.client.text('GET', 'large')) === `$${large.length}\r\n${large}\r\n`)
})

t.test('an invalid rename stops startup', async t => {
  const invalid = { 'flushal ""': /No such/, 'config|set ""': /No such/, 'get set': /already exists/, get: /number/ }
  for (const [words, message] of Object.entries(invalid)) {
    t.throws(() => commandTable().rename(parse(`rename-command ${words}`).renames), { name: 'UsageError', message })
  }
})

t.test('directives of Redis 8.10 and Valkey 9.2 start, unless ignoring them would lose data or access', async t => {
  const { values, ignored } = parse(
    'backupdirname b\nhash-min-template-entries 4\nrdbcompression lz4\nhotkeys-top-k 5\ntls-groups X25519',
  )
  t.same([values.tlsGroups, ignored.size], ['X25519', 4])
  t.equal(parse('off-cpu-tracking yes\nstream-stats yes\nbitmap-default-roaring no').ignored.size, 3, 'and Redis 8.12')
  t.throws(() => parse('preload-file rdb:dump.rdb'), /millrace import/)
  t.throws(() => parse('role readers +@read'), /roles are not supported/)
})

t.test('ACL rules may name the path hash commands of Valkey 9.2, but not a misspelled one', async t => {
  const denials = 'del get getall mget mset pathcount pathdel pathexists pathscan prefixes scan set'
    .split(' ')
    .map(name => `-ph${name}`)
  const { client } = await start(t, tempDir(t), `user app on nopass ~* +@all ${denials.join(' ')}`)
  t.same(await client.lines(['AUTH app any', 'SET k v']), [OK, OK])
  t.match(await client.text('ACL', 'SETUSER', 'app', '-phpathdell'), /Unknown command or category/)
})

t.test("Valkey's name for lua-enable-deprecated-api has the same effect", async t => {
  const { client } = await start(t, tempDir(t), 'lua-enable-insecure-api yes')
  t.equal(await client.text('EVAL', 'return type(getfenv)', 0), '$8\r\nfunction\r\n')
})

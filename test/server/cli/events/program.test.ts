// The tools as processes: pipes, a kill, a terminal, and TLS with a password.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import t from 'tap'
import { findOnPath } from '../../../../src/cli/cluster/local-process.js'
import { sized } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { until } from '../../../support/until.js'
import { NEEDS_OPENSSL, startTlsServer } from '../../../unit/net/tls/fixture.js'
import { numbered, PROGRAM, Rig } from './rig.js'

const run = promisify(execFile)

t.test('a load that is killed adds each line once when it is run again, and read ends with its pipe', SLOW, async t => {
  const rig = await Rig.start(t)
  const count = sized(12_000, 1_000_000)
  const file = rig.file(numbered(count))
  const killed = rig.spawn('write', 's', file)
  await until(() => rig.redis.xlen('s'))
  killed.child.kill('SIGKILL')
  await killed.ended
  const { stdout } = await run('sh', ['-c', '"$0" write "$1" s < "$2"', PROGRAM, rig.url, file])
  t.match(stdout, 'that an earlier load added')
  const entries = await rig.entries('s')
  t.same([entries.length, entries.every((entry, i) => entry === `n ${i + 1}`)], [count, true])

  const head = await run('bash', ['-o', 'pipefail', '-c', '"$0" read "$1" s | head -1', PROGRAM, rig.url])
  t.match(head, { stdout: /^.*"fields":\{"n":"1"\}\}\n$/, stderr: /^$/ })
})

t.test('a line from a pipe is added at once, and a bad one ends the tool while the pipe is open', SLOW, async t => {
  const rig = await Rig.start(t)
  const { child, said, ended } = rig.spawn('write', 's')
  child.stdin.write(numbered(1))
  await until(() => rig.redis.xlen('s'))
  child.stdin.write('oops\n')
  t.equal(await ended, 1)
  t.match(said.err, /^millrace: Line 2 cannot be added: it is not JSON.* The stream has the lines up to 1\.\n$/)
  t.same(await rig.redis.keys('*'), ['s'])

  await rig.run('SET text 1')
  const refused = rig.spawn('write', 'text')
  refused.child.stdin.write(numbered(1))
  t.equal(await refused.ended, 1)
  t.match(refused.said.err, /^millrace: Line 1 cannot be added: WRONGTYPE/)
})

t.test(
  'a terminal gets a bar, and no control character of the data',
  { ...SLOW, skip: !findOnPath('script') },
  async t => {
    const rig = await Rig.start(t)
    const file = rig.file('{"text":"marker\\u009b\\u202e"}')
    const commands = [`write ${rig.url} s ${file}`, `read ${rig.url} s`, `erase ${rig.url} s --contains marker`]
    const { stdout } = await run('script', [
      '-qec',
      commands.map(words => `${PROGRAM} ${words}`).join('&&'),
      '/dev/null',
    ])
    for (const text of ['entries added', 'entries', 'matches']) t.match(stdout, `[${'-'.repeat(20)}] 0 %, 0 ${text}\r`)
    t.equal(stdout.split('\r\x1b[K{"stream":"s"').length, 3, 'each line begins where the bar has been cleared')
    t.notMatch(stdout, /[\x9b\u202e]/)
  },
)

t.test('all three work over TLS, as a user with a password and the documented rights', NEEDS_OPENSSL, async t => {
  const { port, path, options } = await startTlsServer(t)
  const admin = new Rig(t, new Redis({ host: '127.0.0.1', port, tls: options }), '')
  await admin.run('ACL SETUSER ann on >secret ~s* +@stream +@connection +info +eval +get +set +scan +type')
  const rig = new Rig(t, admin.redis, `rediss://ann:secret@127.0.0.1:${port}`)
  const trust = ['--cacert', path('ca.crt'), '--cert', path('alice.crt'), '--cert-key', path('alice.key')]
  await rig.write('s', rig.file(numbered(2)), ...trust)
  t.match((await rig.erase('--prefix', 's', '--where', 'n=1', '--yes', ...trust)).out, 'Erased 1 entry')
  t.match((await rig.read('s', ...trust)).out, /^.*\{"n":"2"\}\}\n$/)
  await t.rejects(rig.read('s'), /certificate/)
  await t.rejects(rig.read('s', '--pass', 'wrong', ...trust), /WRONGPASS/)
  await t.rejects(rig.read('other', ...trust), /NOPERM/)
})

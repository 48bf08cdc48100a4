// The systemd unit of a host, moved below a temporary directory.

import { spawn, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MAIN } from '../../../bench/harness/programs.js'
import { needs, startContainer } from '../../project/deploy/container.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsEtcd, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'

const UNIT = textOf('deploy/millrace-host.service')
// Node has no Unix datagram sockets.
const RECEIVER = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print('bound')
while True: print(s.recv(9999).decode())`

t.test("the unit has every setting of a single server's unit", SLOW, async t => {
  const settings = (text: string): string[] =>
    text.split('\n').filter(line => /^\w+=/.test(line) && !/^(Description|ExecStart|StateDirectory)=/.test(line))
  t.same(
    settings(textOf('deploy/millrace.service')).filter(line => !settings(UNIT).includes(line)),
    [],
  )
})

t.test('systemd accepts the unit', needs('systemd-analyze'), async t => {
  const unit = join(tempDir(t), 'millrace-host.service')
  writeFileSync(unit, UNIT.replace('ExecStart=millrace', `ExecStart="${MAIN}"`))
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' })
  t.equal(status, 0, stderr)
  t.notMatch(stderr, 'millrace-host.service')
})

t.test(
  "the unit's command reports readiness once",
  { ...SLOW, skip: needsEtcd.skip || needs('python3').skip },
  async t => {
    const [root, port] = [tempDir(t), await reservePort(3)]
    mkdirSync(join(root, 'var/log/millrace'), { recursive: true })
    const receiver = spawn('python3', ['-uc', RECEIVER, join(root, 'notify')])
    t.teardown(() => void receiver.kill())
    let messages = ''
    receiver.stdout.on('data', text => (messages += text))
    await until(() => messages !== '')
    const host = await startContainer(t, {
      root,
      entrypoint: /^ExecStart=(.*)/m.exec(UNIT)![1].split(' '),
      args: [`--port=${port}`, `--http-port=${port + 2}`],
      env: { NOTIFY_SOCKET: join(root, 'notify') },
      files: {
        '/etc/millrace/millrace.conf': `${textOf('deploy/millrace.conf')}shards 2\n`,
        '/etc/millrace/password.conf': 'requirepass secret\n',
      },
    })
    t.equal((await fetch(`http://127.0.0.1:${port + 2}/readyz`)).status, 200)
    await host.kill('SIGTERM')
    t.equal(host.ending, 0)
    await until(() => messages.includes('STOPPING=1'))
    t.same(messages.match(/^(READY|STOPPING)=1$/gm), ['READY=1', 'STOPPING=1'])
    t.same(readdirSync(join(root, 'var/log/millrace')).sort(), [
      'millrace-shard-0.log',
      'millrace-shard-1.log',
      'millrace.log',
    ])
  },
)

import { spawn, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const MAIN = fileURLToPath(new URL('../../../dist/millrace.js', import.meta.url))

t.test('daemonize returns when the server is ready, or with its error', SLOW, async t => {
  const dir = join(tempDir(t), 'new')
  const [pidfile, logfile] = [join(dir, 'id'), join(dir, 'logs/server')]
  const args = ['-', '--port', '0', '--bind', '127.0.0.1', '--dir', dir, '--pidfile', pidfile, '--logfile', logfile]
  const launch = () => spawnSync(MAIN, args, { input: 'daemonize yes\nrequirepass voilà', encoding: 'utf8' })
  const first = launch()
  t.equal(first.status, 0, first.stderr)
  const pid = Number(readFileSync(pidfile, 'latin1'))
  t.teardown(async () => {
    process.kill(pid)
    while (existsSync(pidfile)) await sleep(20)
  })
  t.equal(readFileSync(`/proc/${pid}/stat`, 'latin1').split(' ')[5], String(pid), 'it leads its own session')
  const client = await RespClient.connect(Number(/ready on \S+:(\d+)/.exec(first.stdout)![1]))
  t.equal(await client.text('AUTH', Buffer.from('voilà')), '+OK\r\n')
  t.match(readFileSync(logfile, 'latin1'), 'Ready to accept connections')
  const second = launch()
  t.equal(second.status, 1)
  t.match(second.stderr, /^millrace: .* in use/)
})

// Node has no Unix datagram sockets.
const RECEIVER = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1].replace('@', chr(0)))
print('bound')
while True: print(s.recv(999).decode(), end='')`
const skip = spawnSync('python3', ['-V']).status !== 0 && 'python3 is not installed'

for (const [mode, prefix] of Object.entries({ systemd: '', auto: '@' })) {
  t.test(`supervised ${mode} reports its state and stays in the foreground`, { ...SLOW, skip }, async t => {
    const address = prefix + join(tempDir(t), 'notify')
    const receiver = spawn('python3', ['-uc', RECEIVER, address])
    t.teardown(() => receiver.kill())
    const lines = createInterface(receiver.stdout)[Symbol.asyncIterator]()
    await lines.next()
    const through = ['env', `NOTIFY_SOCKET=${address}`]
    const server = await startServer({ through, args: ['--supervised', mode, '--daemonize', 'yes'] })
    const client = await RespClient.connect(server.port)
    t.match(await client.text('INFO', 'server'), `process_id:${server.pid}\r\nprocess_supervised:systemd`)
    await server.stop()
    for (const line of ['STATUS=Loading the data', 'STATUS=Ready to accept connections', 'READY=1', 'STOPPING=1']) {
      t.equal((await lines.next()).value, line)
    }
  })
}

// The command line, as processes: needs the build (dist/).

import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { startServer as startEmbedded } from '../../../src/index.js'
import { reservePort } from '../../support/ports.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const MAIN = fileURLToPath(new URL('../../../dist/millrace.js', import.meta.url))

/** Runs a command line that is expected to fail. */
function refused(...args: string[]): { status: number | null; stderr: string } {
  const { status, stderr } = spawnSync(process.execPath, [MAIN, ...args], { encoding: 'utf8', timeout: 60_000 })
  return { status, stderr }
}

t.test('it says in one line where it listens, what it loaded and how durable it is', SLOW, async t => {
  const dir = tempDir(t)
  const first = await startServer({ dir })
  t.match(
    first.ready,
    /^millrace \d+\.\d+\.\d+ ready on 127\.0\.0\.1:\d+: 0 keys loaded in \d+ ms, appendfsync everysec$/,
  )
  t.match(first.output(), new RegExp(` PID: ${first.pid}\\b`))
  t.match(first.output(), /Ready to accept connections/)
  const client = await RespClient.connect(first.port)
  await client.command('SET', 'k', 'v')
  client.close()
  t.equal(await first.stop(), 0)
  const second = await startServer({ dir, args: ['--appendfsync', 'always'] })
  t.match(second.ready, /: 1 keys? loaded in \d+ ms, appendfsync always$/)
  await second.stop()
})

t.test('SIGHUP does not end it', async t => {
  const server = await startServer()
  process.kill(server.pid, 'SIGHUP')
  const client = await RespClient.connect(server.port)
  t.equal(await client.text('PING'), '+PONG\r\n')
  client.close()
  t.equal(await server.stop(), 0)
})

t.test('what was answered survives kill -9', SLOW, async t => {
  const dir = tempDir(t)
  const first = await startServer({ dir })
  const client = await RespClient.connect(first.port)
  for (let i = 1; i <= 100; i++) await client.command('XADD', 's', `${i}-0`, 'f', 'v')
  await first.kill9()
  client.close()
  const second = await startServer({ dir })
  const again = await RespClient.connect(second.port)
  t.equal(await again.text('XLEN', 's'), ':100\r\n')
  again.close()
  await second.stop()
})

t.test('what cannot be is refused with one sentence and exit status 1', SLOW, async t => {
  const dir = tempDir(t)
  const running = await startServer({ dir })
  const taken = refused('--port', String(running.port), '--dir', tempDir(t))
  t.equal(taken.status, 1)
  t.match(taken.stderr, /^millrace: cannot listen on [^\n]*\n$/)
  const locked = refused('--port', '0', '--dir', dir)
  t.equal(locked.status, 1)
  t.match(locked.stderr, /^millrace: [^\n]*in use[^\n]*\n$/)
  await running.stop()
  const flag = refused('--no-such-flag', '1')
  t.equal(flag.status, 1)
  t.match(flag.stderr, /^millrace: [^\n]*no-such-flag[^\n]*\n$/)
  const file = join(dir, 'bad.conf')
  writeFileSync(file, 'port 0\nport many\n')
  const line = refused(file)
  t.equal(line.status, 1)
  t.match(line.stderr, /^millrace: [^\n]*bad\.conf[^\n]*port[^\n]*\n$/)
})

t.test('--version and --help print and end', SLOW, async t => {
  t.match(execFileSync(process.execPath, [MAIN, '--version'], { encoding: 'utf8' }), /^millrace \d+\.\d+\.\d+\n$/)
  t.match(execFileSync(process.execPath, [MAIN, '--help'], { encoding: 'utf8' }), /^Usage: millrace /)
})

t.test('the process id file, the log file and the Unix socket are where they were asked for', SLOW, async t => {
  const dir = tempDir(t)
  const [pidFile, logFile, socket] = ['pid', 'log', 'socket'].map(name => join(dir, name))
  const args = ['--pidfile', pidFile, '--logfile', logFile, '--unixsocket', socket]
  const server = await startServer({ dir: join(dir, 'data'), args, port: await reservePort() })
  t.equal(readFileSync(pidFile, 'utf8'), `${server.pid}\n`)
  t.match(readFileSync(logFile, 'utf8'), /Ready to accept connections/)
  const client = await RespClient.connect(0, { path: socket })
  t.equal(await client.text('PING'), '+PONG\r\n')
  client.close()
  await server.stop()
  t.notOk(existsSync(pidFile))
})

t.test('port 0 opens no TCP port beside a Unix socket, until a port is set', async t => {
  const path = join(tempDir(t), 'socket')
  const server = await startEmbedded({ dir: tempDir(t), port: 0, bind: ['127.0.0.1'], unixsocket: path })
  t.teardown(() => server.close({ save: false }))
  t.equal(server.port, 0)
  const client = await RespClient.connect(0, { path })
  const port = await reservePort()
  t.equal(await client.text('CONFIG', 'SET', 'port', port), '+OK\r\n')
  t.match(await client.text('INFO', 'server'), `name=tcp,bind=127.0.0.1,port=${port}`)
  t.equal(await client.text('CONFIG', 'SET', 'port', 0), '+OK\r\n')
  t.match(await client.text('INFO', 'server'), /^(?![^]*name=tcp)[^]*tcp_port:0\r/)
  client.close()
})

t.test('passwords leave the process list of the server and of a tool', async t => {
  const server = await startServer({ args: ['--requirepass', 's3cret', '--user', 'app', 'on', '>s3cret'] })
  t.teardown(() => server.kill9())
  const url = `redis://:s3cret@127.0.0.1:${server.port}`
  const tool = spawn(process.execPath, [MAIN, 'worker', '--json', url], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => void tool.kill('SIGKILL'))
  await once(tool.stdout, 'data')
  const [ofServer, ofTool] = [server, tool].map(({ pid }) => readFileSync(`/proc/${pid}/cmdline`, 'latin1'))
  t.match(ofServer, /^millrace --port 0 --dir \S+ \.\.\.\0+$/)
  t.match(ofTool, /^millrace worker --json \.\.\.\0+$/)
})

t.test("a tool's complaint repeats no password", SLOW, async t => {
  const url = 'redis://:s3cret@127.0.0.1:1'
  const surplus = [
    ['vacuum', '--pass=', 's3cret', 'other'],
    ['verify', 'a', 'b', 'line\ns3cret'],
  ]
  const misplaced = [[url], ['stats', url], ['mailbox', 'show', url, url], ['check', '.', '--password=s3cret']]
  for (const args of [...surplus, ...misplaced]) {
    t.match(refused(...args), { status: 1, stderr: /^millrace: (?![^]*s3cret)/ }, args.join(' '))
  }
})

t.test('a password that a package manager would show is refused', SLOW, async t => {
  const dir = tempDir(t)
  writeFileSync(join(dir, 'package.json'), JSON.stringify({ scripts: { start: `node "${MAIN}"` } }))
  // The unknown directive ends a start that is not refused.
  const through = ([program, ...words]: string[], line: string[], env = {}): string =>
    spawnSync(program, [...words, ...line, '--unknown', '1'], {
      cwd: dir,
      encoding: 'utf8',
      env: { ...process.env, npm_config_logs_max: '0', npm_config_update_notifier: 'false', ...env },
    }).stderr
  const [npm, node] = ['npm start --silent --', 'node --run start --'].map(line => line.split(' '))
  t.match(
    through(npm, ['--requirepass', "s3'cr et"]),
    /^millrace: (?![^]*s3)Every local user .* of npm\. .* millrace\.conf.* MILLRACE_DEFAULT_REQUIREPASS\.\n$/,
  )
  for (const [line, remedy] of Object.entries({
    '--MASTERAUTH=s3cret': 'MILLRACE_DEFAULT_MASTERAUTH',
    '--tls-key-file-pass s3cret': 'MILLRACE_DEFAULT_TLS_KEY_FILE_PASS',
    '--user app on >s3cret': 'Put the setting into a configuration file',
    'vacuum --pass s3cret': `Run ${MAIN} directly`,
    'worker redis://:s3cret@127.0.0.1:1': `Run ${MAIN} directly`,
  })) {
    t.match(through(node, line.split(' ')), new RegExp(`^millrace: (?![^]*s3cret)Every local user .*${remedy}`), line)
  }
  const harmless = ['--user', 'app', 'on', 'nopass', '--masteruser', 'app', '--requirepass', '', '--dir', 'pass']
  t.match(through(node, harmless, { MILLRACE_DEFAULT_MASTERAUTH: 's3cret' }), /^millrace: command line, 'unknown/)
  t.match(
    through(['timeout', '60', process.execPath, MAIN], ['--requirepass', 's3cret']),
    /^millrace: Every local user .* of timeout\..*\nmillrace: command line, 'unknown/,
    'another parent gets a warning',
  )
})

t.test('a second SIGINT ends it at once', async t => {
  const dir = tempDir(t)
  const child = spawn(process.execPath, [MAIN, '--port', '0', '--dir', dir], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => void child.kill('SIGKILL'))
  await new Promise<void>(resolve => {
    child.stdout.on('data', (text: Buffer) => {
      if (text.includes(' ready on ')) resolve()
    })
  })
  const exited = once(child, 'exit')
  child.kill('SIGINT')
  child.kill('SIGINT')
  const [code] = (await exited) as [number | null]
  t.ok(code === 0 || code === 1, `exit status ${code}`)
})

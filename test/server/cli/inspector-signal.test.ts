import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import type { Test } from 'tap'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const MAIN = fileURLToPath(new URL('../../../dist/millrace.js', import.meta.url))
const REPORTER = `import { url } from 'node:inspector'
  process.on('message', () => setTimeout(() => process.send(url() !== undefined), 100));`

/** Sends SIGUSR1 once the program has printed something. */
async function isOpenAfterSignal(t: Test, args: string[], preload = '') {
  const module = `data:text/javascript,${encodeURIComponent(REPORTER + preload)}`
  const child = spawn(process.execPath, ['--inspect-port=127.0.0.1:0', '--import', module, ...args], {
    stdio: ['ignore', 'pipe', 'ignore', 'ipc'],
  })
  const exited = once(child, 'exit')
  t.teardown(() => void child.kill('SIGKILL'))
  await once(child.stdout!, 'data')
  child.kill('SIGUSR1')
  child.send('report')
  const [isOpen] = await Promise.race([once(child, 'message'), exited])
  child.kill('SIGKILL')
  await exited
  return isOpen
}

const server = (t: Test) => [MAIN, '--bind', '127.0.0.1', '--port', '0', '--dir', tempDir(t)]

t.test('the server ignores SIGUSR1', async t => {
  t.equal(await isOpenAfterSignal(t, server(t)), false)
})

t.test('a tool ignores SIGUSR1', SLOW, async t => {
  const running = await startServer()
  t.teardown(() => running.stop())
  t.equal(await isOpenAfterSignal(t, [MAIN, 'worker', '--port', String(running.port)]), false)
})

t.test('an inspector opened by a signal during startup is closed', async t => {
  const early = `process.kill(process.pid, 'SIGUSR1')
    while (url() === undefined) await new Promise(resolve => setTimeout(resolve, 5))`
  t.equal(await isOpenAfterSignal(t, server(t), early), false)
})

t.test('--inspect still works', async t => {
  t.equal(await isOpenAfterSignal(t, ['--inspect=127.0.0.1:0', ...server(t)]), true)
})

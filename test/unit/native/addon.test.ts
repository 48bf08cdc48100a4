import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

t.test('the addon imports no C++ symbol of V8 or Node, so one build loads on every Node', async t => {
  const symbols = execFileSync('nm', ['-DCu', join(ROOT, 'native/build/Release/millrace.node')], { encoding: 'utf8' })
  t.match(symbols, 'napi_create_function')
  t.notMatch(symbols, /\b(v8|node)::/)
})

t.test('without the addon the server fails with one message, and clients work', SLOW, async t => {
  const cwd = tempDir(t)
  for (const name of ['dist', 'package.json']) cpSync(join(ROOT, name), join(cwd, name), { recursive: true })
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'))
  const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd, encoding: 'utf8' })
  const refusal = { status: 1, stderr: /^millrace: The native addon cannot be loaded; run "npm install".*\n$/ }
  t.match(node('dist/millrace.js', '--port', '0'), refusal)
  t.match(node('dist/millrace.js', 'check', '.'), refusal)
  const elsewhere = {
    'Object.defineProperty(process, "platform", { value: "darwin" })': 'Linux. Run',
    'Object.defineProperty(process, "platform", { value: "win32" })': 'Linux. Use WSL 2',
    'process.report.getReport = () => ({ header: {} })': 'glibc, which Alpine lacks',
  }
  for (const [pretence, words] of Object.entries(elsewhere)) {
    // xxhash picks its binary by the platform, so it is loaded first.
    const preload = ['--require', '@node-rs/xxhash', '--import', `data:text/javascript,${pretence}`]
    const stderr = new RegExp(`^millrace: The server needs ${words}.*docker run.*\n$`)
    t.match(node(...preload, 'dist/millrace.js', '--port', '0'), { status: 1, stderr }, words)
  }
  t.has(node('dist/millrace.js', 'worker', '--help'), { status: 0, stderr: '' })
  const program = `
    for (const name of ['queue', 'worker', 'mailbox']) await import('millrace-client/' + name)
    const { startServer } = await import('millrace')
    await startServer({ port: 0 }).catch(error => console.log(error.message))`
  t.match(node('--input-type=module', '-e', program), { status: 0, stdout: /^The native addon cannot be loaded/ })
})

// Each way to install, from a fresh clone of the working tree outside the checkout. INSTALL_ROUTES selects them.

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import t from 'tap'
import type { Test } from 'tap'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { checkLibraries, ROOT, run } from './project.js'

const ROUTES = process.env.INSTALL_ROUTES?.split(',') ?? []
const NODES = [process.execPath, ...(process.env.INSTALL_NODES?.split(':') ?? [])]
const NO_COMPILER = { CC: 'false', CXX: 'false' }
const NOBODY = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : {}

function route(name: string, title: string, body: (t: Test, clone: string, project: string) => Promise<void>): void {
  const skip = !ROUTES.includes(name) && !ROUTES.includes('all') && `INSTALL_ROUTES does not name ${name}`
  void t.test(title, { skip }, async t => {
    const [clone, project] = [tempDir(t), tempDir(t, 'millrace project')]
    for (const directory of [clone, project]) fs.chmodSync(directory, 0o755)
    for (const path of run(ROOT, ['git', 'ls-files', '-co', '--exclude-standard']).stdout.trim().split('\n')) {
      if (fs.existsSync(join(ROOT, path))) fs.cpSync(join(ROOT, path), join(clone, path))
    }
    run(clone, ['sh', '-c', 'git init && git add . && git -c user.name=t -c user.email=t@example.com commit -m t'])
    fs.writeFileSync(join(project, 'package.json'), '{}')
    await body(t, clone, project)
  })
}

/** Runs the executable without root, and checks that it uses the package's own LuaJIT and LMDB. */
async function checkServer(t: Test, executable: string, node = process.execPath, cross = ''): Promise<void> {
  const cwd = tempDir(t)
  fs.chmodSync(cwd, 0o777)
  fs.symlinkSync(node, join(cwd, 'node'))
  // A Node in root's home directory is out of reach for other users.
  const user = node.startsWith('/root/') || cross !== '' ? {} : NOBODY
  const args = ['--port', '0', '--bind', '127.0.0.1']
  const server = spawn(executable, args, { cwd, env: { PATH: cwd }, stdio: ['ignore', 'pipe', 'inherit'], ...user })
  t.teardown(() => void server.kill('SIGKILL'))
  let port = 0
  for await (const line of createInterface(server.stdout)) {
    port = Number(/ ready on \S+:(\d+):/.exec(line)?.[1] ?? 0)
    if (port > 0) break
  }
  if (port === 0) throw new Error(`${executable} did not start on ${node}`)
  const client = await RespClient.connect(port)
  t.equal(await client.text('XADD', 's', '1-0', 'f', 'v'), '$3\r\n1-0\r\n', `XADD on ${node}`)
  t.equal(await client.text('EVAL', "return redis.call('XLEN', 's')", '0'), ':1\r\n')
  t.equal(await client.text('SAVE'), '+OK\r\n')
  const maps = execFileSync('cat', [`/proc/${server.pid}/maps`], { encoding: 'utf8', ...user })
  const installed = join(dirname(fs.realpathSync(executable)), '..')
  const build = join(installed, 'native/build', cross)
  t.same([...new Set(maps.match(/\/.*(libluajit.*|lmdb[^/\n]*(\/node\..*)?\.node)$/gm))].sort(), [
    `${build}/Release/libluajit-5.1.so.2`,
    `${build}/lmdb/build/Release/lmdb.node`,
  ])
  t.match(fs.readFileSync(join(installed, 'dist/console/licenses.txt'), 'utf8'), /^react-dom /m)
  checkOwnClient(t, installed)
  client.close()
  server.kill()
  t.same(await once(server, 'exit'), [0, null])
}

/** The tools and the examples use the client that the server's package carries. */
function checkOwnClient(t: Test, installed: string): void {
  const load = "import('millrace-client').then(client => console.log(client.JobQueue.name))"
  t.equal(run(join(installed, 'examples'), [process.execPath, '-e', load]).stdout, 'JobQueue\n')
  t.match(run(installed, [process.execPath, 'dist/millrace.js', 'mailbox', '--help']).stdout, /^Usage/)
}

function checkTypes(t: Test, project: string): void {
  const program = `
    import { startServer } from 'millrace'
    import { Materializer } from 'millrace-client/mailbox'
    import { MessageQueue } from 'millrace-client/queue'
    import { Worker } from 'millrace-client/worker'
    export const used = [Materializer, MessageQueue, startServer({ maxmemory: '1gb', requirepass: 'secret' })]
    // @ts-expect-error
    Worker.start(1)`
  for (const name of ['a.cts', 'b.mts', 'c.ts']) fs.writeFileSync(join(project, name), program)
  const tsc = [join(ROOT, 'node_modules/.bin/tsc'), '--noEmit', '--strict', '--target', 'es2022', '--lib', 'es2023']
  tsc.push('--typeRoots', join(ROOT, 'node_modules/@types'), '--types', 'node')
  t.equal(run(project, [...tsc, '--module', 'nodenext', 'a.cts', 'b.mts']).stdout, '')
  t.equal(run(project, [...tsc, '--module', 'commonjs', '--skipLibCheck', 'c.ts']).stdout, '')
}

/** The packages under an installed Millrace whose version is not in the lock file. */
function untestedPackages(root: string): string[] {
  const { packages } = JSON.parse(fs.readFileSync(join(ROOT, 'package-lock.json'), 'utf8'))
  const idOf = (path: string, version: string): string => `${path.split('node_modules/').at(-1)}@${version}`
  const tested = new Set(Object.keys(packages).map(path => idOf(path, packages[path].version)))
  return fs
    .readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter(path => /^(node_modules\/(@[^/]+\/)?[^/]+\/)+package\.json$/.test(path))
    .map(path => idOf(dirname(path), JSON.parse(fs.readFileSync(join(root, path), 'utf8')).version))
    .filter(id => !tested.has(id))
}

/** Runs the Dockerfile's npm commands, with `prefix` in place of its own. */
async function checkImage(t: Test, clone: string, prefix: string): Promise<void> {
  for (const [, line] of fs.readFileSync(join(clone, 'Dockerfile'), 'utf8').matchAll(/^RUN (.*npm .*)$/gm)) {
    run(clone, ['sh', '-c', line.replaceAll('/opt/millrace', `'${prefix}'`)])
  }
  t.same(untestedPackages(join(prefix, 'lib/node_modules/millrace')), [])
  await checkServer(t, join(prefix, 'bin/millrace'))
}

/** Installs in a pseudo-terminal, and checks that the user sees one build. */
function installFromGit(t: Test, clone: string, project: string, flags: string): void {
  const command = `npm install --no-progress ${flags} git+file://${clone}`
  const { stdout } = run(project, ['script', '--quiet', '--return', '--command', command, '/dev/null'])
  t.same(stdout.match(/(?<=millrace: compiling ).*/g)?.sort(), ['LMDB', 'TypeScript', 'the native addon'])
}

/** Installs the client's tarball beside the server's package, as an application that uses both does. */
function installClient(clone: string, project: string): void {
  const packed = run(project, ['npm', 'pack', '--json', '--ignore-scripts', join(clone, 'client')])
  run(project, ['npm', 'install', '--ignore-scripts', `./${JSON.parse(packed.stdout)[0].filename}`], NO_COMPILER)
}

/** The stamps let the clone keep only what was built from the same sources. */
function copyBuild(clone: string): void {
  const filter = (path: string): boolean => !/\/(obj\.target|\.deps|Debug)$/.test(path)
  for (const path of ['native/build', 'dist', 'client/dist', 'shared/dist', 'examples/node_modules'])
    fs.cpSync(join(ROOT, path), join(clone, path), { recursive: true, filter })
}

route('release', 'the tarball of a release matches its checksum and runs on both architectures', async (t, clone) => {
  copyBuild(clone)
  run(clone, ['npm', 'run', 'release'])
  const [name] = run(join(clone, 'release'), ['sha256sum', '--check', 'SHA256SUMS']).stdout.split(': OK')
  const install = (cpu: string): string => {
    const project = tempDir(t)
    fs.chmodSync(project, 0o755)
    fs.writeFileSync(join(project, 'package.json'), '{}')
    run(project, ['npm', 'install', '--ignore-scripts', `--cpu=${cpu}`, join(clone, 'release', name)], NO_COMPILER)
    return join(project, 'node_modules/.bin/millrace')
  }
  await checkServer(t, install('x64'))
  const { emulatedNode } = await import('../arm64/emulator.mjs')
  await checkServer(t, install('arm64'), (await emulatedNode()).node, 'arm64')
})

route('tarball', 'the tarball of a fresh clone needs no compiler, script or root', async (t, clone, project) => {
  if (!ROUTES.includes('all')) copyBuild(clone)
  const tarball = join(clone, JSON.parse(run(clone, ['npm', 'pack', '--json']).stdout)[0].filename)
  t.equal(run(clone, ['git', 'status', '--short']).stdout, '')
  run(project, ['npm', 'install', '--ignore-scripts', tarball], NO_COMPILER)
  const modules = join(project, 'node_modules')
  for (const tool of ['typescript', 'rollup', 'node-gyp']) t.notOk(fs.existsSync(join(modules, tool)), tool)
  for (const name of ['LuaJIT', 'LMDB', 'LZ4', 'zstd', 'lmdb-js', 'node-addon-api']) {
    t.match(fs.readFileSync(join(modules, `millrace/native/build/licenses/${name}.txt`), 'utf8'), /copyright/i, name)
  }
  await checkServer(t, join(modules, '.bin/millrace'))
  t.equal(run(project, [process.execPath, '-p', "typeof require('ioredis').Redis"]).stdout, 'function\n')
  installClient(clone, project)
  for (const node of NODES) {
    await checkServer(t, join(modules, '.bin/millrace'), node)
    checkLibraries(t, project, node)
  }
  checkTypes(t, project)
  run(project, ['npm', 'install', '--global', '--prefix', 'global', tarball], NO_COMPILER)
  await checkServer(t, join(project, 'global/bin/millrace'))
  for (const name of ['fastify', 'ajv', 'croner', 'pino', '@prometheus-io/client']) {
    t.ok(fs.existsSync(join(modules, 'millrace/node_modules', name)), `${name} is bundled`)
  }
  t.same(untestedPackages(join(modules, 'millrace')), [])
  await checkImage(t, clone, join(project, 'image'))

  // As on a machine that the binaries do not fit.
  fs.writeFileSync(join(modules, 'millrace/native/build/Release/millrace.node'), '')
  t.throws(() => run(project, [join(modules, '.bin/millrace'), '--port', '0']), /run "node .*scripts\/install\.mjs"/)
  // A second native build takes a minute, so it is left to test:long.
  if (!ROUTES.includes('all')) return
  run(project, [NODES.at(-1)!, 'node_modules/millrace/scripts/install.mjs'])
  await checkServer(t, join(modules, '.bin/millrace'))
})

route('clone', 'a clone builds once, without development dependencies too', async (t, clone, project) => {
  t.match(run(clone, ['npm', 'ci', '--omit=dev']).stderr, /installing node-gyp[^]*compiling the native addon/)
  for (const tool of ['typescript', 'tap']) t.notOk(fs.existsSync(join(clone, 'node_modules', tool)), tool)
  await checkServer(t, join(clone, 'dist/millrace.js'))
  t.notMatch(run(clone, ['npm', 'install']).stderr, 'compiling')
  t.match(run(clone, ['npm', 'start', '--', '--version']).stdout, /^millrace \d/m)
  t.match(run(clone, ['npm', 'test', '--', 'test/server/index.test.ts']).stdout, /^\d+ passed, 0 failed/m)
  t.notMatch(run(clone, ['npm', 'install', '-g', '--foreground-scripts', '--prefix', project, '.']).stderr, 'compiling')
  await checkServer(t, join(project, 'bin/millrace'))
})

route('git', 'a git URL installs into a project', async (t, clone, project) => {
  installFromGit(t, clone, project, '')
  await checkServer(t, join(project, 'node_modules/.bin/millrace'))
  installClient(ROOT, project)
  checkLibraries(t, project)
})

route('git-global', 'a git URL installs globally', async (t, clone, project) => {
  installFromGit(t, clone, project, `--global --prefix '${project}'`)
  await checkServer(t, join(project, 'bin/millrace'))
})

route('libraries', 'the libraries build without a compiler and install for macOS', async (t, clone, project) => {
  const { stdout } = run(clone, ['npm', 'pack', '--json'], { ...NO_COMPILER, MILLRACE_LIBRARIES_ONLY: '1' })
  run(project, ['npm', 'install', '--os=darwin', '--ignore-scripts', join(clone, JSON.parse(stdout)[0].filename)])
  installClient(clone, project)
  const server = await startServer()
  t.teardown(() => server.stop())
  checkLibraries(t, project, process.execPath, String(server.port))
})

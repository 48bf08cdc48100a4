import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { buildSync } from 'esbuild'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { filesIn, textOf } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { checkLibraries, ROOT, run } from './project.js'

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))

t.test('the package installs on any system, from any registry, without a script', async t => {
  const { os, cpu, scripts } = manifest
  t.same([os, cpu, scripts.preinstall, scripts.install, scripts.postinstall].filter(Boolean), [])
  t.notMatch(
    readFileSync(join(ROOT, 'package-lock.json'), 'utf8'),
    /"resolved": "(?!(client|shared)"|https:\/\/registry\.npmjs\.org\/)/,
  )
})

t.test('npm is told to skip the install script of every dependency', async t => {
  const { packages } = JSON.parse(textOf('package-lock.json'))
  const withScripts = Object.keys(packages).filter(path => packages[path].hasInstallScript)
  t.same(
    manifest.allowScripts,
    Object.fromEntries(withScripts.map(path => [path.split('node_modules/').at(-1), false])),
  )
})

t.test('an older Node is told which version the installation and the program need', async t => {
  const needed = manifest.engines.node.slice('>='.length)
  const [major, minor] = needed.split('.').map(Number)
  const refusal = [1, `millrace: Node.js ${needed} or later is needed, and this is ${process.version}\n`]
  const outcomes = { [`${major - 1}.99.0`]: refusal, [`${major}.${minor - 1}.9`]: refusal, [`${needed}.0`]: [0, ''] }
  for (const [version, outcome] of Object.entries(outcomes)) {
    const pretend = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`
    for (const args of [
      ['scripts/install.mjs', '--if-missing'],
      ['dist/millrace.js', '--version'],
    ]) {
      const { status, stderr } = spawnSync(process.execPath, ['--import', pretend, ...args], {
        cwd: ROOT,
        encoding: 'utf8',
      })
      t.same([status, stderr], outcome, `${args[0]} on ${version}`)
    }
  }
})

t.test('the package holds the files that its pages link to', async t => {
  // npm packs these two without being asked.
  const packed = ['README.md', 'LICENSE', ...manifest.files]
  const missing = [...packed.filter(path => path.endsWith('.md')), ...filesIn('docs', ['.md'])]
    // The tests need a clone, and so does their page.
    .filter(page => page !== 'docs/internals/testing.md')
    .flatMap(page =>
      Array.from(textOf(page).matchAll(/\]\(([\w./-]+)[)#]/g), ([, target]) => join(dirname(page), target)),
    )
    .filter(path => !packed.some(entry => path === entry || path.startsWith(`${entry}/`)))
  t.same(missing, [])
})

t.test('every dependency is pinned to the version that is tested', async t => {
  const { packages } = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8'))
  for (const [name, range] of Object.entries(manifest.dependencies)) {
    t.equal(range, packages[`node_modules/${name}`].version, name)
  }
})

t.test('the client has the version of the server, whose installation never asks a registry for it', async t => {
  t.equal(JSON.parse(textOf('client/package.json')).version, manifest.version)
  t.notMatch(textOf('package.json'), /"millrace-(client|shared)"/)
  t.equal(textOf('client/LICENSE'), textOf('LICENSE'))
})

t.test('the built client refers to the private workspace neither in its code nor in its types', async t => {
  t.same(
    filesIn('client/dist', ['.js', '.ts']).filter(path => textOf(path).includes('millrace-shared')),
    [],
  )
  t.ok(JSON.parse(textOf('shared/package.json')).private)
})

t.test('the libraries work from ESM and CommonJS without the addon and lmdb', SLOW, async t => {
  const project = tempDir(t)
  const modules = join(project, 'node_modules')
  for (const name of ['dist', 'package.json']) {
    cpSync(join(ROOT, name), join(modules, 'millrace', name), { recursive: true })
  }
  for (const name of new Set(
    [...Object.keys(manifest.dependencies), 'millrace-client'].map(name => name.split('/')[0]),
  )) {
    if (name !== 'lmdb') symlinkSync(join(ROOT, 'node_modules', name), join(modules, name))
  }
  const server = await startServer()
  t.teardown(() => server.stop())
  checkLibraries(t, project, process.execPath, String(server.port))
  t.match(run(modules, [process.execPath, 'millrace/dist/millrace.js', 'worker', '--help']).stdout, /usage/i)
})

t.test('the libraries can be bundled and minified', SLOW, async t => {
  const dir = tempDir(t)
  const libraries = ['delivery', 'mailbox', 'queue', 'worker']
  const loaders = {
    import: (name: string) => `import * as ${name} from 'millrace-client/${name}'`,
    require: (name: string) => `const ${name} = require('millrace-client/${name}')`,
  }
  const use = `console.log([${libraries}].map(library => Object.keys(library).length > 0).join())`
  for (const [loader, load] of Object.entries(loaders)) {
    const stdin = { contents: [...libraries.map(load), use].join('\n'), resolveDir: ROOT }
    const outfile = join(dir, `${loader}.cjs`)
    buildSync({ stdin, outfile, bundle: true, minify: true, platform: 'node' })
    t.equal(run(dir, [process.execPath, outfile]).stdout, 'true,true,true,true\n', loader)
  }
})

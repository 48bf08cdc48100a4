import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { SLOW } from '../support/slow.js'

const cwd = fileURLToPath(new URL('../../dist', import.meta.url))
const node = (...args: string[]) => execFileSync(process.execPath, args, { cwd, encoding: 'utf8', env: {} })
const isRefused = (bytecode: string) => `new vm.Script(fs.readFileSync('program.js', 'latin1'), {
  cachedData: fs.readFileSync('${bytecode}') }).cachedDataRejected`

t.test('V8 takes the bytecode of the build; where it does not, the program runs all the same', SLOW, async t => {
  const flags = readFileSync(`${cwd}/millrace.js`, 'utf8').split('\n')[0].split(' ').slice(3)
  t.equal(node('-p', isRefused('program.js.v8')), 'false\n')
  t.equal(node(...flags, '-p', isRefused('program.js.v8')), 'false\n')
  t.equal(node('--no-opt', '-p', isRefused('program.js.v8')), 'true\n')
  t.match(node('--no-opt', 'millrace.js', '--version'), /^millrace \d/)
})

/** The source lines that the trace of an error thrown by standard output names, by file. */
function tracedLines(...args: string[]) {
  const fault = 'data:text/javascript,process.stdout.write = () => { throw new Error("injected") }'
  const { stderr } = spawnSync(process.execPath, ['--import', fault, 'millrace.js', ...args], { cwd, encoding: 'utf8' })
  return [...stderr.matchAll(/(\/[^():\n]+\.ts):(\d+):\d+/g)].map(
    ([, path, line]) => `${relative(cwd, path)}: ${readFileSync(path, 'utf8').split('\n')[Number(line) - 1]}`,
  )
}

t.test('stack traces name source lines, inside the bundle and outside it', SLOW, async t => {
  t.match(tracedLines('--version').slice(0, 3), [
    /^\.\.\/src\/cli\/main\.ts: +process\.stdout\.write\(asked/,
    /^\.\.\/src\/cli\/main\.ts: main\(\)/,
    /^\.\.\/src\/millrace\.ts: program\(/,
  ])
  const inTool = tracedLines('cluster', '--help').filter(line => line.startsWith('../src/cli/cluster/'))
  t.match(inTool, [/^\.\.\/src\/cli\/cluster\/cluster-tool\.ts: +output\.out\(/], "and in a tool's bundle")
})

t.test('the server starts each of its child processes from a bundle', async t => {
  const started = [
    ...readFileSync(`${cwd}/program.js`, 'utf8').matchAll(/'[./]*([\w/]*\/)?([\w-]+-main\.js)', new URL/g),
  ]
  t.same(started.map(([, folder, name]) => folder + name).sort(), [
    'bundles/copy-main.js',
    'bundles/import-main.js',
    'bundles/snapshot-main.js',
    'bundles/walk-main.js',
    'bundles/writer-main.js',
  ])
})

t.test('the server starts its checkpoint thread from a bundle', async t => {
  t.ok(readFileSync(`${cwd}/program.js`, 'utf8').includes("startWorker('../../bundles/checkpoint-writer.js'"))
})

t.test('dist/main.js runs the program from its modules', SLOW, async t => {
  t.match(node('main.js', '--version'), /^millrace \d/)
})

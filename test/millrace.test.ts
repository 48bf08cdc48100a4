import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'

const cwd = fileURLToPath(new URL('../dist', import.meta.url))
const node = (...args: string[]) => execFileSync(process.execPath, args, { cwd, encoding: 'utf8', env: {} })
const IS_REFUSED = `new vm.Script(fs.readFileSync('program.js', 'latin1'), {
  cachedData: fs.readFileSync('program.js.v8') }).cachedDataRejected`

t.test('V8 takes the bytecode of the build; where it does not, the program runs all the same', async t => {
  t.equal(node('-p', IS_REFUSED), 'false\n')
  t.equal(node('--no-opt', '-p', IS_REFUSED), 'true\n')
  t.match(node('--no-opt', 'millrace.js', '--version'), /^millrace \d/)
})

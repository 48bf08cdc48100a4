import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'

const { bundleTap } = await import(new URL('../../../scripts/compile-tests.mjs', import.meta.url).href)

t.test('under the compiled tap, no uncaught error is lost, and each fails the test that caused it', SLOW, async t => {
  const dir = tempDir(t)
  await bundleTap(ROOT, join(dir, 'node_modules/tap'))
  const run = (program: string) => {
    writeFileSync(join(dir, 'a.mjs'), `import t from 'tap'\nconst never = () => new Promise(() => {})\n${program}`)
    const env = { ...process.env, NODE_PATH: join(ROOT, 'node_modules') }
    return spawnSync(process.execPath, ['a.mjs'], { cwd: dir, env, encoding: 'utf8' })
  }
  const { status, stdout } = run(`
    t.test('throws', t => {
      t.teardown(() => console.log('# torn down'))
      setTimeout(() => { throw Error('a') })
      return never()
    })
    t.test('rejects', () => (setTimeout(() => Promise.reject(Error('b'))), never()))
    t.test('expects', async t => {
      setTimeout(() => { throw Error('c') })
      t.match(await new Promise(resolve => process.once('uncaughtException', resolve)), { message: 'c' })
    })`)
  t.same(stdout.match(/^(not )?ok \d - \w+/gm), ['not ok 1 - throws', 'not ok 2 - rejects', 'ok 3 - expects'])
  t.match(stdout, '# torn down')
  t.equal(status, 1)
  const late = run(`t.test('ends', async t => void setTimeout(() => { throw Error('late') }, 50))`)
  t.not(late.status, 0)
  t.match(late.stdout + late.stderr, 'late')
})

t.test('the compiled tap tells apart what differs, and keeps its loose rules', SLOW, async t => {
  const dir = tempDir(t)
  await bundleTap(ROOT, join(dir, 'node_modules/tap'))
  const program = `
    import t from 'tap'
    class Box { #n; constructor(n) { this.#n = n } *[Symbol.iterator]() { yield this.#n } }
    t.same({ a: [1, Buffer.of(1)] }, { a: [1, Buffer.of(1)] })
    t.same([1], ['1'])
    t.strictSame([1], ['1'])
    t.same([1], [1, 2])
    t.same({ a: 1 }, { a: 1, b: 2 })
    t.same({ a: [Buffer.of(1)] }, { a: [Buffer.of(2)] })
    t.same(new Set([1]), new Set([2]))
    t.same(new Box(1), new Box(2))`
  writeFileSync(join(dir, 'a.mjs'), program)
  const env = { ...process.env, NODE_PATH: join(ROOT, 'node_modules') }
  const { stdout } = spawnSync(process.execPath, ['a.mjs'], { cwd: dir, env, encoding: 'utf8' })
  t.same(stdout.match(/^(not )?ok/gm), ['ok', 'ok', ...Array<string>(6).fill('not ok')])
})

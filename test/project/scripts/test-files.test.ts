import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'

const { hasSlowCases, hasSlowSetup, isForRelease, isRandomized, needsOwnProcess, testFiles, usesRedis8 } = await import(
  new URL('../../../scripts/test-files.mjs', import.meta.url).href
)

// Put together here, or the runner would select this file too.
const importing = (names: string, path: string) => `import { ${names} } from '${path}.js'\n`
const FILES = {
  'test/seeded.ts': '',
  'test/random.ts': importing('Seeded,\n  seeded', './seeded') + importing('SLOW', './slow'),
  'test/reference.ts': importing('a', './pair') + ['process.env', 'REDIS8_SERVER'].join('.'),
  'test/pair.ts': importing('b', './reference') + "import './own-process.js'",
  'test/a/direct.test.ts': importing('SEED', '../seeded') + "import '../slow-setup.js'",
  'test/a/indirect.test.ts': importing('c', '../random') + importing('a', '../pair'),
  'test/b/dynamic.test.ts': "await import('../reference.js')",
  'test/b/constant.test.ts': importing('Seeded', '../seeded') + importing('d', '../../src/missing'),
}

t.test('files are selected by what they import, however indirectly', async t => {
  const root = tempDir(t)
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const those = (uses: (root: string, file: string) => boolean) =>
    testFiles(root, 'test').filter((file: string) => uses(root, file))
  t.same(testFiles(root, 'test/b'), ['test/b/constant.test.ts', 'test/b/dynamic.test.ts'])
  t.same(those(isRandomized), ['test/a/direct.test.ts', 'test/a/indirect.test.ts'])
  t.same(those(hasSlowSetup), ['test/a/direct.test.ts'])
  t.same(those(hasSlowCases), ['test/a/direct.test.ts', 'test/a/indirect.test.ts'])
  t.same(those(needsOwnProcess), ['test/a/indirect.test.ts', 'test/b/dynamic.test.ts'])
  t.same(those(usesRedis8), ['test/a/indirect.test.ts', 'test/b/dynamic.test.ts'])
})

t.test('the stored formats, crashes, failovers and the manual are tested in CI, not only for a release', async t => {
  const released = (folder: string) => testFiles(ROOT, folder).filter(isForRelease)
  for (const folder of ['test/fault', 'test/cluster', 'test/project/docs', 'test/project/examples']) {
    t.same(released(folder), [], folder)
  }
  t.same(released('test/compatibility'), [
    'test/compatibility/formats/rollback.test.ts',
    'test/compatibility/formats/rolling-upgrade.test.ts',
  ])
})

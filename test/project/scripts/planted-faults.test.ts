// The planted faults still fit the sources and the tests, and their runner chooses and judges test files rightly.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { byNearness, candidateFiles, nearFiles, needsBuild, runsOf } from '../../planted-faults/candidates.js'
import { gitApply } from '../../planted-faults/copy.js'
import { parseFault, readFaults } from '../../planted-faults/faults.js'
import { testVariables, type FileResult } from '../../planted-faults/processes.js'
import { judge } from '../../planted-faults/verdict.js'
import { ROOT } from '../../support/sources.js'

const candidates = candidateFiles()

t.test('every patch applies, and each of its Near paths holds a test that may catch it', async t => {
  for (const fault of readFaults()) {
    t.doesNotThrow(() => gitApply(ROOT, fault, '--check'), `${fault.name} applies`)
    const empty = fault.near.filter(path => nearFiles({ near: [path] }, candidates).length === 0)
    t.same(empty, [], `the Near paths of ${fault.name} hold tests`)
  }
})

t.test('a patch that no longer fits is refused', async t => {
  const [fault] = readFaults()
  const patch = fault.patch.replace(/^-(?!--)/m, '-stale')
  t.throws(() => gitApply(ROOT, { ...fault, patch }, '--check'), /does not apply/)
})

t.test('a patch names its mistake and its nearest tests, and changes one source file', async t => {
  const head = 'A sync is skipped.\nNear: test/a.test.ts test/b\n\n'
  const change = (file: string) => `--- a/${file}\n+++ b/${file}\n`
  const patch = head + change('src/a.ts')
  t.same(parseFault('x', patch), { name: 'x', near: ['test/a.test.ts', 'test/b'], file: 'src/a.ts', patch })
  t.throws(() => parseFault('x', `A sync is skipped.\n${change('src/a.ts')}`), /x must begin with/)
  for (const body of ['', change('native/src/a.cc'), change('test/a.ts'), change('src/a.ts') + change('src/b.ts')]) {
    t.throws(() => parseFault('x', head + body), /x must change one/)
  }
})

t.test('names select faults', async t => {
  const [, second] = readFaults()
  t.same(readFaults([second.name, second.name]), [second])
  t.throws(() => readFaults(['no-such-fault']), /has no no-such-fault\.patch/)
})

t.test("neither the project's checks nor the tests of a release can catch a fault", async t => {
  t.notMatch(candidates.join('\n'), /^test\/project\/|rolling-upgrade/m)
  t.match(candidates.join('\n'), /^client\/test\//m)
})

t.test('the Near tests come first, then those that import the file, then neighbours', async t => {
  const ordered = [
    'test/unit/base/log.test.ts',
    'test/server/erasure/model.test.ts',
    'test/unit/storage/wal/sync-group.test.ts',
    'test/unit/base/glob.test.ts',
    'test/unit/storage/wal/history.test.ts',
    'test/unit/storage/lock.test.ts',
    'test/unit/rdb/lzf.test.ts',
    'client/test/mailbox/lane.test.ts',
  ]
  const fault = { near: [ordered[0], 'test/server/erasure', 'test/unit/r'], file: 'src/storage/wal/sync-group.ts' }
  t.same(nearFiles(fault, ordered.toSorted()), ordered.slice(0, 2))
  t.same(byNearness(fault, ordered.toSorted()), ordered)
})

t.test('a file gets a quick run, a slow one or both, as in CI', async t => {
  const kinds = (name: string) => runsOf(`test/project/scripts/samples/${name}.ts`).map(({ cases }) => cases)
  t.same(['comparisons', 'marked', 'costly'].map(kinds), [['quick'], ['quick', 'slow'], ['slow']])
})

t.test('only a test that runs the patched code as a built program needs a build', async t => {
  const [server, library] = ['src/storage/store.ts', 'client/lua/worker/renew.lua']
  t.notOk(needsBuild('test/unit/base/glob.test.ts', server))
  t.ok(needsBuild('test/fault/crash.test.ts', server))
  t.ok(needsBuild('client/test/worker/chaos.test.ts', server))
  t.notOk(needsBuild('client/test/worker/worker.test.ts', library))
})

t.test('a test gets the reference servers, but no seed and no size', async t => {
  const given = { PATH: '/bin', REDIS8_SERVER: 'redis', SEED: '1', CRASH_ROUNDS: '50', LONG: '1', TEST_CASES: 'quick' }
  const { PATH, REDIS8_SERVER } = given
  t.same(testVariables(given, 'slow'), { PATH, REDIS8_SERVER, MILLRACE_VERIFY_CHECKPOINTS: '1', TEST_CASES: 'slow' })
})

t.test('a failure is a catch only if the file passes without the fault, and a long run only if it hangs', async t => {
  const [passes, fails] = [{ ms: 1 }, { ms: 1, failure: 'wrong' }]
  const verdictOf = (faulty: FileResult, afterMs: number, intact: FileResult) =>
    judge(
      'file',
      signal => sleep(afterMs, faulty, { signal }),
      async () => intact,
      10,
    )
  t.same(await verdictOf(passes, 0, { ms: 60_000 }), { kind: 'missed' })
  t.same(await verdictOf(fails, 0, { ms: 60_000 }), { kind: 'caught', failure: 'wrong' })
  t.same(await verdictOf(fails, 0, fails), { kind: 'broken', failure: 'wrong' })
  t.same(await verdictOf(passes, 600_000, passes), { kind: 'caught', failure: 'file > hangs' })
  t.same(await verdictOf(passes, 30, { ms: 60_000 }), { kind: 'missed' })
})

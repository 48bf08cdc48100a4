// Builds the programs of this directory with the patched LMDB, its assertions and the sanitizers, and runs them.

import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { SEED, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'

const ROUNDS = Number(process.env.LMDB_ROUNDS ?? 1)
/** Seeds that reach rare states. A change to the program's random choices needs new ones. */
const RARE_STATES = {
  'the allocator runs in the middle of a change to the free list': 20261133,
  'a large free list is saved again and again': 49,
  'a late reader names a commit whose record is loaded': 20261131,
  'error messages pile up': 20261134,
  'loose pages fill the dirty list': 1007,
}
/** For a few rounds, optimizing takes longer than it saves. */
const OPTIMIZATION = sized('-O0', '-O1')
const TIMEOUT_MS = 600_000 + ROUNDS * 10_000

t.setTimeout(TIMEOUT_MS)

function build(directory: string, names: readonly string[]): string {
  const copy = "await (await import('./scripts/install/patch-lmdb.mjs')).copyPatchedLmdb(process.argv[1])"
  execFileSync(process.execPath, ['--input-type=module', '--eval', copy, directory], { cwd: ROOT })
  const library = join(directory, 'dependencies/lmdb/libraries/liblmdb')
  const sources = names.map(name => join(ROOT, 'test/fault/lmdb-stress', name))
  // These are the definitions of lmdb's binding.gyp.
  const definitions = ['-DMDB_MAXKEYSIZE=0', '-DMDB_USE_ROBUST']
  const checks = ['-g1', '-fsanitize=address,undefined', '-fno-sanitize-recover=all']
  const flags = [...definitions, ...checks, OPTIMIZATION, '-w', '-pthread', `-I${library}`]
  const program = join(directory, 'stress')
  execFileSync('gcc', [...flags, ...sources, join(library, 'midl.c'), '-lstdc++', '-o', program])
  return program
}

t.test('LMDB agrees with a model, and each page is either used or free', SLOW, async t => {
  const seeds = [...Object.values(RARE_STATES), ...Array.from({ length: ROUNDS }, (_, i) => SEED + i)]
  const run = spawnSync(build(tempDir(t), ['stress.cc', 'internals.c']), [tempDir(t), ...seeds.map(String)], {
    // LMDB never frees its error messages.
    env: { ...process.env, ASAN_OPTIONS: 'detect_leaks=0' },
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    timeout: TIMEOUT_MS,
  })
  // The last line has the seed of the round that failed, or else the counts.
  const last = run.stdout.trim().split('\n').at(-1) ?? ''
  t.comment(last)
  if (!t.equal(run.signal ?? run.status, 0, 'every round passes', { stderr: run.stderr.slice(-6000) })) return
  const counts = JSON.parse(last) as Record<string, number>
  for (const [event, count] of Object.entries(counts)) t.ok(count > 0, `the rounds include ${event}`)
})

t.test('the list of free pages is right in a store of 8 TiB and more', SLOW, async t => {
  const firstPages = [1000, 2 ** 31 - 100, 3e9, 2 ** 32 - 100, 7e9]
  const output = execFileSync(build(tempDir(t), ['large-lists.c']), [SEED, ...firstPages].map(String), {
    env: { ...process.env, ASAN_OPTIONS: 'detect_leaks=0' },
    encoding: 'utf8',
  })
  t.equal(output, '0\n'.repeat(firstPages.length), 'no list is wrong')
})

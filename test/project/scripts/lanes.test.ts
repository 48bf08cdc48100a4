import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'

/** No task ends before three have started. */
const PROGRAM = `
  import { rmSync } from 'node:fs'
  import { inLanes } from './scripts/lanes.mjs'
  const full = Promise.withResolvers()
  let started = 0
  const task = () => {
    if (++started === 3) full.resolve()
    return full.promise
  }
  const ended = inLanes([task, task, task, task])
  console.log(started)
  rmSync(process.env.TEST_YIELD_FILE)
  await ended
  console.log(started)`

t.test('a run has one lane while the yield file exists, and then all', async t => {
  const file = join(tempDir(t), 'busy')
  writeFileSync(file, '')
  const options = { cwd: ROOT, env: { TEST_JOBS: '3', TEST_YIELD_FILE: file }, encoding: 'utf8' } as const
  t.equal(execFileSync(process.execPath, ['--input-type=module', '--eval', PROGRAM], options), '1\n4\n')
})

import { execFileSync } from 'node:child_process'
import t from 'tap'
import { ROOT } from '../../support/sources.js'

const PROGRAM = `
  import { inLanes } from './scripts/lanes.mjs'
  let started = 0
  const task = async () => void started++
  const ended = inLanes([task, task, task, task])
  console.log(started)
  await ended
  console.log(started)`

t.test('a run fills its lanes, and starts the other tasks as those end', async t => {
  const options = { cwd: ROOT, env: { TEST_JOBS: '3' }, encoding: 'utf8' } as const
  t.equal(execFileSync(process.execPath, ['--input-type=module', '--eval', PROGRAM], options), '3\n4\n')
})

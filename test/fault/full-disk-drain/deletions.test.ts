// A deletion works whatever has filled the disk.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { fullDiskRig, objectOf, text } from './rig.js'

t.setTimeout(900_000)
const ALLOW_OOM = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
const FILLERS: Record<string, (n: number) => string[]> = {
  'an allow-oom script': () => ['EVAL', ALLOW_OOM, '1', 'list', text(1000)],
  'XTENANT SET': () => ['XTENANT', 'SET', 'q', 'g', text(200), 'MAXPENDING', '5'],
}

for (const [name, filler] of Object.entries(FILLERS)) {
  t.test(`after ${name} has used up the reserve, a deletion frees space and the jobs run`, SLOW, async t => {
    const rig = await fullDiskRig(t)
    if (rig === undefined) return
    const { run } = rig
    await run('XGROUP CREATE q g 0 MKSTREAM; XCFGSET q GROUP g FAIRBY k; XJOBSET q g job')
    await run('XADD q 1 job a; XADD q 2 job b; XREADGROUP GROUP g c COUNT 1 STREAMS q >')
    await rig.fill(() => ['XADD', 'other', '*', 'v', text(5000)], 10)
    await rig.fill(filler, 20)
    t.equal(await run('XJOBDONE q g 1 result p'), 1)
    t.has(objectOf(await run('XJOBWAIT q a 0')), { state: 'done', 'result-lost': 1 })
    t.same(await run('XJOBENDED q 0 RESULTS 100'), [1, ['a'], [null]], 'a lost result is not an empty one')
    await rig.crash()
    await rig.recoversBy('DEL other')
    t.same(await run('XREADGROUP GROUP g c STREAMS q >'), [['q', [['2-0', ['job', 'b']]]]])
    rig.hasNotFailed()
  })
}

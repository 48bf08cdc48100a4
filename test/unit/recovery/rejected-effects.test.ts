import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import { RejectedEffects } from '../../../src/recovery/rejected-effects.js'
import { requestOf } from '../../../src/resp/request.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('there is a file only when something is set aside, and a second replay does not double it', async t => {
  const folder = tempDir(t)
  new RejectedEffects(folder, 6).finish()
  for (const file of [new RejectedEffects(folder, 7), new RejectedEffects(folder, 7)]) {
    for (const database of [0, 0, 2]) file.add(requestOf(['INCR', '\xff']), database)
    file.finish()
    const lines = ['SELECT 0', 'INCR \xff', 'INCR \xff', 'SELECT 2', 'INCR \xff']
    t.same(readFileSync(file.path), Buffer.concat(lines.map(line => requestOf(line.split(' ')).buffer)))
  }
  t.same(readdirSync(folder), ['set-aside-7.resp'])
})

// A checkpoint only deletes the pages that a removal has freed, so those pages must not make writers wait for it.

import t from 'tap'
import { CheckpointThread } from '../../../src/storage/checkpoint/checkpoint-thread.js'
import { startInProcess } from '../../support/in-process.js'
import '../../support/own-process.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const DIRTY_BYTES = 1 << 20
const ITEMS = 1500
const item = (i: number): string => String(i).padEnd(4000, 'x')

const CASES: [add: (i: number) => string[], remove: string[]][] = [
  [i => ['XADD', 'large', '*', 'f', item(i)], ['XTRIM', 'large', 'MAXLEN', '1']],
  [i => ['RPUSH', 'large', item(i)], ['LTRIM', 'large', '0', '0']],
  [i => ['ZADD', 'large', String(i), item(i)], ['ZREMRANGEBYRANK', 'large', '1', '-1']],
]

for (const [add, remove] of CASES) {
  await t.test(`writers go on during the checkpoint after a large ${remove[0]}`, SLOW, async t => {
    const { server, connect } = await startInProcess(t, tempDir(t), { checkpointDirtyBytes: DIRTY_BYTES })
    const client = await connect()
    await client.lines(Array.from({ length: ITEMS }, (_, i) => add(i).join(' ')))
    await client.text('SAVE')

    const { send } = CheckpointThread.prototype
    let commit: () => void
    const isCommitHeld = new Promise<void>(resolve => {
      CheckpointThread.prototype.send = function (batch, next, ...rest) {
        if (next !== 'commit') return send.call(this, batch, next, ...rest)
        CheckpointThread.prototype.send = send
        commit = () => send.call(this, batch, next, ...rest)
        resolve()
      }
    })
    await client.text(...remove)
    await isCommitHeld
    const { durability } = server
    if (t.notOk(durability.congested, 'the removal holds no writer back')) {
      await client.text('RPUSH', 'small', 'a')
      t.notOk(durability.congested)
      await client.text('RPUSH', 'new', ...Array.from({ length: 600 }, (_, i) => item(i)))
      t.ok(durability.congested, 'new data of twice the limit still does')
    }
    commit!()
    await client.text('SAVE')
    t.notOk(durability.congested)
  })
}

// Entries that are removed before a checkpoint is due are never written to the store.

import t from 'tap'
import { startNode } from '../../../server/replication/harness.js'
import { SLOW } from '../../../support/slow.js'

const ENTRIES = 6000
const BODY = 'x'.repeat(1000)

for (const [name, commands, isRolling] of [
  ['capped', (n: number) => [`XADD s${n % 3} MAXLEN ~ 100 ${n} f ${BODY}`], true],
  ['deleted once read', (n: number) => [`XADD s ${n} f ${BODY}`, `XDEL s ${Math.max(n - 100, 0)}`], true],
  ['kept', (n: number) => [`XADD s${n % 3} ${n} f ${BODY}`], false],
] as const) {
  t.test(`6 MB of entries that are ${name}, with a limit of 4 MiB on dirty data`, SLOW, async t => {
    const { say, server } = await startNode(t, { checkpointDirtyBytes: 4 << 20, checkpointInterval: 3600 })
    for (let from = 1; from <= ENTRIES; from += 50) {
      await say(...Array.from({ length: 50 }, (_, i) => commands(from + i)).flat())
    }
    const { checkpoints, checkpointRunning } = server.durability.figures()
    t.equal(checkpoints + checkpointRunning === 0, isRolling)
    t.equal(await say('DEBUG DIGEST'), (await say('DEBUG LOADAOF', 'DEBUG DIGEST')).slice('OK '.length))
  })
}

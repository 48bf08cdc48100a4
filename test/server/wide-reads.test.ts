// What a read of many streams costs beside its entries.

import t from 'tap'
import { startInProcess } from '../support/in-process.js'
import { tempDir } from '../support/temp-dir.js'

const STREAMS = 600
const keys = Array.from({ length: STREAMS }, (_, i) => `s${i}`)
const FILL = `
  for i = 0, ${STREAMS - 1} do
    for _ = 1, 100 do redis.call('XADD', 's' .. i, '*', 'f', string.rep('v', 150)) end
  end`

const client = await (await startInProcess(t, tempDir(t))).connect()
await client.text('EVAL', FILL, 0)

for (const [title, options, isInMulti] of [
  ['XREADGROUP', [], false],
  ['XREADGROUP in MULTI', [], true],
  ['XREADGROUP with CLAIM', ['CLAIM', 0], false],
] as const) {
  t.test(`${title} does not ask the kernel for free memory at each stream`, async t => {
    await client.lines(keys.flatMap(key => [`XGROUP DESTROY ${key} g`, `XGROUP CREATE ${key} g 0`]))
    const checks = t.capture(process, 'constrainedMemory', process.constrainedMemory)
    if (isInMulti) await client.text('MULTI')
    const request = ['XREADGROUP', 'GROUP', 'g', 'c', ...options, 'STREAMS', ...keys, ...keys.map(() => '>')]
    const read = await client.text(...request)
    const reply = isInMulti ? await client.text('EXEC') : read
    const { length } = checks()
    const entries = reply.match(/^f\r$/gm)!.length
    // Outside a transaction, the streams share the bound on a delivery.
    t.ok(
      isInMulti ? entries === 100 * STREAMS : entries > 40 * STREAMS && entries % STREAMS === 0,
      `${entries} entries`,
    )
    t.ok((length > 0 || !isInMulti) && length < STREAMS / 10, `${length} checks`)
  })
}

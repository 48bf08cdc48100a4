// Stream reads that must be built in memory are refused, unchanged, when they would not fit.

import t from 'tap'
import { startInProcess } from '../support/in-process.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'

t.test('reads in a script without free memory', SLOW, async t => {
  const client = await (await startInProcess(t, tempDir(t))).connect()
  await client.text('EVAL', "for i = 1, 60 do redis.call('XADD', 's', i, 'f', ('x'):rep(100000)) end", 0)
  await client.lines(['XADD a 1 f v', 'XGROUP CREATE a g 0', 'XGROUP CREATE s g 0'])
  t.capture(process, 'constrainedMemory', () => 1)
  const script = 'return redis.pcall(unpack(ARGV))'
  const headOf = async (line: string) => (await client.text('EVAL', script, 0, ...line.split(' '))).slice(0, 4).trim()
  const read = 'XREADGROUP GROUP g c'
  for (const line of ['XRANGE s - +', 'XREVRANGE s + -', 'XREAD STREAMS s 0', `${read} NOACK STREAMS a s > >`]) {
    t.equal(await headOf(line), '-OOM', line)
  }
  for (const line of ['XRANGE s 7 7', 'XREAD STREAMS s 59', 'XREAD MAXSIZE 9 STREAMS s 0', `${read} STREAMS a s > 0`]) {
    t.match(await headOf(line), line.startsWith(read) ? '*2' : '*1', line)
  }
  t.match((await client.lines([`${read} STREAMS s >`]))[0].slice(0, 30), '*60', 'a streamed reply has no limit')
  for (const line of ['XRANGE s - +', 'XREVRANGE s + -', 'XREAD STREAMS s 0']) {
    const [[alone], [, , inTransaction]] = [await client.lines([line]), await client.lines(['MULTI', line, 'EXEC'])]
    t.ok(alone.length > 6e6 && inTransaction === `*1\r\n${alone}`, `a transaction streams ${line}`)
  }
  t.equal(await headOf(`${read} STREAMS s 0`), '-OOM')
  t.equal(await headOf(`${read} STREAMS s 58`), '*1')
  const ids = Array.from({ length: 60 }, (_, i) => i + 1).join(' ')
  const claims = ['XAUTOCLAIM s g d 0 0', `XCLAIM s g d 0 ${ids}`, `${read} CLAIM 0 STREAMS s >`]
  for (const line of [...claims, 'XINFO STREAM s FULL COUNT 0']) t.equal(await headOf(line), '-OOM', line)
  t.equal(await headOf('XPENDING s g - + 1 d'), '*0', 'a refused claim takes nothing')
  for (const line of ['XAUTOCLAIM s g d 3600000 0', 'XAUTOCLAIM s g d 0 59']) t.equal(await headOf(line), '*3', line)
})

// Each record that a delivery reads fails in turn. The command must then change nothing, or send all that it has taken.

import t from 'tap'
import { RowStatus } from '../../src/native/row-file.js'
import { emptyKernelCache } from '../support/cold-device.js'
import '../support/own-process.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { TimerFixture } from './delivery/timer-fixture.js'

t.setTimeout(300_000)
const device = emptyKernelCache(t)
const READ = 'XREADGROUP GROUP g'
const SCATTERED = '5-0 300-0 700-0 1100-0'
const FAILURES_MAX = 12

/** A name, a command on the streams `a`, `b` and `large`, and what runs before it. */
const CASES: [string, string, string?][] = [
  ['new entries', `${READ} ann COUNT 3 STREAMS a >`],
  ['a new consumer', `${READ} new COUNT 200 STREAMS a >`],
  ['two streams', `${READ} ann COUNT 10 STREAMS a b > >`],
  ['one stream twice', `${READ} ann COUNT 100 STREAMS a a > >`],
  ['a reply in windows', `${READ} ann STREAMS large >`],
  ['a reply in windows, with NOACK', `${READ} ann NOACK STREAMS large >`],
  ['a reply in windows, beside another stream', `${READ} ann STREAMS large b > >`],
  ['pending entries again', `${READ} new COUNT 300 STREAMS a >`, 'XGROUP SETID a g 0'],
  ['CLAIM', `${READ} new COUNT 1300 CLAIM 0 STREAMS a >`],
  ['history', `${READ} ann COUNT 300 STREAMS a b 0 0`],
  ['under a policy', `${READ} ann COUNT 10 STREAMS a b > >`, 'XCFGSET b GROUP g MAXPENDING 1205'],
  ['XCLAIM', `XCLAIM a g new 0 ${SCATTERED} 1500-0 FORCE LASTID 1400-0`],
  ['XCLAIM with repeated IDs', `XCLAIM a g new 0 5-0 5-0 ${SCATTERED} 1500-0 1500-0 FORCE`],
  ['XAUTOCLAIM', 'XAUTOCLAIM a g new 0 0 COUNT 600'],
  ['XGROUP DELCONSUMER', 'XGROUP DELCONSUMER a g ann'],
]

const f = await TimerFixture.start(t, {
  packedMaxBytes: 0,
  appendfsync: 'no',
  pageCacheBytes: 16 << 20,
  enableDebugCommand: 'yes',
})
await f.run('XGROUP CREATE small g 0 MKSTREAM; XGROUP CREATE model g 0 MKSTREAM')
await f.repeat(1600, `XADD small #-0 f ${'x'.repeat(100)}`)
for (let i = 0; i < 12; i++) await f.run(`${READ} ${i % 2 ? 'ann' : 'bob'} COUNT 100 STREAMS small >`)
await f.repeat(16, `XADD model #-0 f ${'y'.repeat(300_000)}`)

const keysOf = (command: string): string[] => ['a', 'b', 'large'].filter(key => command.split(' ').includes(key))
const lagOf = async (key: string): Promise<number> => Number(((await f.run(`XINFO GROUPS ${key}`)) as any)[0][11])
const state = async (keys: string[]) => ({
  lags: await Promise.all(keys.map(lagOf)),
  digests: await f.run(`DEBUG DIGEST-VALUE ${keys.join(' ')}`),
})

async function copyAnew(keys: string[], before: string | undefined): Promise<void> {
  for (const key of keys) await f.run(`COPY ${key === 'large' ? 'model' : 'small'} ${key} REPLACE`)
  if (before !== undefined) await f.run(before)
}

/** Runs the command on cold streams, while the read of the `failing`th record fails. */
async function attempt(command: string, failing: number) {
  await device.idle()
  await unloadEverything(f.server)
  device.clear()
  const names: string[] = []
  device.failure = name => {
    if (!names.includes(name)) names.push(name)
    return names[failing] === name ? RowStatus.Unreadable : undefined
  }
  const reply: any = await f.run(command).catch(error => error)
  await device.idle()
  device.failure = () => undefined
  return { reply, reads: names.length }
}

for (const [name, command, before] of CASES) {
  await t.test(name, name === 'two streams' ? {} : SLOW, async t => {
    t.setTimeout(300_000)
    const keys = keysOf(command)
    await copyAnew(keys, before)
    const old = await state(keys)
    const { reads } = await attempt(command, -1)
    let [errors, hasChanged] = [0, true]
    for (let failing = 0; failing < reads; failing += Math.ceil(reads / FAILURES_MAX)) {
      if (hasChanged) await copyAnew(keys, before)
      const { reply } = await attempt(command, failing)
      hasChanged = !(reply instanceof Error)
      if (reply instanceof Error) {
        errors++
        t.match(reply.message, /^CORRUPT /)
        t.same(await state(keys), old, `read ${failing} fails, and nothing changes`)
      } else if (command.endsWith('>') && !command.includes('CLAIM')) {
        const sent = (key: string) => reply.flatMap(([from, entries]: any) => (from === key ? entries : [])).length
        const lags = await Promise.all(keys.map(lagOf))
        t.same(
          old.lags.map((lag, i) => lag - lags[i]),
          keys.map(sent),
          `read ${failing} fails, and all that was taken is sent`,
        )
      }
    }
    t.ok(errors > 0, 'some reads were needed')
  })
}

await t.test('a long read with NOACK loses nothing to a trim between its steps', async t => {
  await f.run('COPY model large REPLACE')
  await unloadEverything(f.server)
  const other = f.connect()
  let entries: unknown[] | undefined
  const read = f.run(`${READ} ann NOACK STREAMS large >`).then((reply: any) => (entries = reply[0][1]))
  while (entries === undefined) await other.call('XTRIM', 'large', 'MAXLEN', 0, 'ACKED')
  t.equal((await read).length, 16)
  t.equal(await lagOf('large'), 0)
})

await t.test('a long read leaves alone what an earlier ID of the same stream reads', async t => {
  await f.run('COPY model large REPLACE')
  const [[, history], [, fresh]]: any = await f.run(`${READ} ann STREAMS large large 0 >`)
  t.same([history.length, fresh[0][0]], [0, '1-0'])
})

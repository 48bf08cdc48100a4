// What claims, sweeps and history reads take from the disk, and that they have verified all of it before they commit.

import t from 'tap'
import { ReplyError } from '../../src/base/errors.js'
import { CommandRunner } from '../../src/exec/command-runner.js'
import { ExecContext } from '../../src/exec/context.js'
import { RowStatus } from '../../src/native/row-file.js'
import { PageTree } from '../../src/storage/btree/page-tree.js'
import { numberedKey } from '../../src/storage/row.js'
import { emptyKernelCache } from '../support/cold-device.js'
import '../support/own-process.js'
import { RespClient } from '../support/resp-client.js'
import { sized } from '../support/seeded.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { TimerFixture } from './delivery/timer-fixture.js'

t.setTimeout(300_000)
const device = emptyKernelCache(t)
const f = await TimerFixture.start(t, {
  packedMaxBytes: 0,
  appendfsync: 'no',
  pageCacheBytes: 16 << 20,
  enableDebugCommand: 'yes',
})
const HOUR_MS = 3_600_000
const idsOf = (count: number, step = 1): string[] => Array.from({ length: count }, (_, i) => `${(i + 1) * step}-0`)

/** Entries 1-0 to `count`-0, all pending with ann. */
async function deliver(key: string, count: number, bytes: number): Promise<void> {
  const add = `for i = 1, ${count} do redis.call('XADD', KEYS[1], i .. '-0', 'f', string.rep('x', ${bytes})) end`
  await f.run(`XGROUP CREATE ${key} g 0 MKSTREAM`)
  await f.client.eval(add, 1, key)
  // This client does not parse the reply.
  const reader = await RespClient.connect(f.server.tcpPort)
  while ((await reader.text('XREADGROUP', 'GROUP', 'g', 'ann', 'STREAMS', key, '>')) !== '*-1\r\n');
  reader.close()
}

/** Makes everything cold. Returns what the names of the stream's pages of entries contain, before their number. */
async function coolDown(key: string): Promise<string> {
  const { treeId } = (f.server.keyspace.database(0).peek(key)!.value as any).entries
  await device.idle()
  await unloadEverything(f.server)
  for (let i = 0; i < 2; i++) f.server.keyspace.rows.windows!.sweep()
  device.clear()
  return numberedKey(treeId, 0).toString('hex').slice(0, -8)
}

await t.test('a sweep reads no entry for pending entries that lie scattered among acknowledged ones', async t => {
  await deliver('scattered', 3000, 500)
  await f.run(
    `XACK scattered g ${idsOf(3000)
      .filter((_, i) => (i + 1) % 30 > 0)
      .join(' ')}`,
  )
  const sweep = async (idleMs: number) => {
    const tree = await coolDown('scattered')
    const reply = await f.run(`XAUTOCLAIM scattered g bob ${idleMs} 0 JUSTID`)
    await device.idle()
    const names = [...device.fetched, ...device.blocking, ...device.readAhead]
    return { reply, pages: new Set(names.filter(name => name.startsWith(`4:${tree}`) || name.startsWith(tree))).size }
  }
  t.same(await sweep(HOUR_MS), { reply: ['0-0', [], []], pages: 0 })
  await f.run('XTRIM scattered MINID 65; XDEL scattered 90-0')
  const { reply, pages } = await sweep(HOUR_MS)
  t.same(reply, ['0-0', [], ['30-0', '60-0', '90-0']])
  t.ok(pages > 0 && pages <= 2, `${pages} pages, up to the deleted entry`)
  await f.run('XDEL scattered 2970-0')
  t.same((await sweep(HOUR_MS)).reply, ['0-0', [], ['2970-0']])
})

await t.test('a long search for idle entries lets other clients run', SLOW, async t => {
  t.setTimeout(300_000)
  // The PEL has 350 pages at least, which is more than any of the bounds.
  const count = sized(80_000, 120_000)
  await deliver('long', count, 1)
  let [pages, pagesMax] = [new Set<object>(), 0]
  const { page } = PageTree.prototype
  const { run } = CommandRunner.prototype
  t.teardown(() => void ((PageTree.prototype.page = page), (CommandRunner.prototype.run = run)))
  PageTree.prototype.page = function (node, ...rest) {
    pagesMax = Math.max(pagesMax, pages.add(node).size)
    return page.call(this, node, ...rest)
  }
  CommandRunner.prototype.run = function (...args) {
    pages = new Set()
    return run.apply(this, args)
  }
  const holds = async (command: string, expected: unknown, max: number): Promise<void> => {
    pagesMax = 0
    t.same(await f.run(command), expected, command)
    t.ok(pagesMax <= max, `${pagesMax} pages in one run`)
  }
  await holds(`XAUTOCLAIM long g bob ${HOUR_MS} 0 COUNT 100000`, ['0-0', [], []], 5)
  await holds(`XAUTOCLAIM long g bob ${HOUR_MS} 0 COUNT 100`, ['0-0', [], []], 5)
  // Each page of the PEL keeps the time of a deleted consumer's entry as its bound.
  const scattered = idsOf(count / 100, 100).join(' ')
  const loosen = `XCLAIM long g old 0 ${scattered} TIME 1 FORCE JUSTID; XGROUP DELCONSUMER long g old`
  await f.run(loosen)
  await holds(`XPENDING long g IDLE ${HOUR_MS} - + 10`, [], 30)
  await f.run(loosen)
  await holds(`XREADGROUP GROUP g bob CLAIM ${HOUR_MS} STREAMS long >`, null, 30)
  await f.run(`${loosen}; XCLAIM long g ann 0 ${count - 1}-0 TIME 1 JUSTID`)
  await holds(`XAUTOCLAIM long g bob ${HOUR_MS} 0 JUSTID`, ['0-0', [`${count - 1}-0`], []], 300)
  await f.run(`XDEL long ${count - 2}-0`)
  await holds(`XAUTOCLAIM long g bob ${HOUR_MS} 0 COUNT 100000`, ['0-0', [], [`${count - 2}-0`]], 300)
  await f.run('DEL long')
})

await t.test('XCLAIM with repeated IDs is refused as a whole, or claims each time', async t => {
  await deliver('repeats', 3, 1)
  const claim = 'XCLAIM repeats g bob 0 1-0 2-0 1-0 1-0'
  const { reserveEffects } = ExecContext.prototype
  t.teardown(() => void (ExecContext.prototype.reserveEffects = reserveEffects))
  const digest = await f.run('DEBUG DIGEST-VALUE repeats')
  let reply: any
  for (let granted = 0; !Array.isArray(reply); granted++) {
    t.same(await f.run('DEBUG DIGEST-VALUE repeats'), digest)
    let left = granted
    ExecContext.prototype.reserveEffects = function (bytes) {
      if (left-- <= 0) throw new ReplyError('MISCONF no room')
      reserveEffects.call(this, bytes)
    }
    reply = await f.run(claim).catch(error => error)
    ExecContext.prototype.reserveEffects = reserveEffects
  }
  t.same(
    reply.map(([id]) => id),
    ['1-0', '2-0', '1-0', '1-0'],
  )
  t.same(await f.run('XPENDING repeats g - + 2'), [
    ['1-0', 'bob', 0, 4],
    ['2-0', 'bob', 0, 2],
  ])
  t.same(await f.run('XCLAIM repeats g ann 0 1-0 1-0 IDLE 50 JUSTID'), ['1-0', '1-0'])
  t.same(await f.run('XCLAIM repeats g bob 10 1-0 1-0 JUSTID'), ['1-0'], 'the first claim ends its idle time')
})

await t.test('a long reply is committed only as far as it has been verified', SLOW, async t => {
  t.setTimeout(300_000)
  await deliver('large', 70, 300_000)
  const digests = [String(await f.run('DEBUG DIGEST-VALUE large'))]
  const hasChanged = async (): Promise<boolean> => {
    digests.push(String(await f.run('DEBUG DIGEST-VALUE large')))
    return digests.at(-1) !== digests.at(-2)
  }
  const attempt = async (command: string, fails: boolean) => {
    const lastPageNo = (f.server.keyspace.database(0).peek('large')!.value as any).entries.tree.last().pageNo
    const lastPage = `4:${await coolDown('large')}${lastPageNo.toString(16).padStart(8, '0')}`
    device.failure = name => (fails && name === lastPage ? RowStatus.Unreadable : undefined)
    const reply: any = await f.run(command).catch(error => error)
    await device.idle()
    device.failure = () => undefined
    const { blocking } = device
    device.clear()
    return { reply, blocking }
  }
  const history = 'XREADGROUP GROUP g ann STREAMS large 0'
  const commands: [string, number, (reply: any) => unknown[]][] = [
    [`XCLAIM large g ann 0 ${idsOf(70).join(' ')}`, 70, reply => reply],
    // These entries fit one delivery.
    ['XAUTOCLAIM large g ann 0 46', 25, reply => reply[1]],
    [history, 70, reply => reply[0][1]],
  ]
  for (const [command, count, entriesOf] of commands) {
    const failed = await attempt(command, true)
    t.match([failed.reply.message, await hasChanged()], [/^CORRUPT /, false], command.slice(0, 10))
    const { reply, blocking } = await attempt(command, false)
    t.same([entriesOf(reply).length, blocking, await hasChanged()], [count, [], true])
  }
  await f.run('CONFIG SET stream-step-entries 20')
  const { reply } = await attempt(history, true)
  const counts = ((await f.run('XPENDING large g - + 70')) as number[][]).map(row => row[3])
  t.equal(reply[0][1].length, 69, 'steps send what they have taken')
  t.same(counts, [...Array(45).fill(4), ...Array(24).fill(5), 4])
})

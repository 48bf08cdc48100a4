// XSCAN of a long stream on the disk: who does the work, and what bounds a call.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import type { ConfigValues } from '../../../src/config/config.js'
import { EntryFilter } from '../../../src/native/entry-filter.js'
import { Table } from '../../../src/storage/row.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import '../../support/own-process.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'
import { damage, flip } from '../cli/admin/damage.js'
import { startNode } from '../replication/harness.js'
import { entriesOf, scanAll, scanOnce } from './scan-model.js'

const MIB = 1 << 20
const ENTRIES = 6000
const RARE = ['1000-0', '2000-0', '3000-0', '4000-0', '5000-0', '6000-0']

/** The field `n` of entry i is i modulo 1000. */
async function withLog(t: Test, values: Partial<ConfigValues> = {}, entries = ENTRIES): ReturnType<typeof startNode> {
  const node = await startNode(t, { appendfsync: 'no', ...values })
  const filler = 'x'.repeat(1000)
  await node.client.lines(Array.from({ length: entries }, (_, i) => `XADD s ${i + 1} n ${(i + 1) % 1000} p ${filler}`))
  await unloadEverything(node.server)
  return node
}

t.test('reader threads read each page once and search it, and none is cached', async t => {
  const { server, client } = await withLog(t)
  const device = emptyKernelCache(t)
  const matchedHere = t.capture(EntryFilter.prototype, 'mark', EntryFilter.prototype.mark)
  for (const bounds of ['- +', '- +', '+ - REV']) {
    device.clear()
    const pages = await scanAll(client, `s ${bounds} WHERE n 0 IDSONLY`.split(' '))
    t.same(pages, [[null, bounds.endsWith('REV') ? RARE.toReversed() : RARE]])
    t.same(device.blocking, [])
    const read = [...device.fetched, ...device.readAhead].filter(name => name.startsWith(`${Table.Pages}:`))
    t.ok(read.length > 300 && read.length === new Set(read).size, `${read.length} pages were read`)
    t.equal(server.keyspace.rows.windows!.bytes, 0)
  }
  t.ok(matchedHere().length <= 3, 'at most the last page is in memory')
  t.ok(server.keyspace.rows.cache.bytesUsed < MIB / 4)
  device.clear()
  await scanOnce(client, 's', '-', '+', 'COUNT', 1)
  await device.idle()
  t.ok(device.fetched.length + device.readAhead.length < 50, 'a call that soon has its matches reads little')
})

t.test('a call examines and returns a bounded number of bytes', SLOW, async t => {
  const { client } = await withLog(t)
  const [next, none] = await scanOnce(client, ...`s - +${' WHERE n absent'.repeat(32)}`.split(' '))
  t.same(none, [])
  t.ok(parseInt(next!) > 900 && parseInt(next!) < 2200, `it goes on at ${next}`)
  const pages = await scanAll(client, ['s', '-', '+', 'COUNT', '1000000'])
  t.equal(entriesOf(pages).length, ENTRIES)
  t.ok(pages.every(([, { length }]) => length < 1100))
  const [, , atomic] = await client.lines(['MULTI', 'XSCAN s - + WHERE n absent', 'EXEC'])
  t.match(atomic, /^\*1\r\n\*2\r\n\$\d\r\n\d{3,4}-\d\r\n\*0\r\n$/)
})

t.test('a script scans a stream, also after a write, and holds few windows', SLOW, async t => {
  const { server, client } = await withLog(t, { pageCacheBytes: 8 * MIB })
  let heldMax = 0
  const { mark } = EntryFilter.prototype
  t.capture(EntryFilter.prototype, 'mark', function (this: EntryFilter, ...args: Parameters<typeof mark>) {
    heldMax = Math.max(heldMax, server.keyspace.rows.windows!.bytes)
    return mark.apply(this, args)
  })
  const loop = `local from, found = '-', 0
    while from do
      local page = redis.call('XSCAN', 's', from, '+', 'WHERE', 'n', '0')
      from, found = page[1], found + #page[2]
    end
    return found`
  for (const script of [loop, `redis.call('SET', 'k', 1) ${loop}`])
    t.equal(await client.text('EVAL', script, 0), ':6\r\n')
  t.ok(heldMax > 0 && heldMax <= 3 * MIB, `${heldMax} bytes in windows`)
})

t.test('scans with other filters share a stream and few windows, and pages with deletions', SLOW, async t => {
  const { server, client, connect } = await withLog(t, { pageCacheBytes: 4 * MIB })
  await client.lines(Array.from({ length: 100 }, (_, i) => `XDEL s ${2000 + 20 * i + 19}`))
  await unloadEverything(server)
  const scan = async (n: number): Promise<void> => {
    const isReverse = n % 2 === 1
    const line = `s ${isReverse ? '+ - REV' : '- +'} WHERE n ${n} IDSONLY`
    const ids = RARE.map(id => `${parseInt(id) - 1000 + n}-0`)
    t.same(entriesOf(await scanAll(await connect(), line.split(' '))), isReverse ? ids.reverse() : ids)
  }
  await Promise.all([1, 2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11].map(scan))
})

t.test('a call outlasts the deletion of its key, and the loss of its client', SLOW, async t => {
  const { server, connect, say } = await withLog(t)
  const device = emptyKernelCache(t)
  const leaving = await connect()
  device.duringFetch = async () => void (device.fetched.length > 20 && leaving.close())
  await t.rejects(scanOnce(leaving, 's', '-', '+', 'WHERE', 'n', 0), /connection closed/)
  await until('the windows are given back', () => server.keyspace.rows.windows!.bytes === 0)
  device.clear()
  let deletion: Promise<string> | undefined
  device.duringFetch = async () => {
    if (device.fetched.length + device.readAhead.length > 100) await (deletion ??= say('DEL s'))
  }
  const [next, ids] = await scanOnce(await connect(), 's', '-', '+', 'WHERE', 'n', 1, 'IDSONLY')
  await deletion
  t.same([next, ids[0], ids.length < RARE.length], [null, '1-0', true])
})

t.test('a corrupt page fails only the calls that reach it', SLOW, async t => {
  const first = await withLog(t, { packedMaxBytes: 0 }, 1000)
  await first.server.close({ save: true })
  await damage(join(first.dir, 'store'), Table.Pages, key => key.readUInt32BE(6) === 30, flip)
  const { client } = await startNode(t, {}, first.dir)
  for (const bounds of ['- +', '+ - REV'])
    await t.rejects(scanAll(client, `s ${bounds} WHERE n absent`.split(' ')), /CORRUPT/)
  t.equal(entriesOf(await scanAll(client, ['s', '-', '400'])).length, 400)
  t.equal(entriesOf(await scanAll(client, ['s', '500', '+'])).length, 501)
})

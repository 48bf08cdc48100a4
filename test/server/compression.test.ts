// COMPRESSION decides the codec of a stream's new pages, and everything that reads or copies pages takes both codecs.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { using } from '../../src/base/using.js'
import { backupTool, restoreTool } from '../../src/cli/admin/backup.js'
import { checkTool } from '../../src/cli/admin/check.js'
import { compactTool } from '../../src/cli/admin/compact.js'
import { dumpStreamTool } from '../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../src/cli/admin/stream-load.js'
import { Environment } from '../../src/storage/lmdb/environment.js'
import { PAGE_KIND } from '../../src/storage/pages/page.js'
import { PAGE_HEADER } from '../../src/storage/pages/page-row.js'
import { occupiedBytes, Table } from '../../src/storage/row.js'
import { addsOf, eventOf } from '../support/events.js'
import { seeded } from '../support/seeded.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'
import { damage, flip } from './cli/admin/damage.js'
import { runTool } from './cli/admin/tool-run.js'
import { caughtUp, startNode } from './replication/harness.js'
import type { Node } from './replication/harness.js'

const random = seeded()
const COUNT = 1000
const ADDS = addsOf(random, 's', COUNT)
const ENTRIES = ADDS.map(add => add.slice('XADD s '.length)).join(' ')

interface Stored {
  /** Sorted, and joined by spaces. */
  readonly codecs: string
  readonly bytes: number
  readonly keys: Buffer[]
}

/** Stops the node with a checkpoint, and describes its pages of entries. */
async function storedBy(node: Node): Promise<Stored> {
  await node.server.close({ save: true })
  return storedIn(node.dir)
}

function storedIn(dir: string): Promise<Stored> {
  return using(new Environment(join(dir, 'store'), 'read'), environment => {
    const isOfEntries = (key: Buffer): boolean =>
      environment.read(Table.Pages, key)![PAGE_HEADER.KIND] === PAGE_KIND.wire
    const keys = Array.from(environment.keys(Table.Pages)).filter(isOfEntries)
    const forms = keys.map(key => environment.formOf(key)!)
    const codecs = [...new Set(forms.flatMap(({ compression }) => compression ?? []))].sort().join(' ')
    return { codecs, bytes: forms.reduce((sum, { bytes }) => sum + occupiedBytes(bytes), 0), keys }
  })
}

/** A node whose stream `s` has ENTRIES. */
async function filledNode(t: Test, ...setUp: string[]): Promise<Node> {
  const node = await startNode(t, { packedMaxBytes: 0 })
  await node.say('XGROUP CREATE s g 0 MKSTREAM', ...setUp, ...ADDS)
  return node
}

const zstdNode = (t: Test): Promise<Node> => filledNode(t, 'XCFGSET s COMPRESSION ZSTD')
const hasEntries = async (node: Node, key = 's'): Promise<boolean> => (await node.say(`XRANGE ${key} - +`)) === ENTRIES
const shareOf = ({ bytes }: Stored): number => bytes / (COUNT * 1000)

t.test('the setting is shown, inherited, overridden and cleared, and a wrong one changes nothing', async t => {
  const node = await startNode(t)
  const after = async (command: string): Promise<string> =>
    /compression (\w+)/.exec(await node.say(command, 'XCFGGET e:1'))![1]
  t.equal(await after('XADD e:1 * n 1'), 'nil')
  t.equal(await after('XPREFIXSET e: COMPRESSION zstd'), 'zstd')
  t.match(await node.say('XPREFIXGET e:'), 'compression zstd')
  t.equal(await after('XCFGSET e:1 COMPRESSION LZ4'), 'lz4')
  t.match(await node.say('XCFGSET e:1 COMPRESSION gzip'), /^-ERR COMPRESSION .*LZ4.*ZSTD/i)
  t.equal(await after('XCFGSET e:1 COMPRESSION'), 'lz4')
  t.equal(await after('XCFGSET e:1 COMPRESSION NONE'), 'zstd')
  t.equal(await after('XPREFIXSET e: COMPRESSION NONE'), 'nil')
})

t.test('pages are filled under both codecs, and read back cold', async t => {
  const shares: number[] = []
  for (const codec of ['lz4', 'zstd']) {
    const node = await filledNode(t, `XPREFIXSET s COMPRESSION ${codec}`)
    const stored = await storedBy(node)
    t.equal(stored.codecs, codec)
    shares.push(shareOf(stored))
    const again = await startNode(t, {}, node.dir)
    const [, , id, ...fields] = ADDS[700].split(' ')
    t.equal(await again.say(`XSCAN s - + CONTAINS ${fields[1].slice(0, 40)}`), `nil ${id} ${fields.join(' ')}`)
    t.ok(await hasEntries(again))
    t.equal(await again.say('XREADGROUP GROUP g c STREAMS s >'), `s ${ENTRIES}`)
  }
  t.ok(shares[0] < 0.42 && shares[1] < 0.26, `shares of the payload: ${shares}`)
})

t.test('a stream with both codecs is read, trimmed and deleted from as one', SLOW, async t => {
  let node = await startNode(t, { enableDebugCommand: 'yes' })
  const model: string[] = []
  for (const [round, codec] of ['ZSTD', 'LZ4', 'ZSTD', 'NONE'].entries()) {
    const adds = addsOf(random, 's', 300, 1000 * round + 1)
    adds.push(`XADD s ${1000 * round + 999}-0 event ${eventOf(random, 60_000)}`)
    await node.say(adds[0], `XCFGSET s COMPRESSION ${codec}`, ...adds.slice(1))
    model.push(...adds.map(add => add.slice('XADD s '.length)))
    const deleted = [0, 1, 2].map(() => model.splice(random.below(model.length), 1)[0].split(' ')[0])
    model.splice(0, 33)
    await node.say(`XDEL s ${deleted.join(' ')}`, `XTRIM s MAXLEN ${model.length}`)
    t.equal((await storedBy(node)).codecs.includes('zstd'), true)
    node = await startNode(t, {}, node.dir)
    t.ok((await node.say('XREVRANGE s + -')) === model.toReversed().join(' '), `after ${codec}`)
  }
  t.equal((await storedBy(node)).codecs, 'lz4 zstd')
  t.equal((await runTool(checkTool, node.dir)).status, 0)
})

t.test(
  'compact brings old pages to the setting in both directions, and leaves them alone afterwards',
  SLOW,
  async t => {
    // The stream begins packed, so its first pages are chunks.
    let node = await startNode(t)
    await node.say(...ADDS.slice(0, 50), 'SAVE', ...ADDS.slice(50), ...addsOf(random, 's', 4000, COUNT + 1))
    await node.say('XGROUP CREATE s g 0', 'XREADGROUP GROUP g c COUNT 70 STREAMS s >', 'XTRIM s MINID 8', 'XDEL s 2500')
    const digest = await node.say('DEBUG DIGEST-VALUE s')
    t.match(digest, /^[0-9a-f]{40}$/)
    for (const [codec, shareMax] of Object.entries({ zstd: 0.26, lz4: 0.42 })) {
      await node.say(`XCFGSET s COMPRESSION ${codec}`)
      const expected = await node.say('DEBUG DIGEST')
      await storedBy(node)
      t.match(await runTool(compactTool, node.dir), { status: 0, err: /^$/ })
      const stored = await storedIn(node.dir)
      t.equal(stored.codecs, codec)
      t.ok(shareOf(stored) / 5 < shareMax, `${stored.bytes} bytes`)
      await runTool(compactTool, node.dir)
      t.same(await storedIn(node.dir), stored)
      t.equal((await runTool(checkTool, node.dir)).status, 0)
      node = await startNode(t, {}, node.dir)
      t.equal(await node.say('DEBUG DIGEST'), expected)
      t.equal(await node.say('XRANGE s 900 900'), ADDS[899].slice('XADD s '.length))
    }
  },
)

t.test('a backup, a replica and every kind of copy have the entries and the codec', SLOW, async t => {
  const source = await zstdNode(t)
  const [root, replica] = [tempDir(t), await startNode(t)]
  await source.say('SAVE')
  await replica.follow(source)
  const payload = await source.client.command('DUMP', 's')
  await runTool(dumpStreamTool, source.dir, 's', join(root, 'file'))
  await runTool(backupTool, source.dir, join(root, 'backup'))
  await runTool(restoreTool, join(root, 'backup'), join(root, 'restored'))
  await source.say('COPY s copy', 'DEL s')
  await caughtUp(source.client, replica.client)
  const [loaded, undumped] = [await startNode(t, { packedMaxBytes: 0 }), await startNode(t)]
  await runTool(loadStreamTool, join(root, 'file'), '--port', String(loaded.port))
  await undumped.client.command('RESTORE', 's', 0, payload.subarray(payload.indexOf('\n') + 1, -2))
  const restored = await startNode(t, {}, join(root, 'restored'))
  for (const [name, node] of Object.entries({ replica, source, loaded, restored, undumped })) {
    const key = node === replica || node === source ? 'copy' : 's'
    t.ok(await hasEntries(node, key), name)
    t.match(await node.say(`XCFGGET ${key}`), 'compression zstd', name)
    await node.say('SAVE', 'SAVE')
    const stored = await storedBy(node)
    t.equal(stored.codecs, 'zstd', name)
    // A dump has the policy behind the entries, so its pages are sized for LZ4.
    if (node !== undumped) t.ok(shareOf(stored) < 0.26, `${name}: ${stored.bytes} bytes`)
  }
})

t.test('a corrupt zstd page fails only its readers, stops compact, and is repaired', SLOW, async t => {
  const node = await zstdNode(t)
  const { keys } = await storedBy(node)
  await damage(join(node.dir, 'store'), Table.Pages, key => key.equals(keys[10]), flip, 'stored')
  const again = await startNode(t, {}, node.dir)
  t.match(await again.say('XRANGE s - +'), /^-CORRUPT/)
  t.match(await again.say('XSCAN s - + CONTAINS nothing'), /^-CORRUPT/)
  t.equal(await again.say('XRANGE s 900 900'), ADDS[899].slice('XADD s '.length))
  await again.server.close({ save: true })
  t.not((await runTool(checkTool, node.dir)).status, 0)
  await t.rejects(runTool(compactTool, node.dir), /checksum/)
  const dir = join(tempDir(t), 'repaired')
  await runTool(checkTool, node.dir, '--repair', dir)
  const repaired = await startNode(t, {}, dir)
  const lost = COUNT - Number(await repaired.say('XLEN s'))
  t.ok(lost > 0 && lost < 50, `${lost} entries are lost`)
  const stored = await storedBy(repaired)
  t.equal(stored.codecs, 'zstd')
})

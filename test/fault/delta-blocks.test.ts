// The runs of deltas in the shared blocks: their space comes back, and damage never shows an older page.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../src/cli/admin/check.js'
import { listsDeadRuns } from '../../src/storage/deltas/run-list.js'
import { Table } from '../../src/storage/row.js'
import type { Store } from '../../src/storage/store.js'
import { damage, flip, remove } from '../server/cli/admin/damage.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { startNode, until } from '../server/replication/harness.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'

type Node = Awaited<ReturnType<typeof startNode>>

const FIELDS = 6000
function change(node: Node, key: string, every: number, value: string): Promise<string> {
  const pairs = Array.from({ length: FIELDS / every }, (_, i) => `f${i * every} ${value}`)
  const commands: string[] = []
  while (pairs.length > 0) commands.push(`HSET ${key} ${pairs.splice(0, 100).join(' ')}`)
  return node.say(...commands, 'SAVE')
}

const storeOf = (node: Node) => node.server.keyspace.rows as Store

/** Only runs are in the blocks. */
async function withRuns(t: Test): Promise<Node> {
  const node = await startNode(t)
  await change(node, 'h', 1, 'o'.repeat(40))
  await change(node, 'h', 30, 'new')
  await change(node, 'h', 60, 'newer')
  t.ok(storeOf(node).packed.table.count > 1)
  return node
}

const STATE = ['HLEN h', 'HGET h f30', 'HGET h f60']
const INTACT = `${FIELDS} new newer`

async function repairedState(t: Test, dir: string): Promise<string[]> {
  t.equal((await runTool(checkTool, dir)).status, 2)
  const target = join(tempDir(t), 'repaired')
  await runTool(checkTool, dir, '--repair', target)
  t.equal((await runTool(checkTool, target)).status, 0)
  const node = await startNode(t, {}, target)
  await change(node, 'other', 1, 'x')
  await change(node, 'other', 7, 'y')
  await node.say('DEBUG RELOAD')
  return (await node.say(...STATE)).split(' ')
}

for (const how of ['DEL h', 'FLUSHALL', 'rewriting']) {
  t.test(`${how} frees every block, also when the server is killed between the steps`, SLOW, async t => {
    let node = await withRuns(t)
    if (how === 'rewriting') await change(node, 'h', 1, 'r'.repeat(300)).then(() => node.say('SAVE'))
    else await node.say(how, 'SAVE')
    await node.server.close({ save: false })
    node = await startNode(t, {}, node.dir)
    const store = storeOf(node)
    await until('no block is left', async () => {
      await node.say('SAVE')
      const rows = [Table.Deltas, Table.Records, Table.KeyLists].flatMap(table => [
        ...store.scan(table, Buffer.alloc(0)),
      ])
      return rows.length === 0 && store.packed.table.weight === 0
    })
    await node.server.close({ save: true })
    t.match(await runTool(checkTool, node.dir), { status: 0 })
  })
}

t.test('runs are no keys, and share the block table with packed records', SLOW, async t => {
  const node = await withRuns(t)
  await node.say('SET small 1')
  await change(node, 'h', 120, 'newest')
  t.equal(await node.say('DEBUG RELOAD', 'DBSIZE', 'GET small', 'HGET h f120', ...STATE), `OK 2 1 newest ${INTACT}`)
  t.equal(storeOf(node).figures().packedKeys, 1)
})

for (const [table, name] of [
  [Table.KeyLists, 'key lists'],
  [Table.Live, 'block groups'],
] as const) {
  t.test(`repair loses no change with the ${name} of runs`, SLOW, async t => {
    const node = await withRuns(t)
    await node.server.close({ save: true })
    await damage(join(node.dir, 'store'), table, () => true, flip)
    t.equal((await repairedState(t, node.dir)).join(' '), INTACT)
  })
}

for (const [table, name] of [
  [Table.Records, 'blocks'],
  [Table.Deltas, 'lists of runs'],
] as const) {
  t.test(`lost ${name} answer CORRUPT, and no older value comes back`, SLOW, async t => {
    const first = await withRuns(t)
    await first.server.close({ save: true })
    await damage(join(first.dir, 'store'), table, key => key.length === 4 || !listsDeadRuns(key), remove)
    const [, ...values] = await repairedState(t, first.dir)
    // A page that was nearly full took its changes itself.
    t.match(values, [/^(nil|new)$/, /^(nil|newer)$/])
    const node = await startNode(t, {}, first.dir)
    const replies = await node.client.lines(Array.from({ length: 100 }, (_, i) => `HGET h f${60 * i}`))
    t.ok(replies.filter(reply => reply.startsWith('-CORRUPT')).length > 30)
    t.same(
      replies.filter(reply => !reply.startsWith('-CORRUPT') && !reply.includes('newer')),
      [],
    )
    t.equal(await node.say('DEL h', 'SAVE', 'SAVE'), '1 OK OK')
  })
}

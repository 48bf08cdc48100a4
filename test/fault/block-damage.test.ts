// Damage to shared blocks: a key that is lost says so, and no older version or deleted key comes back.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../src/cli/admin/check.js'
import { Table } from '../../src/storage/row.js'
import { damage, flip, remove } from '../server/cli/admin/damage.js'
import type { Change } from '../server/cli/admin/damage.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { startNode } from '../server/replication/harness.js'
import { tempDir } from '../support/temp-dir.js'

const STATE = ['GET kept', 'GET changed', 'GET deleted', 'HGET newer f']
const isSecond = (key: Buffer): boolean => key.readUInt32BE() === 2
/** The middle of a small block is its code, which records that are stored as they are do not need. */
const flipRecords: Change = value =>
  Buffer.concat([value.subarray(0, 128), Buffer.from(value.subarray(128).map(byte => ~byte))])

/** Block 1 has the old versions, and block 2 the new ones. */
async function damaged(t: Test, table: Table, which: (key: Buffer) => boolean, change: Change): Promise<string> {
  const node = await startNode(t)
  await node.say('SET kept 1', 'SET changed old', 'SET deleted old', 'SAVE')
  await node.say('SET changed new', 'DEL deleted', 'HSET newer f v')
  await node.server.close({ save: true })
  await damage(join(node.dir, 'store'), table, which, change)
  t.equal((await runTool(checkTool, node.dir)).status, 2)
  return node.dir
}

async function repaired(t: Test, dir: string): Promise<{ out: string; state: string }> {
  const target = join(tempDir(t), 'repaired')
  const { out } = await runTool(checkTool, dir, '--repair', target)
  t.equal((await runTool(checkTool, target)).status, 0)
  const node = await startNode(t, {}, target)
  return { out, state: await node.say(...STATE) }
}

for (const [name, change] of Object.entries({ flipRecords, remove })) {
  t.test(`records (${name}): their keys answer CORRUPT, and can be deleted or replaced`, async t => {
    const dir = await damaged(t, Table.Records, isSecond, change)
    const { out, state } = await repaired(t, dir)
    t.equal(state, '1 nil nil nil')
    t.match(out, /key "changed": nothing could be saved/)
    const node = await startNode(t, {}, dir)
    t.match(await node.client.lines(STATE), ['$1\r\n1', /^-CORRUPT/, '$-1', /^-CORRUPT/])
    t.match(await node.client.lines(['EXPIRE changed 100', 'RENAME newer other']), [/^-CORRUPT/, /^-CORRUPT/])
    t.equal(await node.say('DEL newer', 'SET changed again', 'SAVE', ...STATE), '1 OK OK 1 again nil nil')
    await node.server.close({ save: true })
    t.equal((await runTool(checkTool, dir)).status, 0)
  })
}

for (const [name, change] of Object.entries({ flip, remove })) {
  t.test(`a key list (${name}): the server refuses to start, and repair keeps the other blocks`, async t => {
    const dir = await damaged(t, Table.KeyLists, isSecond, change)
    await t.rejects(startNode(t, {}, dir), /key.list/)
    const { out, state } = await repaired(t, dir)
    t.equal(state, '1 nil nil nil')
    t.match(out, /block 2: its 2 keys are lost/)
  })

  for (const copy of [0, 1]) {
    t.test(`copy ${copy} of the live records (${name}): nothing is lost`, async t => {
      const dir = await damaged(t, Table.Live, key => key[0] === copy, change)
      t.equal((await repaired(t, dir)).state, '1 new nil v')
      t.equal(await (await startNode(t, {}, dir)).say(...STATE), '1 new nil v')
    })
  }

  t.test(`both copies of the live records (${name}): no deleted key comes back`, async t => {
    const dir = await damaged(t, Table.Live, () => true, change)
    await t.rejects(startNode(t, {}, dir), /live/)
    t.equal((await repaired(t, dir)).state, 'nil nil nil nil')
  })
}

t.test('a journaled change to a lost record quarantines its key, across restarts and until a repair', async t => {
  const first = await startNode(t)
  await first.say('SET kept 1', 'SAVE', 'XADD s 1-0 f v', 'EXPIRE s 1000', 'SAVE', 'XADD s 2-0 f v', 'INCR kept')
  await first.server.close({ save: false })
  const restore = await damage(join(first.dir, 'store'), Table.Records, isSecond, flipRecords)
  for (let start = 0; start < 2; start++) {
    const node = await startNode(t, {}, first.dir)
    t.match(await node.say('GET kept', 'DBSIZE', 'XLEN s'), /^2 2 -CORRUPT.*quarantined/)
    await node.server.close({ save: true })
    if (start === 0) await restore()
  }
  const target = join(tempDir(t), 'repaired')
  t.match((await runTool(checkTool, first.dir, '--repair', target)).out, /key "s": what is whole was saved/)
  t.equal(await (await startNode(t, {}, target)).say('DBSIZE', 'XLEN s', 'TTL s'), '2 1 -1')
  const node = await startNode(t, {}, first.dir)
  t.equal(await node.say('DEL s', 'DEBUG RELOAD', 'DBSIZE'), '1 OK 1')
})

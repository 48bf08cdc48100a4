// Streams whose entries lie in stored chunks.

import { createHash } from 'node:crypto'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { isChunkKey } from '../../../src/storage/deltas/stored-chunk.js'
import { Table } from '../../../src/storage/row.js'
import type { Store } from '../../../src/storage/store.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import { startNode, until } from '../../server/replication/harness.js'
import type { Node } from '../../server/replication/harness.js'

export const storeOf = (node: Node) => node.server.keyspace.rows as Store
export const isPacked = (node: Node, key: string) => node.server.keyspace.databases[0].info(key)!.isPacked
export const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i)

/** 1,000 bytes that differ for each entry. */
export const body = (n: number) => createHash('shake256', { outputLength: 750 }).update(`${n}`).digest('base64url')
export const adds = (key: string, from: number, to: number) => range(from, to).map(n => `XADD ${key} ${n} b ${body(n)}`)
/** As Node.say() gives them. */
export const entries = (numbers: number[]) => numbers.map(n => `${n}-0 b ${body(n)}`).join(' ')

export function storedChunks(node: Node): string[] {
  const rows = [...storeOf(node).scan(Table.Deltas, Buffer.alloc(0))]
  return rows.filter(({ key }) => isChunkKey(key)).map(({ key }) => key.toString('hex'))
}

/** The stream q has the group g, and entries 1 to 70 in ten chunks. */
export async function withChunks(t: Test): Promise<Node> {
  const node = await startNode(t)
  // That pass would pack a stream again that a test has promoted.
  await until('the first packing pass has ended', () => storeOf(node).packed.table.converted)
  await node.say('XGROUP CREATE q g 0 MKSTREAM', ...adds('q', 1, 70), 'SAVE')
  t.same([isPacked(node, 'q'), storedChunks(node).length], [true, 10])
  return node
}

/** Makes the stream paged, and leaves it otherwise as it is. */
export function promote(node: Node, key: string): void {
  const db = node.server.keyspace.databases[0]
  db.promote(db.findEvenExpired(key)!)
}

/** Stops the server. Its store must be intact, and have no chunk that nothing refers to. */
export async function assertSound(t: Test, node: Node): Promise<void> {
  await node.server.close({ save: true })
  const result = await runTool(checkTool, node.dir)
  t.equal(result.status, 0)
  t.notMatch(JSON.stringify(result), /nothing refers to/)
}

// What the tests of prefix groups in a cluster share.

import { pairsOf } from '../../../client/src/common/replies.js'
import type { Argument } from '../client.js'
import type { ClusterNode } from '../harness.js'

export type ReadReply = [key: string, entries: [id: string, fields: string[]][]][] | null

/** Hash tags in the first and in the second half of the slots. */
export const [LOW, HIGH] = ['{b}', '{a}']

export async function fields(node: ClusterNode, ...command: Argument[]): Promise<Record<string, unknown>> {
  return Object.fromEntries(pairsOf(await node.call<string[]>(...command)))
}

export async function prefixesOn(node: ClusterNode): Promise<string[]> {
  return (await node.call<string[][]>('XPREFIXLIST')).map(([, prefix]) => prefix)
}

/** Each entry as its stream and its first value, sorted. */
export function entriesIn(reply: ReadReply): string[] {
  return (reply ?? []).flatMap(([key, entries]) => entries.map(([, [, value]]) => `${key} ${value}`)).sort()
}

export async function read(node: ClusterNode, prefix: string, ...options: Argument[]): Promise<string[]> {
  return entriesIn(await node.call<ReadReply>('XREADPREFIX', prefix, 'g', 'ann', ...options))
}

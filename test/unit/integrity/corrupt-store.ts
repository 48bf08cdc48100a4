// Ways to corrupt data.mdb behind LMDB's back, and to watch a server find it.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { withFile, writeAll } from '../../../src/base/durable-file.js'
import { until } from '../../server/replication/harness.js'
import type { Node } from '../../server/replication/harness.js'

export const PAGE_BYTES = 4096

export const storeFile = (dir: string): string => join(dir, 'store/data.mdb')

export function overwrite(dir: string, at: number, bytes: Buffer): void {
  withFile(storeFile(dir), 'r+', fd => writeAll(fd, bytes, at))
}

/** Changes one bit wherever the file holds `text`. Returns what undoes that. */
export function flipText(dir: string, text: string): () => void {
  const bytes = readFileSync(storeFile(dir))
  const places: number[] = []
  for (let at = -1; (at = bytes.indexOf(text, at + 1)) >= 0;) places.push(at)
  if (places.length === 0) throw new Error('the store does not hold the text')
  for (const at of places) overwrite(dir, at, Buffer.of(bytes[at] ^ 1))
  return () => places.forEach(at => overwrite(dir, at, Buffer.of(bytes[at])))
}

/**
 * Makes the first value of the LMDB leaf that holds `text` reach beyond the end of the file.
 * @param isSealed false removes the leaf's seal, as if a release before format 12 had written it
 */
export function breakLeaf(dir: string, text: string, isSealed = true): void {
  const bytes = readFileSync(storeFile(dir))
  for (let at = -1; (at = bytes.indexOf(text, at + 1)) >= 0;) {
    const page = at - (at % PAGE_BYTES)
    const node = page + 24 + bytes.readUInt16LE(page + 24)
    overwrite(dir, node, Buffer.of(0, 0, 0, 1))
    if (!isSealed) overwrite(dir, page + 19, Buffer.of(bytes[page + 19] & ~1))
  }
}

/** Saves a stream with a page in its middle that holds the returned text, which does not compress. */
export async function markedStream(node: Node, key: string): Promise<string> {
  // A random text can repeat four characters, which the page would store as a reference.
  const text = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ'
  const filler = Array.from({ length: 600 }, () => `XADD ${key} * v ${'x'.repeat(200)}`)
  await node.say(...filler, `XADD ${key} * v ${text}`, ...filler, 'SAVE')
  return text.slice(20, 36)
}

export async function storage({ client }: Pick<Node, 'client'>): Promise<Record<string, string>> {
  const text = await client.text('INFO', 'storage')
  return Object.fromEntries(Array.from(text.matchAll(/^(\w+):(.*)/gm), ([, name, value]) => [name, value]))
}

/** Requests a pass, and resolves with INFO storage once none is running. */
export async function scrubbed(node: Pick<Node, 'client'>): Promise<Record<string, string>> {
  await node.client.text('SCRUB')
  await until('the scrub has ended', async () => (await storage(node)).scrub_in_progress === '0')
  return storage(node)
}

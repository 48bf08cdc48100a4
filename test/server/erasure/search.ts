// Finds markers in all files of a directory, also in compressed pages and in the encoded records of shared blocks,
// whether those are live or dead.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { decompressed } from '../../../src/storage/lmdb/stored-page.js'
import { decodeRecord, KeyListReader } from '../../../src/storage/packed/block-format.js'
import { newerMeta, PAGE_BYTES, pagesOf, reachableBytes } from '../../support/lmdb-layout.js'
import type { Node } from '../../support/lmdb-layout.js'
import type { Seeded } from '../../support/seeded.js'

const MARKER = /MK[0-9a-f]{14}/g
const BODY = 24

export const newMarker = (random: Seeded): string => `MK${random.bytes(7).toString('hex')}`

const markersIn = (bytes: Buffer | undefined): string[] => bytes?.toString('latin1').match(MARKER) ?? []

export const storeOf = (dir: string): Buffer => readFileSync(join(dir, 'store/data.mdb'))

export const lastCommitOf = (file: Buffer): number => Number(file.readBigInt64LE(newerMeta(file) + 152))

/** Each marker, and one of the places that have it. Nothing may write to the directory. */
export function search(dir: string): Map<string, string> {
  const found = new Map<string, string>()
  const note = (bytes: Buffer | undefined, place: string) => {
    for (const marker of markersIn(bytes)) if (!found.has(marker)) found.set(marker, place)
  }
  for (const name of readdirSync(dir, { recursive: true }) as string[]) {
    // Closing lock.mdb would drop the locks of a server in this process.
    if (/(lock\.mdb|LOCK)$/.test(name) || !statSync(join(dir, name), { throwIfNoEntry: false })?.isFile()) continue
    note(readFileSync(join(dir, name)), name)
  }
  if (existsSync(join(dir, 'store/data.mdb'))) decodeRows(storeOf(dir), note)
  return found
}

function decodeRows(file: Buffer, note: (bytes: Buffer | undefined, place: string) => void): void {
  const leaves = pagesOf(file).filter(({ kind }) => kind === 'leaf')
  const rowsOf = (table: string): [number, Buffer][] =>
    leaves.flatMap(({ tree, nodes }) =>
      tree === table ? nodes.map((node): [number, Buffer] => [node.key.readUInt32BE(), valueOf(file, node)]) : [],
    )
  for (const [, stored] of rowsOf('pages')) note(decompressed(stored), 'a compressed page')
  const blocks = new Map(rowsOf('records'))
  for (const [block, list] of rowsOf('key-lists')) {
    for (const keys = new KeyListReader(block, list.subarray(0, -4)); keys.next();) {
      note(decodeRecord(blocks.get(block), keys.serial, keys.place, keys.storedBytes), 'an encoded record')
    }
  }
}

function valueOf(file: Buffer, { at, valueAt, isLarge }: Node): Buffer {
  const from = isLarge ? Number(file.readBigInt64LE(valueAt)) * PAGE_BYTES + BODY : valueAt
  return file.subarray(from, from + file.readUInt32LE(at))
}

/** The parts of the pages in use that belong to no row, as offsets. */
export function slackOf(file: Buffer): [from: number, to: number][] {
  return pagesOf(file).flatMap(({ at, tree, kind, nodes }): [number, number][] => {
    if (kind === 'large') return []
    const tails = nodes.flatMap((node): [number, number][] => {
      if (!node.isLarge || tree === 'free') return []
      const end = valueOf(file, node).byteOffset - file.byteOffset + file.readUInt32LE(node.at)
      return [[end, Math.ceil(end / PAGE_BYTES) * PAGE_BYTES]]
    })
    return [[at + BODY + file.readUInt16LE(at + 20), at + BODY + file.readUInt16LE(at + 22)], ...tails]
  })
}

/**
 * Bytes that belong to no row cannot be decoded, so they must be zeros. Returns the numbers of the pages that have
 * others, except those that a commit after `cleanAfter` wrote.
 */
export function strayPages(dir: string, cleanAfter = Infinity): number[] {
  const file = storeOf(dir)
  for (const [from, to] of slackOf(file)) if (file.subarray(from, to).some(Boolean)) return [from / PAGE_BYTES]
  for (const bytes of reachableBytes(file).values()) bytes.fill(0)
  const stray: number[] = []
  for (let number = 2; number < file.length / PAGE_BYTES; number++) {
    const page = file.subarray(number * PAGE_BYTES, (number + 1) * PAGE_BYTES)
    const isNew = Number(page.readBigInt64LE(0)) === number && Number(page.readBigInt64LE(8)) > cleanAfter
    if (isNew && (page[18] & 4) !== 0) number += page.readUInt32LE(20) - 1
    else if (!isNew && page.some(Boolean)) stray.push(number)
  }
  return stray
}

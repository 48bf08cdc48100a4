// What a power loss or a bad disk does to the files of a node.

import { closeSync, existsSync, openSync, readFileSync, rmSync, truncateSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { DATA_FILE } from '../../../src/storage/lmdb/store-files.js'
import { listSegments, SEGMENT } from '../../../src/storage/wal/journal-segment.js'
import { RecordReader } from '../../../src/storage/wal/record-reader.js'
import { readSyncMark } from '../../../src/storage/wal/sync-mark.js'
import type { Seeded } from '../../support/seeded.js'

/** The options of Node.js that dropUnsynced() needs a node to run with. */
export const RECORD_SYNCS = ['--import', new URL('record-syncs.mjs', import.meta.url).href]

const SEARCH_CHARS = 16

/** Cuts the journal within the first half of the records that no sync covered. Returns how many are gone. */
export function dropUnsynced(dir: string, random: Seeded): number {
  const [journal, note] = [join(dir, 'journal'), `${dir}.synced`]
  const firstUnsynced = Math.max(readSyncMark(journal) ?? 0, existsSync(note) ? Number(readFileSync(note)) + 1 : 0)
  const segments = listSegments(journal)
  const unsynced = segments.flatMap(({ path }, segment) => {
    const reader = new RecordReader(readFileSync(path).subarray(SEGMENT.BODY))
    const records = []
    for (let from = 0; reader.nextRecord(); from = reader.at) {
      if (reader.sequence >= firstUnsynced) records.push({ segment, from, to: reader.at })
    }
    return records
  })
  const kept = random.below(unsynced.length / 2)
  if (unsynced.length === 0) return 0
  const { segment, from, to } = unsynced[kept]
  truncateSync(segments[segment].path, SEGMENT.BODY + (random.chance(0.5) ? from : random.between(from, to - 1)))
  for (const { path } of segments.slice(segment + 1)) rmSync(path)
  return unsynced.length - kept
}

/** Flips a bit in every copy of `text` in the store, which may hold it compressed. */
export function corruptStore(dir: string, text: string): void {
  const path = join(dir, 'store', DATA_FILE)
  const bytes = readFileSync(path)
  const part = text.match(new RegExp(`.{${SEARCH_CHARS}}`, 'g'))!.find(one => bytes.includes(one))
  if (part === undefined) throw new Error(`${path} does not hold the text to corrupt`)
  const fd = openSync(path, 'r+')
  for (let at = bytes.indexOf(part); at >= 0; at = bytes.indexOf(part, at + 1)) {
    writeSync(fd, Buffer.of(bytes[at] ^ 1), 0, 1, at)
  }
  closeSync(fd)
}

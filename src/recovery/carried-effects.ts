// Finds the effects before a checkpoint that later records depend on: the write settings, and the chunks of long
// arguments whose command is still to come. A running server's checkpoints begin a new segment that needs neither. A
// checkpoint taken during replay lies inside a segment, and does.

import { STAGE_COMMAND, STAGED_COMMAND } from '../commands/server/staged.js'
import { NODE_LIMITS_COMMAND } from '../commands/stream/write/node-limits.js'
import { mappedFile } from '../native/mapped-file.js'
import { parseOne } from '../resp/request-parser.js'
import { Request } from '../resp/request.js'
import type { JournalPosition } from '../storage/lmdb/store-position.js'
import type { JournalRecord } from '../storage/wal/journal-record.js'
import { decodeSegmentHeader, listSegments } from '../storage/wal/journal-segment.js'
import { RecordReader } from '../storage/wal/record-reader.js'

const EFFECTS_PER_STEP = 1024

/** Returns records of one effect each, to be run before the effects from `position` on. */
export function* carriedEffects(dir: string, position: JournalPosition): Generator<void, JournalRecord[], undefined> {
  const request = new Request()
  const staged = new Map<string, JournalRecord[]>()
  let settings: JournalRecord[] = []
  let count = 0
  for (const reader of effectsBefore(dir, position)) {
    if (++count % EFFECTS_PER_STEP === 0) yield
    if (parseOne(reader.bytes, reader.from, request, reader.to) !== reader.to) continue
    if (request.is(0, NODE_LIMITS_COMMAND)) settings = [recordOfEffect(reader)]
    else if (request.is(0, STAGE_COMMAND)) {
      if (request.text(2) === '0') staged.set(request.text(1), [])
      staged.get(request.text(1))?.push(recordOfEffect(reader))
    } else if (request.is(0, STAGED_COMMAND)) {
      for (let i = 0; i < Number(request.text(1)); i++) staged.delete(request.text(2 + 2 * i))
    }
  }
  return [settings, ...staged.values()].flat()
}

function recordOfEffect({ version, sequence, nowMs, database, bytes, from, to }: RecordReader): JournalRecord {
  return { version, sequence, nowMs, effects: [{ database, bytes: bytes.subarray(from, to) }] }
}

/**
 * Yields a reader at each effect; none when a segment begins at the position. A segment is read up to its first corrupt
 * record.
 */
function* effectsBefore(dir: string, { sequence, effect }: JournalPosition): Generator<RecordReader, void, undefined> {
  const segments = listSegments(dir).filter(({ first }) => first <= sequence)
  if (segments.at(-1)?.first === sequence && effect === undefined) return
  for (const [i, { first, path }] of segments.entries()) {
    const bytes = mappedFile(path)
    const header = decodeSegmentHeader(bytes)
    if (header === undefined) continue
    const end = segments[i + 1]?.first ?? (effect === undefined ? sequence : sequence + 1)
    const reader = new RecordReader(bytes, header.bytes, header.version)
    for (let next = first; next < end && reader.nextRecord() && reader.sequence === next; next++) {
      for (let left = next === sequence ? effect! : Infinity; left > 0 && reader.nextEffect(); left--) yield reader
    }
  }
}

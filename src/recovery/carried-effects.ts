// Finds the effects before a checkpoint that later records depend on: the write settings, and the chunks of long
// arguments whose command is still to come. A running server's checkpoints begin a new segment that needs neither. A
// checkpoint taken during replay lies inside a segment, and does.

import { STAGE_COMMAND, STAGED_COMMAND } from '../commands/server/staged.js'
import { NODE_LIMITS_COMMAND } from '../commands/stream/write/node-limits.js'
import { mappedFile } from '../native/mapped-file.js'
import { Request } from '../resp/request.js'
import type { JournalRecord } from '../storage/wal/journal-record.js'
import { decodeSegmentHeader, listSegments } from '../storage/wal/journal-segment.js'
import { RecordReader } from '../storage/wal/record-reader.js'
import { viewCommand } from './replay.js'

const RECORDS_PER_STEP = 256

/** Returns records of one effect each, to be run before record `position`. */
export function* carriedEffects(dir: string, position: number): Generator<void, JournalRecord[], undefined> {
  const request = new Request()
  const staged = new Map<string, JournalRecord[]>()
  let settings: JournalRecord[] = []
  for (const record of recordsBefore(dir, position)) {
    for (const effect of record.effects) {
      if (!viewCommand(request, effect.bytes)) continue
      if (request.is(0, NODE_LIMITS_COMMAND)) settings = [{ ...record, effects: [effect] }]
      else if (request.is(0, STAGE_COMMAND)) {
        if (request.text(2) === '0') staged.set(request.text(1), [])
        staged.get(request.text(1))?.push({ ...record, effects: [effect] })
      } else if (request.is(0, STAGED_COMMAND)) {
        for (let i = 0; i < Number(request.text(1)); i++) staged.delete(request.text(2 + 2 * i))
      }
    }
    if (record.sequence % RECORDS_PER_STEP === 0) yield
  }
  return [settings, ...staged.values()].flat()
}

/** None when a segment begins at `position`. A segment is read up to its first corrupt record. */
function* recordsBefore(dir: string, position: number): Generator<JournalRecord, void, undefined> {
  const segments = listSegments(dir).filter(({ first }) => first <= position)
  if (segments.at(-1)?.first === position) return
  for (const [i, { first, path }] of segments.entries()) {
    const bytes = mappedFile(path)
    const header = decodeSegmentHeader(bytes)
    if (header === undefined) continue
    const end = segments[i + 1]?.first ?? position
    const reader = new RecordReader(bytes, header.bytes, header.version)
    for (let next = first; next < end && reader.nextRecord() && reader.sequence === next; next++) yield reader.record()
  }
}

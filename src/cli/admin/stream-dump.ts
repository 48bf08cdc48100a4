// `millrace dump-stream`: one stream of a data directory, with its groups, consumers and pending entries, to a file.
// It reads the last checkpoint, also beside a running server, and refuses if the journal has later changes of the key.

import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from 'millrace-shared/clock'
import { batches } from '../../base/batches.js'
import { renameDurably } from '../../base/durable-file.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import { compareIds, formatId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { StoredKeys } from '../../keyspace/stored-keys.js'
import { dumpWithoutEntries } from '../../rdb/dump-payload.js'
import { IDEMPOTENT_IDS, ownStateOf } from '../../rdb/losses.js'
import { viewCommand } from '../../recovery/replay.js'
import { Request } from '../../resp/request.js'
import { placesIn } from '../../storage/data-directory.js'
import { Environment } from '../../storage/lmdb/environment.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { recoverJournal } from '../../storage/wal/recovery.js'
import type { Effect } from '../../storage/wal/journal-record.js'
import { policyOf } from '../../types/queue/accessors.js'
import { bytesOfRun } from '../../types/stream/entries/entry-run.js'
import type { EncodedEntries } from '../../types/stream/entries/entry-run.js'
import { PendingLists } from '../../types/stream/groups/pending-lists.js'
import type { Pending } from '../../types/stream/pel/pending.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import { partsOf } from '../../types/stream/stream-parts.js'
import { quoted } from '../../integrity/finding-text.js'
import { latestPosition, readFromCheckpoint, requireWholeRecords } from './journal-check.js'
import { writePolicies } from './policy-sections.js'
import { Progress } from './progress.js'
import { ReadRows } from '../../storage/read-rows.js'
import { SECTION, StreamFileWriter } from './stream-file.js'
import { tool } from './tool-arguments.js'

const ENTRIES_BYTES = 1 << 18
const PENDING_PER_SECTION = 4096
/** They change keys that they do not name. */
const OF_ALL_KEYS = new Set(['FLUSHALL', 'FLUSHDB', 'SWAPDB'])

export const dumpStreamTool = tool('dump-stream', {
  summary: 'Writes one stream with its groups to a file.',
  '<folder>': 'the data folder; a server may be using it',
  '<key>': 'the name of the stream',
  '<file>': 'a new file',
  '--db <n>': { help: 'database of the key', default: '0' },
  '--checkpoint': 'as of the last checkpoint, whatever the journal has behind it',
}).action(async ([folder, key, file], { db, checkpoint }, output) => {
  if (!/^\d{1,9}$/.test(db)) throw new UsageError(`--db takes the number of a database, not '${db}'.`)
  if (existsSync(file)) throw new UsageError(`The file ${file} exists: a dump is written to a new one.`)
  const name = Buffer.from(key).latin1Slice()
  const places = placesIn(folder)
  if (!existsSync(join(places.store, DATA_FILE))) throw new UsageError(`${folder} has no checkpoint yet.`)
  await using(new Environment(places.store, 'read'), environment => {
    if (checkpoint === true) environment.refresh()
    else refuseLaterChanges(places.journal, environment, name)
    const draft = `${file}.new`
    rmSync(draft, { force: true })
    try {
      const report = dumpStream(environment, Number(db), name, draft, output)
      renameDurably(draft, file)
      output.out(`${file}: ${report}\n`)
    } finally {
      rmSync(draft, { force: true })
    }
  })
})

/** Leaves `environment` at a checkpoint after which the journal has no change of the key. @throws UsageError */
function refuseLaterChanges(journal: string, environment: Environment, name: string): void {
  const position = (): number => latestPosition(environment).sequence
  const changes = readFromCheckpoint(position, start => changesIn(journal, start, name))
  if (changes === 0) return
  throw new UsageError(
    `The journal has ${changes} changes of ${quoted(name)} behind the last checkpoint. Take one (SAVE, or start ` +
      'and stop the server) and try again, or dump the older state with --checkpoint.',
  )
}

function changesIn(journal: string, position: number, name: string): number {
  const key = Buffer.from(name, 'latin1')
  const request = new Request()
  let changes = 0
  const count = ({ bytes }: Effect): void => {
    if (!viewCommand(request, bytes)) return
    let concerned = OF_ALL_KEYS.has(request.text(0).toUpperCase())
    for (let i = 1; i < request.argc; i++) if (request.bytes(i).equals(key)) concerned = true
    if (concerned) changes++
  }
  const silent = { warning: () => undefined }
  recoverJournal(journal, position, silent, ({ effects }) => effects.forEach(count), { readOnly: true })
  return changes
}

/** Returns what was written, in words. */
export function dumpStream(
  environment: Environment,
  db: number,
  name: string,
  path: string,
  output: ToolOutput,
): string {
  requireWholeRecords(environment)
  const rows = new ReadRows(environment)
  const key = new StoredKeys(rows).find(db, name)
  if (key === undefined) throw new UsageError(`Database ${db} has no key ${quoted(name)}.`)
  if (key.quarantined) throw new UsageError(`The key ${quoted(name)} is quarantined: repair the folder first.`)
  if (key.type !== 'stream') throw new UsageError(`The key ${quoted(name)} is not a stream.`)
  const stream = key.load() as StreamValue
  const file = new StreamFileWriter(path, stream.usesIdempotence ? 3 : policyOf(stream) === undefined ? 1 : 2)
  try {
    const { lastId, maxDeletedId, entriesAdded, length, groupCount } = stream
    const ids = [formatId(lastId), formatId(maxDeletedId)]
    file.texts(SECTION.stream, [name, db, key.expireAtMs, ...ids, entriesAdded, length, groupCount])
    if (stream.usesIdempotence) writeIdempotence(file, stream)
    const dump = { file, advance: () => rows.cache.advance() }
    writeDeleted(dump, stream)
    const { entries, pending } = writeParts(dump, stream, new Progress(output, 'dumped % entries', length))
    writePolicies(file, stream, dump.advance)
    file.texts(SECTION.end, [entries, groupCount, pending])
    file.close()
    return `${entries} entries, ${groupCount} groups, ${pending} pending, ${file.bytes} bytes`
  } catch (error) {
    file.abandon()
    if (!(error instanceof CorruptionError)) throw error
    throw new CorruptionError(`${error.message} The stream is damaged: millrace check --repair saves what is whole.`)
  }
}

interface Dump {
  readonly file: StreamFileWriter
  /** Lets the cache evict what has been read. */
  readonly advance: () => void
}

function writeIdempotence(file: StreamFileWriter, stream: StreamValue): void {
  file.section(SECTION.idempotence, writer => {
    writer.varint(ownStateOf(stream, systemClock.nowMs()).get(IDEMPOTENT_IDS) ?? 0)
    writer.sized(dumpWithoutEntries(stream, false, Infinity))
  })
}

/** IDs that are pending but deleted. A loader adds them for a while, since only an entry can be made pending. */
function writeDeleted({ file, advance }: Dump, stream: StreamValue): void {
  const lists = new PendingLists(stream)
  const deleted = new Map<string, StreamId>()
  for (const group of stream.groupsToCopy()) {
    for (const { id } of lists.all(group).entries()) {
      if (!stream.has(id)) deleted.set(formatId(id), id)
      advance()
    }
  }
  for (const ids of batches([...deleted.values()].sort(compareIds), { items: PENDING_PER_SECTION })) {
    file.list(SECTION.deleted, ids, (writer, id) => writer.sizedText(formatId(id)))
  }
}

function writeParts(dump: Dump, stream: StreamValue, progress: Progress): { entries: number; pending: number } {
  const written = { entries: 0, pending: 0 }
  /** The place of each consumer's section in its group, by the consumer's number. */
  const indexes = new Map<number, number>()
  for (const part of partsOf(stream)) {
    if (part.kind === 'entries') written.entries = writeEntries(dump, part.entries.runs(), progress)
    else if (part.kind === 'group') {
      const { name, lastDeliveredId, position, entriesRead, consumerCount } = part.state
      const counts = [position ?? entriesRead ?? '', consumerCount, part.lists.all(part.state).count()]
      indexes.clear()
      dump.file.texts(SECTION.group, [name, formatId(lastDeliveredId), ...counts])
    } else if (part.kind === 'consumer') {
      const { number, name, seenMs, activeMs = '' } = part.state
      indexes.set(number, indexes.size)
      dump.file.texts(SECTION.consumer, [name, seenMs, activeMs])
    } else if (part.kind === 'pending')
      written.pending += writePending(dump, inClaimOrder(part.source, part.lists), indexes)
  }
  return written
}

/** Returns their number. */
function writeEntries({ file, advance }: Dump, all: Iterable<EncodedEntries>, progress: Progress): number {
  let total = 0
  for (const runs of batches(all, { bytes: ENTRIES_BYTES, bytesOf: run => bytesOfRun(run).length })) {
    const count = runs.reduce((sum, run) => sum + run.count, 0)
    file.section(SECTION.entries, writer => {
      writer.varint(count)
      writer.sized(Buffer.concat(runs.map(bytesOfRun)))
    })
    total += count
    progress.step(count)
    advance()
  }
  return total
}

/** Returns their number. */
function writePending({ file, advance }: Dump, all: Iterable<Pending>, indexes: ReadonlyMap<number, number>): number {
  let written = 0
  for (const batch of batches(all, { items: PENDING_PER_SECTION })) {
    file.list(SECTION.pending, batch, (writer, { id, owner, deliveredMs, deliveries }) => {
      for (const text of [formatId(id), String(deliveredMs), String(deliveries)]) writer.sizedText(text)
      writer.varint(owner === undefined ? indexes.size : indexes.get(owner.number)!)
    })
    written += batch.length
    advance()
  }
  return written
}

/** Owned entries by ID, then released ones in the order of their release. */
function* inClaimOrder(group: StreamGroup, lists: PendingLists): Generator<Pending> {
  for (const pending of lists.all(group).entries()) if (pending.owner !== undefined) yield pending
  yield* lists.released(group).entries()
}

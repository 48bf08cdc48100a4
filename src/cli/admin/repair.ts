// `millrace check <directory> --repair <new directory>`: copies what is intact into a new directory, and reports what
// is lost. The corrupt directory is not changed, and must not be in use. Intact keys keep their records, a corrupt
// value is rebuilt from its readable parts (KeyValue.salvaged), and unreferenced records are marked for deletion.
//
// The journal is copied up to its first corrupt record, without the effects that lost-effects.ts rejects.

import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { CorruptionError, unlessCorrupt, UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { readEvidence } from '../../cluster/evidence/shard-evidence.js'
import { carriedEffects } from '../../recovery/carried-effects.js'
import { RejectedEffects } from '../../recovery/rejected-effects.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import { placesIn, syncPath, upgradeFormat } from '../../storage/data-directory.js'
import { Environment } from '../../storage/lmdb/environment.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import type { JournalPosition } from '../../storage/lmdb/store-position.js'
import { TABLE_NAMES } from '../../storage/lmdb/table-name.js'
import { RecordBuffer } from '../../storage/wal/journal-record.js'
import type { JournalRecord } from '../../storage/wal/journal-record.js'
import { encodeSegmentHeader, SEGMENT, segmentName, systemFiles } from '../../storage/wal/journal-segment.js'
import { recoverJournal } from '../../storage/wal/recovery.js'
import { DEAD_RUNS_ID } from '../../storage/deltas/run-list.js'
import { DeletionKind } from '../../storage/lmdb/pending-deletions.js'
import { getU48, Table } from '../../storage/row.js'
import { decodeDirectoryRow, encodeDirectoryKey, encodeDirectoryValue } from '../../keyspace/directory-row.js'
import { PACKED } from '../../keyspace/key-entry.js'
import type { KeyValue } from '../../types/key-value.js'
import { policyOf } from '../../types/queue/accessors.js'
import { Stream, streamType } from '../../types/stream/stream.js'
import { rebuildJobIndexes } from '../../types/queue/jobs/job-repair.js'
import { TimerIndex } from '../../types/queue/policy/timer-index.js'
import { PrefixRegistry } from '../../types/queue/prefix/prefix-registry.js'
import { typeByCode } from '../../types/types.js'
import { findingText, quoted } from '../../integrity/finding-text.js'
import { copyEvidence, copyOthers, buildDirectory } from './directory-copy.js'
import { LostEffects } from './lost-effects.js'
import { BlockRepair } from './repair-blocks.js'
import type { RescuedStream } from './repair-blocks.js'
import { RepairRows } from './repair-rows.js'
import { rewriteStore } from './store-rewrite.js'
import type { RewriteReport } from './store-rewrite.js'
import { checkStore } from '../../integrity/store-walk.js'
import type { StoreReport } from '../../integrity/store-audit.js'

/** Returns what was done, one sentence each. @throws UsageError when it cannot be done */
export async function repairDirectory(from: string, to: string, output: ToolOutput): Promise<string[]> {
  const places = placesIn(from)
  if (places.inUse) throw new UsageError(`The data folder ${from} is in use: stop the server before it is repaired.`)
  const done: string[] = []
  await buildDirectory(to, async draft => {
    const [store, journal] = [join(draft, 'store'), join(draft, 'journal')]
    mkdirSync(store)
    mkdirSync(journal)
    const hasStore = existsSync(join(places.store, DATA_FILE))
    const copied = hasStore ? await rewriteStore(places.store, store, output) : undefined
    copyOthers(places.path, draft)
    copyEvidence(readEvidence(places.path), draft, 'repair')
    upgradeFormat(draft)
    await using(new Environment(store), environment => {
      if (copied !== undefined) done.push(...lossesOf(copied, environment))
      const report = checkStore(environment, () => undefined)
      const lost = report.findings.find(({ what }) => / of table meta /.test(what) || what.startsWith('meta row'))
      if (lost !== undefined) {
        throw new UsageError(`${findingText(lost)}: without this row nothing can be saved. Restore a backup.`)
      }
      const repair = new Repair(environment, report, done)
      const corruptKeys = repair.run()
      const rejected = new RejectedEffects(draft, report.position.checkpoints)
      const { sequence, effect } = report.position
      const lostEffects = new LostEffects(corruptKeys, rejected)
      const kept = copyJournal(places.journal, journal, { sequence, effect }, lostEffects, done)
      if (effect !== undefined && kept > 0) repair.markRecordBegun()
      rejected.finish()
      environment.refresh()
      const left = checkStore(environment, () => undefined).findings.find(({ recoverable }) => recoverable !== true)
      if (left !== undefined) throw new CorruptionError(`After the repair: ${findingText(left)}.`)
    })
    syncPath(join(store, 'data.mdb'))
  })
  return done
}

/** Describes each loss to corrupt pages in a sentence. @throws UsageError if rows of the server's table are lost */
function lossesOf({ lostRows, unknownLeaves }: RewriteReport, copy: Environment): string[] {
  if (lostRows === undefined ? copy.countOf(Table.Server) === 0 : lostRows[Table.Server] > 0) {
    throw new UsageError('Rows of table meta are lost: without them nothing can be saved. Restore a backup.')
  }
  if (lostRows === undefined) {
    const unknown =
      unknownLeaves > 0 ? [`${unknownLeaves} pages belong to no known table, and their keys are lost`] : []
    return ['the list of tables was rebuilt from their pages', ...unknown]
  }
  return lostRows.flatMap((rows, table) => {
    const consequence = table === Table.Directory ? ': their keys are lost, and their names unknown' : ''
    return rows === 0 ? [] : `table ${TABLE_NAMES[table]}: ${rows} rows lay in corrupt pages${consequence}`
  })
}

class Repair {
  readonly #environment: Environment
  readonly #report: StoreReport
  readonly #rows: RepairRows
  readonly #blocks: BlockRepair
  readonly #done: string[]

  constructor(environment: Environment, report: StoreReport, done: string[]) {
    this.#environment = environment
    this.#report = report
    this.#done = done
    this.#rows = new RepairRows(environment, report.position)
    this.#blocks = new BlockRepair(environment, this.#rows, done)
  }

  /** Returns the names of the corrupt keys. */
  run(): Set<string> {
    const corrupt = new Set<string>()
    const directoryKeys = new Set<string>()
    for (const { key, directoryKey, recoverable } of this.#report.findings) {
      if (key === undefined || recoverable === true) continue
      corrupt.add(key)
      if (directoryKey !== undefined) directoryKeys.add(directoryKey.toString('latin1'))
    }
    this.#blocks.run(this.#report.findings.filter(({ recoverable }) => recoverable !== true))
    for (const directoryKey of directoryKeys) this.#key(Buffer.from(directoryKey, 'latin1'))
    for (const { directoryKey } of this.#report.findings) {
      if (directoryKey === undefined || directoryKeys.has(directoryKey.toString('latin1'))) continue
      directoryKeys.add(directoryKey.toString('latin1'))
      this.#reindexJobs(directoryKey)
    }
    for (const stream of this.#blocks.rescued) this.#rescue(stream)
    // Salvaged streams have new ids, so the next server rebuilds the index.
    const timers = new TimerIndex(this.#rows)
    if (timers.load()) timers.reset()
    for (const space of PrefixRegistry.of(this.#rows).spaces.values()) space.rebuild()
    this.#rows.flush()
    this.#deleteWasteLater()
    this.#rows.flush()
    return corrupt
  }

  /** The store holds part of a record, and the new journal begins with the rest. */
  markRecordBegun(): void {
    this.#rows.effect = 0
    this.#rows.flush()
  }

  #key(directoryKey: Buffer): void {
    const rows = this.#rows
    try {
      const value = rows.read(Table.Directory, directoryKey)
      if (value === undefined) return
      const row = decodeDirectoryRow(directoryKey, value)
      const generation = directoryKey.readUInt32BE(0)
      const salvaged = (): KeyValue | undefined =>
        typeByCode(row.typeCode)
          ?.load(rows, row.objectId)
          .salvaged(() => rows.flushIfLarge())
      const twin = row.objectId === PACKED ? this.#blocks.take(generation, row.name) : salvaged()
      if (twin === undefined || isNothing(twin)) {
        twin?.drop()
        return this.#lose(directoryKey, row.name)
      }
      rows.put(
        Table.Directory,
        encodeDirectoryKey(generation, row.name),
        encodeDirectoryValue({ ...row, objectId: twin.object!.id, quarantined: false }),
      )
      const caveat = row.quarantined ? '; it was quarantined, so it may lack writes or hold part of a failed one' : ''
      this.#done.push(`key ${quoted(row.name)}: what is whole was saved (${twin.type})${caveat}`)
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      this.#lose(directoryKey, directoryKey.latin1Slice(5))
    }
  }

  /** For a key whose findings are all recoverable, so that it keeps its records and its part of the journal. */
  #reindexJobs(directoryKey: Buffer): void {
    const rows = this.#rows
    const { name, typeCode, objectId } = decodeDirectoryRow(directoryKey, rows.read(Table.Directory, directoryKey)!)
    const policy =
      typeCode === streamType.code && objectId !== PACKED ? policyOf(Stream.load(rows, objectId)) : undefined
    if (policy?.jobs === undefined) return
    rebuildJobIndexes(policy, () => rows.flushIfLarge())
    this.#done.push(`key ${quoted(name)}: the indexes of its job records were rebuilt`)
  }

  #rescue({ generation, name, expireAtMs, value }: RescuedStream): void {
    const directoryKey = encodeDirectoryKey(generation, name)
    const twin = unlessCorrupt(() => value.salvaged(() => undefined), undefined)
    if (twin === undefined) return this.#lose(directoryKey, name)
    const row = { name, typeCode: streamType.code, objectId: twin.object!.id, expireAtMs, fieldsExpireAtMs: 0 }
    this.#rows.put(Table.Directory, directoryKey, encodeDirectoryValue({ ...row, quarantined: false }))
    this.#rows.flushIfLarge()
    this.#done.push(`key ${quoted(name)}: what is whole was saved (stream)`)
  }

  #lose(directoryKey: Buffer, name: string): void {
    this.#rows.put(Table.Directory, directoryKey, undefined)
    this.#done.push(`key ${quoted(name)}: nothing could be saved`)
  }

  /** What nothing refers to any more, the remains of corrupt values included, is deleted by the next server. */
  #deleteWasteLater(): void {
    this.#environment.refresh()
    const { owned, trees } = checkStore(this.#environment, () => undefined)
    let ids = 0
    const retire = (table: Table, kind: DeletionKind, known: (id: number) => boolean): void => {
      let last = -1
      for (const key of this.#environment.keys(table)) {
        const id = getU48(key, 0)
        if (id === last || known(id)) continue
        last = id
        ids++
        this.#rows.retire(id, kind)
      }
    }
    for (const table of [Table.Metadata, Table.Parts]) retire(table, DeletionKind.Object, id => owned.has(id))
    for (const table of [Table.Pages, Table.Blocks]) retire(table, DeletionKind.Tree, id => trees.has(id))
    retire(Table.Deltas, DeletionKind.Tree, id => id === DEAD_RUNS_ID || trees.has(id))
    if (ids > 0) this.#done.push(`the rows of ${ids} objects and trees that nothing refers to are given up`)
  }
}

/** A stream is something while it is empty, unless it never had anything: so is one that the quarantine made. */
function isNothing(value: KeyValue): boolean {
  if (value instanceof Stream)
    return value.entriesAdded === 0 && value.groupCount === 0 && policyOf(value) === undefined
  return (value as { count?: number }).count === 0
}

/** Returns the number of records that it has written. */
function copyJournal(from: string, to: string, start: JournalPosition, lost: LostEffects, done: string[]): number {
  const position = start.sequence
  const buffer = new RecordBuffer()
  let next = position
  const warnings: string[] = []
  const log = { warning: (message: string) => void warnings.push(message) }
  const steps = carriedEffects(from, start)
  let step = steps.next()
  while (step.done !== true) step = steps.next()
  const request = new Request()
  const carried = step.value.flatMap(({ effects }) => effects)
  const copy = ({ nowMs, effects }: JournalRecord): void => {
    buffer.begin(next, nowMs)
    for (const { database, bytes } of carried.splice(0).concat(effects)) {
      if (lost.take(bytes, database)) continue
      if (parseOne(bytes, 0, request) === bytes.length) buffer.add(database, [request.encoded()])
      else done.push('journal: an effect that is not a command is dropped')
    }
    if (buffer.end()) next++
  }
  const { records } = recoverJournal(from, start, log, copy, { readOnly: true, isIdle: true, syncedTo: 0 })
  for (const warning of warnings) done.push(`journal: ${warning}`)
  if (start.effect !== undefined && records === 0) {
    done.push(`journal: record ${position} is lost, and the store keeps a part of its changes`)
  }
  for (const sentence of lost.sentences()) done.push(sentence)
  if (buffer.used > 0) {
    const fd = systemFiles.create(join(to, segmentName(position)))
    systemFiles.writeHeader(fd, encodeSegmentHeader(position))
    const wrote = systemFiles.writeRecords(fd, buffer.bytes, buffer.used, SEGMENT.BODY)
    systemFiles.close(fd)
    if (wrote < 0) throw new UsageError(`The journal could not be written: error ${-wrote}.`)
    syncPath(join(to, segmentName(position)))
  }
  syncPath(to)
  done.push(`journal: ${next - position} of ${records} records are kept`)
  return next - position
}

// A consistent copy of a data directory, beside a server that goes on writing: LMDB's own snapshot, and the journal
// behind the position that the snapshot stands for.
//
// Segments that a checkpoint deletes meanwhile stay readable, because they are opened before: they are looked for
// before the snapshot, during and after it. The copy ends with what the newest segment held at one moment; older ones
// do not change any more, so the journal has no gap. That is verified before the copy gets its name.

import {
  closeSync,
  copyFileSync,
  existsSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readSync,
  rmdirSync,
  rmSync,
  statSync,
} from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { makeDirectory, renameDurably, syncPath, withFile, writeAll } from '../../base/durable-file.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { EVIDENCE_FILE, readEvidence, writeEvidence } from '../../cluster/evidence/shard-evidence.js'
import type { ShardEvidence } from '../../cluster/evidence/shard-evidence.js'
import { IDENTITY_FILE } from '../../cluster/failover/identity.js'
import { formatSpans } from '../../cluster/reshard/plan.js'
import { FORMAT_NAME, isRedisFile, makePrivate, placesIn } from '../../storage/data-directory.js'
import type { DirectoryPaths } from '../../storage/data-directory.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { UncachedEnvironment } from '../../storage/lmdb/uncached-environment.js'
import { chooseCopyOnWrite } from '../../storage/disk/copy-on-write.js'
import { allocatedBytes } from '../../storage/disk/holes.js'
import { dropFile } from '../../storage/disk/uncached-file.js'
import { fileBytes } from '../../storage/disk/volume.js'
import { listSegments } from '../../storage/wal/journal-segment.js'
import { lostCheckpoint, readTrimMark } from '../../storage/wal/trim-mark.js'
import { LOCK_NAME } from '../../storage/lock.js'
import { EMPTY_POSITION } from '../../storage/lmdb/store-position.js'
import type { JournalPosition } from '../../storage/lmdb/store-position.js'
import { markRetentionPaused } from '../../keyspace/retention-pause.js'
import { storeFailureText } from '../../storage/system-error.js'
import { purgeBackup } from './copy-purge.js'
import { checkJournal, latestPosition } from './journal-check.js'
import { Progress } from './progress.js'

const POLL_MS = 20
const TRIES_MAX = 5
const COPY_BYTES = 1 << 20

export interface CopyReport {
  /** Of the store's file, and of the journal behind it. */
  readonly storeBytes: number
  readonly journalBytes: number
  readonly records: number
  /** Of a cluster node's data. */
  readonly slots?: string
  /** Why a backup may hold removed data. */
  readonly purgeFailure?: string
}

/**
 * Copies the data directory `from` to `to`, which must not exist or be empty; `to` appears when it is whole and
 * durable.
 * @throws UsageError when that cannot be; CorruptionError when the journal of `from` is corrupt
 */
export async function copyDirectory(from: string, to: string, output: ToolOutput): Promise<CopyReport> {
  const places = placesIn(from)
  return buildDirectory(to, draft => copyInto(draft, places, output))
}

/** As copyDirectory(), with retention paused. */
export async function restoreDirectory(from: string, to: string, output: ToolOutput): Promise<CopyReport> {
  const places = placesIn(from)
  return buildRestored(to, draft => copyInto(draft, places, output))
}

/** As buildDirectory(), with retention paused. */
export function buildRestored<T>(to: string, fill: (draft: string) => Promise<T>): Promise<T> {
  return buildDirectory(to, async draft => {
    const report = await fill(draft)
    markRetentionPaused(draft)
    return report
  })
}

/** As copyDirectory(), without the data that was removed before the last checkpoint. */
export async function backUpDirectory(from: string, to: string, output: ToolOutput): Promise<CopyReport> {
  const places = placesIn(from)
  return buildDirectory(to, async draft => {
    const report = await copyInto(draft, places, output)
    const purgeFailure = await purgeBackup(draft)
    const storeBytes = fileBytes(join(draft, 'store', DATA_FILE))
    return { ...report, storeBytes, ...(purgeFailure !== undefined && { purgeFailure }) }
  })
}

/**
 * Has `fill` make a directory, which gets the name `to` when it is whole.
 * @throws UsageError when `to` holds anything but what `mayStay` accepts
 */
export async function buildDirectory<T>(
  to: string,
  fill: (draft: string) => Promise<T>,
  mayStay?: (name: string) => boolean,
): Promise<T> {
  const target = resolve(to)
  const exists = existsSync(target)
  const isForeign = (name: string): boolean => name !== 'lost+found' && mayStay?.(name) !== true
  if (exists && (!statSync(target).isDirectory() || readdirSync(target).some(isForeign))) {
    throw new UsageError(`${to} exists and is not an empty folder: a copy is made in a new one.`)
  }
  makeDirectory(dirname(target))
  // An existing directory is filled from within: it may be a mount point, a link, or in a parent that is not ours.
  const draft = mkdtempSync(exists ? join(target, 'incomplete-copy-') : join(dirname(target), `.${basename(target)}-`))
  try {
    const report = await fill(draft)
    makePrivate(draft)
    syncPath(draft)
    if (exists) moveContents(draft, target)
    else renameDurably(draft, target)
    return report
  } catch (error) {
    rmSync(draft, { recursive: true, force: true })
    throw error
  }
}

/** FORMAT moves last: until then neither a server nor a tool takes `target` for a data directory. */
function moveContents(draft: string, target: string): void {
  makePrivate(target)
  const names = readdirSync(draft).sort((a, b) => Number(a === FORMAT_NAME) - Number(b === FORMAT_NAME))
  for (const name of names) renameDurably(join(draft, name), join(target, name))
  rmdirSync(draft)
}

async function copyInto(draft: string, places: DirectoryPaths, output: ToolOutput): Promise<CopyReport> {
  for (let tries = 1; ; tries++) {
    const copy = { store: join(draft, 'store'), journal: join(draft, 'journal') }
    using held = new HeldSegments(places.journal)
    using _ = setInterval(() => held.poll(), POLL_MS)
    mkdirSync(copy.store)
    chooseCopyOnWrite(copy.store)
    mkdirSync(copy.journal)
    held.poll()
    const trimMark = readTrimMark(places.journal)
    await copyStore(places.store, copy.store, output)
    held.poll()
    const start = await positionOf(copy.store)
    const position = start.sequence
    const evidence = readEvidence(places.path)
    const journalBytes = held.copyTo(copy.journal, start)
    const slots = slotsOf(evidence)
    const { findings, records } = checkJournal(copy.journal, () => start, false)
    if (position + records < trimMark) throw new CorruptionError(lostCheckpoint(position, trimMark))
    const hasMoved = slots !== slotsOf(readEvidence(places.path))
    if (findings.length === 0 && !hasMoved) {
      for (const { path } of listSegments(copy.journal)) await dropFile(path)
      copyOthers(places.path, draft)
      copyEvidence(evidence, draft, 'backup')
      const storeBytes = fileBytes(join(copy.store, DATA_FILE))
      return { storeBytes, journalBytes, records, ...(slots !== undefined && { slots }) }
    }
    if (hasMoved && tries === TRIES_MAX) throw new UsageError('Slots keep moving; try again after the rebalance.')
    if (!places.inUse || tries === TRIES_MAX) throw new CorruptionError(findings[0])
    rmSync(copy.store, { recursive: true })
    rmSync(copy.journal, { recursive: true })
  }
}

/** A snapshot of the store's file in `from`. */
async function copyStore(from: string, to: string, output: ToolOutput): Promise<void> {
  const file = join(from, DATA_FILE)
  if (!existsSync(file)) return
  const copied = join(to, DATA_FILE)
  const environment = UncachedEnvironment.open(from)
  const progress = new Progress(output, 'copied % bytes', allocatedBytes(statSync(file)))
  using _ = setInterval(() => progress.update(statSync(copied, { throwIfNoEntry: false })?.size ?? 0), 200)
  try {
    // Compact: the free pages of the file are left out. LMDB writes the copy with direct I/O.
    await environment.root.backup(to, true)
  } catch (error) {
    throw new UsageError(`The file ${file} cannot be copied: ${storeFailureText(error, to)}.`)
  } finally {
    await environment.close()
  }
  syncPath(copied)
  syncPath(to)
}

export async function positionOf(store: string): Promise<JournalPosition> {
  if (!existsSync(join(store, DATA_FILE))) return EMPTY_POSITION
  const { sequence, effect } = await using(UncachedEnvironment.open(store, 'paced'), latestPosition)
  return { sequence, effect }
}

/** What else lies in the directory: its format, and files that the configuration keeps there (users). */
export function copyOthers(from: string, to: string): void {
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    if (!entry.isFile() || entry.name === LOCK_NAME || isRedisFile(entry.name)) continue
    // A copy must not pass for the cluster node that it was taken from.
    if (entry.name.startsWith(IDENTITY_FILE) || entry.name.startsWith(EVIDENCE_FILE)) continue
    copyFileSync(join(from, entry.name), join(to, entry.name))
    syncPath(join(to, entry.name))
  }
  syncPath(to)
}

/** Records the shard and slots of a cluster node's data in a copy of it. A copy of a repaired directory is one too. */
export function copyEvidence(evidence: ShardEvidence | undefined, to: string, copy: ShardEvidence['copy']): void {
  if (evidence !== undefined) writeEvidence(to, { ...evidence, copy: evidence.copy === 'repair' ? 'repair' : copy })
}

function slotsOf(evidence: ShardEvidence | undefined): string | undefined {
  return evidence?.held && formatSpans(evidence.held.slots)
}

/** Segments of a journal that somebody else writes and deletes, kept open. */
class HeldSegments {
  readonly #dir: string
  readonly #fds = new Map<number, { fd: number; name: string }>()

  constructor(folder: string) {
    this.#dir = folder
  }

  poll(): void {
    if (!existsSync(this.#dir)) return
    for (const { first, path } of listSegments(this.#dir)) {
      if (this.#fds.has(first)) continue
      try {
        this.#fds.set(first, { fd: openSync(path, 'r'), name: basename(path) })
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      }
    }
  }

  /** Copies what a start from `position` reads; returns the bytes. */
  copyTo(folder: string, { sequence, effect }: JournalPosition): number {
    const firsts = [...this.#fds.keys()].sort((a, b) => a - b)
    // Replay from inside a segment may need settings and staged arguments of earlier ones.
    const needed = effect === undefined ? firsts.slice(Math.max(firsts.indexOf(sequence), 0)) : firsts
    let sum = 0
    // The newest first: what it holds now is the end of the copy, and those before it are closed for good.
    for (const first of needed.reverse()) {
      const { fd, name } = this.#fds.get(first)!
      sum += copyBytes(fd, fstatSync(fd).size, join(folder, name))
    }
    syncPath(folder)
    return sum
  }

  [Symbol.dispose](): void {
    for (const { fd } of this.#fds.values()) closeSync(fd)
  }
}

function copyBytes(from: number, length: number, path: string): number {
  withFile(path, 'wx', to => {
    const buffer = Buffer.allocUnsafe(COPY_BYTES)
    for (let at = 0; at < length;) {
      const read = readSync(from, buffer, 0, Math.min(COPY_BYTES, length - at), at)
      if (read === 0) break
      writeAll(to, buffer.subarray(0, read))
      at += read
    }
    fsyncSync(to)
  })
  return length
}

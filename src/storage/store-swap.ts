// Replaces the store and journal of a data directory with a store received by a full sync. The old files are only moved
// aside: while store/replaced.mdb exists, opening the directory puts them back. Nothing moves between store/ and
// journal/, which may be on different volumes. See docs/format/replication.md.

import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectory, renameDurably, syncPath } from '../base/durable-file.js'
import { DATA_FILE, READERS_FILE } from './lmdb/store-files.js'
import { systemFiles } from './wal/journal-segment.js'
import { BACKLOG_NAME } from './wal/replication-backlog.js'
import { SYNC_MARK_NAME } from './wal/sync-mark.js'
import { TRIM_MARK_NAME } from './wal/trim-mark.js'

const DATA = join('store', DATA_FILE)
const OLD_DATA = 'store/replaced.mdb'
const OLD_JOURNAL = 'journal/replaced'
const MARKS = [SYNC_MARK_NAME, TRIM_MARK_NAME]
const RECURSIVE = { recursive: true, force: true } as const

/** Where a full sync keeps its files: `data` is laid out as a data directory, of which only the store is used. */
export function incomingPaths(dir: string): { root: string; data: string; store: string } {
  const root = join(dir, 'store/incoming')
  return { root, data: join(root, 'data'), store: join(root, 'data/store') }
}

export function isSwapping(dir: string): boolean {
  return existsSync(join(dir, OLD_DATA))
}

/** The directory must be locked and its store closed. Nothing may be journaled before commitSwap(). */
export function beginSwap(dir: string): void {
  rmSync(join(dir, OLD_JOURNAL), RECURSIVE)
  makeDirectory(join(dir, OLD_JOURNAL))
  renameDurably(join(dir, DATA), join(dir, OLD_DATA))
  moveJournal(join(dir, 'journal'), join(dir, OLD_JOURNAL))
  install(dir, join(incomingPaths(dir).store, DATA_FILE))
}

export function commitSwap(dir: string): void {
  systemFiles.remove(join(dir, OLD_DATA))
  syncPath(join(dir, 'store'))
  rmSync(join(dir, OLD_JOURNAL), RECURSIVE)
}

/** Undoes an uncommitted swap and deletes what a full sync left behind. May itself be interrupted at any point. */
export function recoverSwap(dir: string): void {
  if (isSwapping(dir)) {
    if (existsSync(join(dir, DATA))) {
      for (const name of MARKS) rmSync(join(dir, 'journal', name), { force: true })
      syncPath(join(dir, 'journal'))
      rmSync(join(dir, DATA))
      syncPath(join(dir, 'store'))
    }
    moveJournal(join(dir, OLD_JOURNAL), join(dir, 'journal'))
    install(dir, join(dir, OLD_DATA))
  }
  for (const path of [join(dir, OLD_JOURNAL), incomingPaths(dir).root]) if (existsSync(path)) rmSync(path, RECURSIVE)
}

function install(dir: string, file: string): void {
  // A tool that is reading the other file keeps that file's transaction number alive in the reader table.
  rmSync(join(dir, 'store', READERS_FILE), { force: true })
  renameDurably(file, join(dir, DATA))
}

function moveJournal(from: string, to: string): void {
  for (const name of readdirSync(from)) {
    if (name.endsWith('.seg') || MARKS.includes(name) || name === BACKLOG_NAME) {
      renameSync(join(from, name), join(to, name))
    }
  }
  syncPath(to)
  syncPath(from)
}

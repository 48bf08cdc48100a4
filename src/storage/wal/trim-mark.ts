// The file `TRIMMED`: the position of the last checkpoint that deleted segments. If the device loses that checkpoint's
// meta page, LMDB opens the checkpoint before, and only this file shows it. It is never synced, so it may lag.

import { join } from 'node:path'
import { systemFiles } from './journal-segment.js'
import { encodeSyncMark, readSyncMark } from './sync-mark.js'

export const TRIM_MARK_NAME = 'TRIMMED'

/** @throws the system's error */
export function writeTrimMark(dir: string, position: number): void {
  systemFiles.writeMark(join(dir, TRIM_MARK_NAME), encodeSyncMark(position))
}

/** 0 if the file is missing or corrupt. */
export function readTrimMark(dir: string): number {
  return readSyncMark(dir, TRIM_MARK_NAME) ?? 0
}

export function lostCheckpoint(position: number, trimMark: number): string {
  return `The store is damaged: it has lost a checkpoint with the journal records ${position} to ${trimMark - 1}.`
}

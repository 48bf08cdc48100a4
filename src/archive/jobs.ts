// What the server asks of the process that writes the archive, and what that answers.

import type { StoreFile } from '../storage/lmdb/read-store-file.js'
import type { Epoch, History } from '../storage/wal/history.js'
import type { ShardNote } from './file-format.js'
import type { BaseName } from './names.js'
import type { Retention } from './retention.js'

export interface Place {
  readonly archive: string
  /** The server's journal directory. */
  readonly journal: string
  /** What must stay free if the archive shares the journal's file system. */
  readonly keepFreeBytes: number
  readonly timeline: string
}

/** Where a timeline begins. */
export interface Origin {
  readonly first: number
  readonly atMs: number
  /** Of the record before `first`. */
  readonly epoch?: Epoch
  /** The data directory was new, so its base needs no store. */
  readonly isEmpty: boolean
}

/** The state of a node at one moment. */
export interface Moment {
  readonly history: History
  /** The records below it are in the journal's files. */
  readonly end: number
  /** As in SegmentName. */
  readonly throughMs: number
  readonly primaryMs: number
  readonly address: string
}

export interface Jobs {
  /** Brings a timeline up to a moment. */
  readonly ship: {
    readonly job: Place & {
      readonly origin: Origin
      readonly moment: Moment
      readonly shards: readonly ShardNote[]
      readonly isStop: boolean
      /** Segments that have left the journal. */
      readonly held: string
      /** The server has seen a base in this timeline. */
      readonly hadBase: boolean
      readonly nowMs: number
    }
    readonly result: {
      /** Why the timeline cannot go on. */
      readonly broken?: string
      /** What somebody has deleted from it. Said once. */
      readonly lost?: string
      /** Of the last base from which the records lead to the end. */
      readonly lastBaseMs?: number
      /** The archive is on the journal's file system. Absent if the timeline is broken. */
      readonly sharesDisk?: boolean
    }
  }
  /** Copies a store whose pages the server holds in place. The copy stays hidden. Progress is the bytes read. */
  readonly copy: {
    readonly job: Place & BaseName & { readonly file: StoreFile; readonly holeBytes: number }
    readonly result: { readonly draft: string }
  }
  /** The server has held the pages throughout, so the copy is good. */
  readonly publish: { readonly job: Place & BaseName & { readonly draft: string }; readonly result: object }
  readonly prune: {
    readonly job: Place & Retention
    readonly result: object
  }
}

export type JobMessage =
  | { [K in keyof Jobs]: { readonly id: number; readonly kind: K; readonly job: Jobs[K]['job'] } }[keyof Jobs]
  | { readonly id: number; readonly kind: 'cancel' }

export type JobAnswer = { readonly id: number } & (
  | { readonly bytes: number }
  | { readonly result: object }
  | { readonly error: string }
  | { readonly invariant: string }
)

/** Reports the bytes done so far. @throws when the job was cancelled */
export type OnProgress = (bytes: number) => void

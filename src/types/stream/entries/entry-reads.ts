// The two ways to read a stream's entries: a range, and a list of IDs. Both stored forms have both.
//
// What a command reads is valid until that command ends, and a read may throw PageMiss or CorruptionError. A long read
// shows the entries of its first moment for as long as it takes.

import type { StreamId } from '../../../base/stream-id.js'
import type { PageMiss } from '../../../storage/cache/page-misses.js'
import type { Requests } from '../../../storage/cache/requests.js'
import type { LongRead } from '../../long-read.js'
import type { WireSlice } from './entry-run.js'
import type { EntrySearch } from './entry-search.js'

/** A 'queue' goes forwards, and is known to continue after the range, as a consumer group does. */
export type RangeOrder = 'forwards' | 'backwards' | 'queue'

/** Sees entries in ascending order, even in a read that goes backwards. They are valid during the call. */
export type VisitRun = (run: WireSlice) => void
/** Sees an entry, or that there is none: bytes is undefined then. */
export type VisitFound = (id: StreamId, bytes: Buffer | undefined, from: number, to: number) => void

export interface LongRange extends LongRead<VisitRun> {
  readonly count: number
}

/**
 * Its slices come in reading order, and the entries of each ascend. An iteration reads only a little ahead of the slice
 * that it gives, and the stream may change between two slices.
 */
export interface EntryRange<S extends WireSlice = WireSlice> extends Iterable<S> {
  /** The most entries that it may have. */
  readonly count: number
  /** Whether it has more than about `bytes`. Reads no entry. False may also mean that fetch() and read() will miss. */
  exceeds(bytes: number): boolean
  /** Has the entries read, and returns what read() would throw. Suspending a command with that costs less. */
  fetch(): PageMiss | undefined
  /** Has the entries read for a later command. @param requests gets what that command would wait for */
  request(requests: Requests): void
  read(): readonly S[]
  /** The slice that read() would give first. */
  first(): S | undefined
  open(): LongRange
  /**
   * Offers its first entries to the search. Returns whether all have been examined, or as fetch().
   */
  search(search: EntrySearch): boolean | PageMiss
}

/** In place of an entry that is not held. */
export type Exists = true | undefined

/** What earlier steps of a command have found in the pages that they read, by the name of the part. */
export type Findings = Map<string, { readonly ids: readonly StreamId[]; readonly exist: readonly Exists[] }>

/** The stream must not change while the list is in use. */
export interface EntryList {
  readonly ids: readonly StreamId[]
  /** About the bytes of the entries. */
  readonly entryBytes: number
  /** The memory that the entries would keep, with their neighbours. */
  readonly heldBytes: number
  /** How many of the IDs have their cold entries read together, in one batch. */
  readonly countInBatch: number
  /** How many of the IDs it takes for their entries to exceed `bytesMax`; all of them if they do not. */
  countFitting(bytesMax: number, extraBytes?: number): number
  /** Has the first batch read. @param requests gets what the command must wait for */
  request(requests: Requests): void
  /** The entry of each ID. */
  read(): (WireSlice | undefined)[]
  /**
   * Whether each entry exists. It holds one batch at a time.
   * @param verifies whether entries are read too whose IDs are known without that
   * @param findings of earlier calls. With them, it reads one batch, and gives undefined if more are left. Without
   * them, the batches after the first block the server.
   */
  exist(verifies: boolean, findings?: Findings): Exists[] | undefined
}

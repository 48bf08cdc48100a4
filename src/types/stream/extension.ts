// What a stream and its groups know of their extension. A plain stream has none. The core stores an extension's bytes,
// tells it of changes, and asks it the questions below. It never looks inside.

import type { StreamId } from '../../base/stream-id.js'
import type { Compression } from '../../native/row-codec.js'
import type { WireSlice } from './entries/entry-run.js'
import type { PelObserver, Pending } from './pel/pending.js'

/** The part of an extension that is a section of its paged owner's record, and is loaded and dropped with it. */
export interface ExtensionRecord {
  encode(): Buffer
  memoryUsage(): number
  digest(feed: (bytes: Uint8Array) => void): void
  /** Its owner is unloaded. */
  release(): void
  /** Its owner is deleted. */
  drop(): void
}

/** A stream has one whenever one of its groups has one. */
export interface PagedExtension extends ExtensionRecord {
  /** Undefined for the default. */
  readonly compression: Compression | undefined
  /** The stream is about to change, or one of its groups. @param group its name, if it has an extension */
  noteWrite(group?: string): void
  onAppended(): void
  /** A group may need entries from now on that it did not need. */
  onReferencesAdded(): void
}

/** All extensions of a packed stream and its groups, which share one section of the record. */
export interface PackedExtension<Group> {
  /** It must be opened anew. */
  readonly isStale: boolean
  digest(feed: (bytes: Uint8Array) => void): void
  ofGroup(group: Group): GroupExtension | undefined
  /** As ofGroup(), but undefined while the extension need not hear of changes. Opening one is costly. */
  observer(group: Group): GroupExtension | undefined
  /** As GroupExtension.isIndexed, mostly without opening that. */
  isIndexed(group: Group): boolean
  /** As GroupExtension.holdsBack, without opening that. */
  holdsBack(name: string): boolean
  onGroupDestroyed(name: string): void
}

/** Neither figure needs a read. */
export interface GroupRecord extends ExtensionRecord {
  /** Whether its settings depend on defaults, which may change while the group is unloaded. */
  readonly followsDefaults: boolean
  /** How many entries it has been given that its stream did not get. */
  readonly redriven: number
}

export interface GroupExtension extends PelObserver, UnreadEntries, Redelivery {
  readonly record: GroupRecord
  /** Whether it indexes, skips, holds or limits entries. Reads nothing. */
  readonly isScheduling: boolean
  /** Whether it may limit a part of its backlog. Reads nothing. */
  readonly limitsTenants: boolean
  /** Whether retention spares what the group has not finished, and MAXBACKLOG counts it. Reads nothing. */
  readonly holdsBack: boolean
  onConsumerCreated(nowMs: number): void
  /** The last delivered ID was set. */
  rewind(): void
  /** A repair may have removed entries or pending entries. */
  rebuild(): void
}

/** An extension may deliver entries out of ID order, or never. */
export interface UnreadEntries {
  /** Whether it keeps an index of unread entries. Some entries after the last delivered ID may then be finished. */
  readonly isIndexed: boolean
  /** Whether an indexed group delivers in ID order for now. */
  readonly isAllPlain: boolean
  /** Of an indexed group: the last ID that the index has looked at. */
  readonly reach: StreamId
  /** Of an indexed group: it needs every entry after this ID. */
  readonly needsAllAfter: StreamId
  /** Of an indexed group, for an ID after the last delivered one. */
  isUnread(id: StreamId): boolean
  /** Whether lag() may differ from the number of entries after the last delivered ID. */
  readonly hasOwnLag: boolean
  lag(): number
}

/** An extension may withhold a pending entry from claims, and keep its own copy of the entry. */
export interface Redelivery {
  mayClaim(pending: Pending, nowMs: number): boolean
  readonly hasPayloads: boolean
  payloadOf(id: StreamId): WireSlice | undefined
}

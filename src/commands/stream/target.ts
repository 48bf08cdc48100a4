// A group that a command has found, with its stream.

import type { StreamId } from '../../base/stream-id.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'

export interface FoundGroup {
  readonly stream: StreamValue
  readonly group: StreamGroup
}

export interface KeyedGroup extends FoundGroup {
  readonly key: string
}

/** One stream of an XREADGROUP. */
export interface ReadTarget extends KeyedGroup {
  /** ID_NEW, or where the history begins. */
  readonly id: StreamId
  readonly covered?: Covered | undefined
}

/** What the steps of a long read have done for one stream: `count` entries in (after, last]. */
export interface Covered {
  readonly groupId: number
  readonly after: StreamId
  last: StreamId
  count: number
  /** How many more the read may take; 0 once it is done with the stream. */
  left: number
}

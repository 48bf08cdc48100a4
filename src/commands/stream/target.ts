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
}

// All that commands use of types/stream. Values in, values out: no client, no reply, no argv.

export { WireCursor } from '../../storage/pages/wire-cursor.js'
export type { Count } from './count.js'
export type { WireSlice } from './entries/entry-run.js'
export type { NodeLimits } from './trim/node-rules.js'
export type { Trim } from './trim/trim.js'
export type { Claimable, GroupConsumer, Pending } from './pel/pending.js'
export type { PelMatches } from './pel/pel-search.js'
export type { ReferencePolicy } from './groups/references.js'
export type { IdempotenceLimits } from './idempotence-window.js'
export type { StreamGroup, StreamValue } from './stream-value.js'
export { ascending, ascends, eachAmong, eachOnce } from './id-order.js'
export { digestOfId, digestOfPairs } from './idempotence.js'
export type { SearchRange, Trimmable } from './trim/trim-search.js'
export { dropReferences, trimUnreferenced, trimWithReferences } from './groups/references.js'
export { findTrimmable } from './trim/trim-search.js'
export { findNeeded, textsOf, untilSearched } from './groups/reference-search.js'
export type { ReferenceSearch } from './groups/reference-search.js'
export {
  eachExtendedGroup,
  fewGroupsWhere,
  hasManyGroups,
  maybeSchedulingGroups,
  someExtendedGroup,
} from './groups/many-groups.js'
export { Consumer } from './groups/consumer.js'
export { ConsumerGroup } from './groups/group.js'
export { PackedStream } from './packed/packed-stream.js'
export { createStream, Stream, streamType } from './stream.js'

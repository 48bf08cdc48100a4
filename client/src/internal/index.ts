// `millrace-client/internal`: what the server's command-line tools need besides the public libraries.

export { Connection } from '../common/connection.js'
export type { WireEntry } from '../common/follow-links.js'
export { primariesOf } from '../delivery/primaries.js'
export { DECODED, scanPages } from '../delivery/scan-pages.js'
export type { ReplyForm } from '../delivery/scan-pages.js'
export { idOf, positionOf } from '../delivery/stream-pages.js'
export type { Position } from '../delivery/stream-pages.js'
export { encodeValue } from '../delivery/jobs/job-values.js'
export { SHARD_MAX } from '../mailbox/mailbox-keys.js'
export { RedisRegistry } from '../mailbox/redis-registry.js'
export { RedisWatermarks } from '../mailbox/redis-watermarks.js'
export { highestOf, lowestOf } from '../mailbox/watermarks.js'

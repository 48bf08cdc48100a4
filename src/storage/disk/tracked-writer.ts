// A checkpoint writer that tells DiskSpace when each of its transactions starts and ends.

import type { CheckpointSink } from '../checkpoint/checkpoint.js'
import type { DiskSpace } from './disk-space.js'

export function trackedWriter(writer: CheckpointSink, disk: DiskSpace): CheckpointSink {
  return {
    begin() {
      disk.transactionStarted()
      const reply = writer.begin()
      // Registered first, so the state is current when the caller releases waiting writes.
      void reply.then(({ failure }) => disk.transactionEnded(failure))
      return reply
    },
    get isBehind() {
      return writer.isBehind
    },
    warmUp: () => writer.warmUp(),
    spareMemory: () => writer.spareMemory(),
    send: (pack, next, reclaimRowsMax) => writer.send(pack, next, reclaimRowsMax),
    returnSome: request => writer.returnSome(request),
    close: () => writer.close(),
  }
}

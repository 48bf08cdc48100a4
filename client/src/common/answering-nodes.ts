// Which node of a cluster last answered for each slot. A command without keys is never redirected, so it cannot be
// routed by the client's slot map: that may be out of date or have gaps, and ioredis then picks a random node.

import type { Cluster, Command, Redis } from 'ioredis'

export class AnsweringNodes {
  readonly #sockets = new Map<number, object>()

  constructor(private readonly cluster: Cluster) {}

  /** Call before the command is sent, and call the result when it has succeeded. */
  watch(command: Command): () => void {
    const slot = command.getSlot()
    const toWritable = command.toWritable.bind(command)
    let last: object | undefined
    // ioredis encodes a command for each socket that it tries.
    command.toWritable = socket => toWritable((last = socket))
    return () => {
      if (typeof slot === 'number' && last !== undefined) this.#sockets.set(slot, last)
    }
  }

  /** Undefined when none has answered, or the connection has ended since. */
  of(slot: number): Redis | undefined {
    const socket = this.#sockets.get(slot)
    return socket && this.cluster.nodes('all').find(({ stream, status }) => stream === socket && status === 'ready')
  }
}

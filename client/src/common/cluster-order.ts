// Keeps the requests of a slot in order on the application's Cluster. ioredis tries random nodes, where requests
// overtake each other, when the slot is missing from its map (`stringNumbers` leaves gaps) or when the slot's node is
// still connecting and there is no offline queue. One request then finds the way, and the others wait for it.

import type { Cluster, Command } from 'ioredis'
import { addressOf } from './redis-client.js'

export class ClusterOrder {
  readonly #firstRequests = new Map<number, Promise<unknown>>()

  constructor(private readonly cluster: Cluster) {}

  send(command: Command): Promise<unknown> {
    const send = (): Promise<unknown> => this.cluster.sendCommand(command) as Promise<unknown>
    const slot = command.getSlot()
    if (typeof slot !== 'number') return send()
    const first = this.#firstRequests.get(slot)
    if (first !== undefined) {
      // A request that reaches the right node by chance teaches ioredis no route.
      const again = (): Promise<unknown> => this.send(command)
      return first.then(again, again)
    }
    if (this.#hasRoute(slot)) return send()
    const reply = send()
    const forget = (): void => void this.#firstRequests.delete(slot)
    this.#firstRequests.set(slot, reply)
    reply.then(forget, forget)
    return reply
  }

  #hasRoute(slot: number): boolean {
    const address = this.cluster.slots[slot]?.[0]
    if (address === undefined) return false
    if (this.cluster.options.enableOfflineQueue) return true
    return this.cluster.nodes('master').some(node => node.status === 'ready' && addressOf(node) === address)
  }
}

// An *order* is a change that a prefix group makes once in each stream that exists: where it starts, a move, or its
// end. Orders are numbered. A stream's profile has the number of the last one that the stream has been through, so
// adoption carries each out once, whatever interrupts it. See docs/internals/delivery.md#orders.

export interface Order {
  readonly serial: number
  readonly kind: 'start' | 'move' | 'destroy'
  readonly prefix: string
  readonly group: string
  /** The ID up to which the group has read, or `$`. A 'destroy' has none. */
  readonly id?: string
}

/** A catalog keeps its latest orders, for a shard that has missed some of its versions. */
const KEPT = { orders: 256, bytes: 64 << 10 } as const

export function isOrder({ serial, kind, prefix, group, id }: Order): boolean {
  const hasId = kind === 'destroy' || ((kind === 'start' || kind === 'move') && /^(\$|\d+-\d+)$/.test(id!))
  return Number.isSafeInteger(serial) && typeof prefix === 'string' && typeof group === 'string' && hasId
}

/** Adds the order, and leaves out those that it makes pointless. */
export function withOrder(orders: readonly Order[], order: Order): Order[] {
  const isReplaced = ({ prefix, group, kind }: Order): boolean =>
    prefix === order.prefix && group === order.group && (order.kind === 'destroy' || kind === order.kind)
  return [...orders.filter(other => !isReplaced(other)), order]
}

/** The latest ones, as many as a catalog keeps. */
export function latestOrders(orders: readonly Order[]): Order[] {
  let bytes = 0
  const tooOld = orders.findLastIndex(order => (bytes += Buffer.byteLength(JSON.stringify(order))) > KEPT.bytes)
  return orders.slice(Math.max(tooOld + 1, orders.length - KEPT.orders))
}

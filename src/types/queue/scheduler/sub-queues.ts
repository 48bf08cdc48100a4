// Many queues of entry IDs in one tree. A key is the queue's name, a section and an ID, so a queue's members lie
// together: by section, then by ID. No name may be a prefix of another.

import { ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { ItemTree } from '../policy/item-tree.js'
import { BufferedQueues, SHORT_FRONTS } from './buffered-queues.js'
import type { QueueCursor } from './buffered-queues.js'
import { idIn, sectionKey } from './keys.js'

export class SubQueues {
  readonly #queues: BufferedQueues

  constructor(tree: ItemTree) {
    this.#queues = new BufferedQueues(tree, SHORT_FRONTS)
  }

  /** The members of all queues. */
  get count(): number {
    return this.#queues.count
  }

  set(name: string, section: number, id: StreamId, isMember: boolean): void {
    if (isMember) this.#queues.add(name, sectionKey(section, id))
    else this.#queues.delete(name, sectionKey(section, id))
  }

  has(name: string, section: number, id: StreamId): boolean {
    return this.#queues.has(name, sectionKey(section, id))
  }

  /** At the queue's first member from this place on. */
  open(name: string, section?: number, id: StreamId = ID_MIN): SubQueueCursor {
    return new SubQueueCursor(this.#queues.open(name, section === undefined ? '' : sectionKey(section, id)))
  }

  /** The members of a section that precede `id`. */
  countBelow(name: string, section: number, id: StreamId): number {
    return this.#queues.rank(name, sectionKey(section, id)) - this.#queues.rank(name, sectionKey(section, ID_MIN))
  }

  /** The member that has `rank` members before it. */
  idAt(name: string, rank: number): StreamId | undefined {
    const key = this.#queues.keyAt(name, rank)
    return key === undefined ? undefined : idIn(key, 1)
  }

  preload(name: string, section: number, id: StreamId): void {
    this.#queues.preload(name, sectionKey(section, id))
  }

  clear(): void {
    this.#queues.clear()
  }
}

/** Void once the queues change. */
export class SubQueueCursor {
  section = 0
  /** Undefined after the last member. */
  id: StreamId | undefined = undefined

  constructor(private readonly items: QueueCursor) {
    this.#read()
  }

  next(): void {
    this.items.next()
    this.#read()
  }

  #read(): void {
    const { item } = this.items
    this.id = item && idIn(item.key, 1)
    if (item !== undefined) this.section = item.key.charCodeAt(0)
  }
}

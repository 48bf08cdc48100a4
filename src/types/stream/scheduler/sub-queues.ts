// Many queues of entry IDs in one tree. A key is the queue's name, a section and an ID, so a queue's members lie
// together: by section, then by ID. No name may be a prefix of another.

import { getId, ID_MIN, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Requests } from '../../../storage/cache/requests.js'
import type { ItemTree, KeyCursor } from '../policy/item-tree.js'
import { keyOf } from './keys.js'

export class SubQueues {
  constructor(private readonly tree: ItemTree) {}

  set(name: string, section: number, id: StreamId, isMember: boolean): void {
    const key = keyOf(name + String.fromCharCode(section), id)
    if (isMember) this.tree.set(key)
    else this.tree.delete(key)
  }

  /** At the queue's first member from this place on. */
  open(name: string, section = 0, id: StreamId = ID_MIN): SubQueueCursor {
    return new SubQueueCursor(name, this.tree.cursor(keyOf(name + String.fromCharCode(section), id)))
  }

  /** The members of a section that precede `id`. */
  countBelow(name: string, section: number, id: StreamId): number {
    const prefix = name + String.fromCharCode(section)
    return this.tree.rank(keyOf(prefix, id)) - this.tree.rank(keyOf(prefix, ID_MIN))
  }

  preload(name: string, section: number, id: StreamId): void {
    this.tree.preload(keyOf(name + String.fromCharCode(section), id))
  }

  /** Requests the page that open() begins with. */
  request(name: string, requests: Requests): void {
    this.tree.request(keyOf(name + String.fromCharCode(0), ID_MIN), requests)
  }

  clear(): void {
    this.tree.clear()
  }
}

/** Void once the tree changes. */
export class SubQueueCursor {
  section = 0
  /** Undefined after the last member. */
  id: StreamId | undefined = undefined

  constructor(
    private readonly name: string,
    private readonly items: KeyCursor,
  ) {
    this.#read()
  }

  next(): void {
    this.items.next()
    this.#read()
  }

  #read(): void {
    const { name } = this
    const { page, index } = this.items
    this.id = undefined
    if (page === undefined) return
    const { bytes } = page
    const at = page.keyStart(index)
    if (page.keyEnd(index) - at !== name.length + 1 + STREAM_ID_BYTES) return
    for (let i = 0; i < name.length; i++) if (bytes[at + i] !== name.charCodeAt(i)) return
    this.section = bytes[at + name.length]
    this.id = getId(bytes, at + name.length + 1)
  }
}

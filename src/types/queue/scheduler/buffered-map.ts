// A map in an item tree, whose changed values stay decoded in memory until the next checkpoint.

import type { Content } from '../../../storage/pages/item-bytes.js'
import type { ItemTree } from '../policy/item-tree.js'
import { TreeBuffer } from '../policy/tree-buffer.js'
import { keyOf } from './keys.js'

/** An estimate for an item with its key, without its value. */
const ITEM_BYTES = 160

export interface ValueCodec<V> {
  encode(value: V): Content
  decode(bytes: Buffer, key: string): V
  memoryBytes(value: V): number
}

interface Changed<V> {
  value: V
  bytes: number
  /** The tree has an earlier value. */
  readonly isStored: boolean
}

export class BufferedMap<V> extends TreeBuffer {
  readonly #codec: ValueCodec<V>
  #changed: Map<string, Changed<V>> | undefined

  constructor(tree: ItemTree, codec: ValueCodec<V>) {
    super(tree)
    this.#codec = codec
  }

  /** May return the very object that set() was given. */
  get(key: string): V | undefined {
    const changed = this.#changed?.get(key)
    if (changed !== undefined) return changed.value
    const bytes = this.tree.count === 0 ? undefined : this.tree.get(keyOf(key))
    return bytes && this.#codec.decode(bytes, key)
  }

  set(key: string, value: V): void {
    const { tree } = this
    const changed = this.#changed?.get(key)
    const bytes = ITEM_BYTES + this.#codec.memoryBytes(value)
    if (changed !== undefined) {
      tree.markOwnerDirty()
      this.charge(bytes - changed.bytes, 0)
      changed.value = value
      changed.bytes = bytes
    } else if (this.hasMemory && this.mayDefer) {
      const isStored = tree.count > 0 && tree.markPageDirty(keyOf(key)).indexOf(keyOf(key)) >= 0
      tree.markOwnerDirty()
      this.#changed ??= new Map()
      this.#changed.set(key, { value, bytes, isStored })
      this.charge(bytes, 1)
      if (!isStored) this.extraCount++
    } else tree.set(keyOf(key), this.#codec.encode(value))
  }

  delete(key: string): boolean {
    const { tree } = this
    const changed = this.#changed?.get(key)
    if (changed === undefined) return tree.count > 0 && tree.delete(keyOf(key))
    tree.markOwnerDirty()
    this.#changed!.delete(key)
    this.charge(-changed.bytes, -1)
    if (changed.isStored) tree.delete(keyOf(key))
    else this.extraCount--
    return true
  }

  /** Ascending. Nothing may change during the iteration. */
  *keysFrom(start: string): Generator<string, undefined> {
    if (this.extraCount > 0) this.writeBack()
    for (const { key } of this.tree.from(Buffer.from(start, 'latin1'))) yield key.latin1Slice()
  }

  protected write(): void {
    for (const [key, { value }] of this.#changed!) this.tree.set(keyOf(key), this.#codec.encode(value))
  }

  protected forget(): void {
    this.#changed = undefined
  }
}

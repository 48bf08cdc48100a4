// A page held as it is for a reply that runs on: whoever is about to change the page copies it first. One pin serves
// all replies that hold the same state of a page.
//
// Invariant: `page` has the state that it had when the pin was made, as long as anybody holds the pin.

import type { Page, PageCodec } from '../pages/page.js'
import type { ClockCache } from '../cache/page-cache.js'

export class PagePin<P extends Page<unknown>> {
  /** Replies that hold it. */
  holders = 0
  readonly #cache: ClockCache
  /** The memory of a page that its tree has given up, and 0 before that. */
  #ownBytes = 0

  /** @param isOwn the tree does not have the page in memory */
  constructor(
    public page: P,
    cache: ClockCache,
    isOwn: boolean,
  ) {
    this.#cache = cache
    if (isOwn) this.takeOver()
  }

  /** The page is about to change in place: the pin gets a page of its own, with the same bytes. */
  keep<K>(codec: PageCodec<K, P & Page<K>>): void {
    if (this.holders === 0) return
    const { page } = this
    // Bytes handed out by encodeBody() do not change, so that a page may be made of them.
    if (this.#ownBytes === 0) this.page = codec.decode(page.encodeBody(), page.count)
    this.takeOver()
  }

  /** From now on the page takes memory only because of the pin. */
  takeOver(): void {
    if (this.#ownBytes > 0) return
    this.#ownBytes = this.page.memoryBytes
    this.#cache.pinnedBytes += this.#ownBytes
  }

  /** Its last holder has let go. */
  end(): void {
    if (this.#ownBytes === 0) return
    this.#cache.pinnedBytes -= this.#ownBytes
    this.page.release?.()
  }
}

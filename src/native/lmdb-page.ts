// Checks of LMDB's pages. LMDB itself and the server's reader run the same code. See native/src/storage/lmdb_page.h.

export interface LmdbPageAddon {
  /** 1 if `page` is the intact branch or leaf that `reference` names, in a file of `pageCount` pages. */
  isLmdbTreePage(page: Buffer, reference: number, pageCount: number, inFreeList: 0 | 1): number
  /** 1 if a record of the free list is intact. `ownPages` is empty for a record that lies in its leaf. */
  isLmdbFreeRecord(record: Buffer, ownPages: Buffer, pageBytes: number, pageCount: number): number
  /** The seal that a meta page should have. */
  lmdbMetaSeal(meta: Buffer): number
}

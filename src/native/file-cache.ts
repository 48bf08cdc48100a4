// The addon's functions that keep bulk reads and writes out of the kernel's cache.

/** A running native/src/storage/cache_sweeper.h. */
export interface Sweeper {
  readonly brand: unique symbol
}

declare global {
  interface BufferConstructor {
    /** For direct I/O. Node has this form since 26.8, but @types/node lacks it. */
    allocUnsafeSlow(size: number, alignment: number): Buffer<ArrayBuffer>
  }
}

export interface FileCacheAddon {
  /** Must be stopped before the file is unmapped. @param path canonical */
  startSweeper(path: Buffer, keepBytes: number, reachBytes: number): Sweeper
  /** A second call does nothing. */
  stopSweeper(sweeper: Sweeper): void
  /** Drops the file's pages that are neither dirty nor mapped, on the thread pool. `fd` must stay open until then. */
  dropFromCache(fd: number): Promise<void>
}

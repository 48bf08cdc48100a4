// One base backup. The server holds a checkpoint's pages in place while the writer process copies the file, and can let
// go of them at any moment, whatever state that process is in.

import type { Clock } from 'millrace-shared/clock'
import type { Place } from './jobs.js'
import type { ArchiveParts } from './parts.js'
import type { WriterProcess } from './writer-process.js'

export class BaseBackup {
  /** Resolves to the time of the state in the base. */
  readonly done: Promise<number>
  fraction = 0
  /** The size of the store's file and of its holes when the copy began. The file may grow during the copy. */
  bytes = 0
  holeBytes = 0
  readonly #abort = new AbortController()
  readonly #clock: Clock
  #progressUs = Infinity
  #release: (() => void) | undefined

  constructor(dataset: ArchiveParts['dataset'], writer: WriterProcess, place: Place, clock: Clock) {
    this.#clock = clock
    this.done = this.#run(dataset, writer, place)
  }

  /** How long the copy has held pages without advancing. */
  get stalledMs(): number {
    return Math.max(this.#clock.monotonicUs() - this.#progressUs, 0) / 1000
  }

  /** The store is not used after this. */
  abort(why: string): void {
    this.#abort.abort(new Error(why))
    this.#release?.()
  }

  async #run(dataset: ArchiveParts['dataset'], writer: WriterProcess, place: Place): Promise<number> {
    const { signal } = this.#abort
    const { store } = dataset
    await dataset.purgeForCopy(signal)
    const [askedMs, askedSequence] = [this.#clock.nowMs(), store.sink.journal.nextSequence]
    const snapshot = await store.snapshot()
    const { sequence, file, holeBytes } = snapshot
    const { bytes } = file
    const base = { ...place, sequence, atMs: sequence === askedSequence ? askedMs : this.#clock.nowMs() }
    const onProgress = (done: number): void => {
      this.fraction = Math.min(done / bytes, 1)
      this.#progressUs = done < bytes ? this.#clock.monotonicUs() : Infinity
      // The last sync may upload the whole file, and needs no page.
      if (done >= bytes) this.#release?.()
    }
    this.#release = () => snapshot.close()
    this.bytes = bytes
    this.holeBytes = holeBytes
    onProgress(0)
    const job = { ...base, file, holeBytes }
    const { draft } = await writer.run('copy', job, { onProgress, signal }).finally(this.#release)
    await writer.run('publish', { ...base, draft })
    return base.atMs
  }
}

// Returns the subject's free pages at random moments, and checks that no page changes which a meta page or a long
// reader reaches. The server's own passes would wait for many megabytes.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ReadTransaction } from '../../../src/storage/lmdb/environment.js'
import { changedPages, PAGE_BYTES, reachableBytes } from '../../support/lmdb-layout.js'
import type { Seeded } from '../../support/seeded.js'
import type { SteppedStorage } from './stepped-storage.js'

export class HolePunching {
  isInPass = false
  readonly #rng: Seeded
  readonly #note: (event: string) => void
  /** The chance of a step between two commands. */
  #rate = 0
  /** As a backup, it holds one commit while later ones are written. */
  #reader: { transaction: ReadTransaction; path: string; pages: Map<number, Buffer> } | undefined

  constructor(rng: Seeded, note: (event: string) => void) {
    this.#rng = rng
    this.#note = note
  }

  restarted(): void {
    this.isInPass = false
    this.#rate = this.#rng.pick([0, 0.1, 0.4])
  }

  /** @throws if a page has changed that must not */
  disturb({ environment, returner, phase }: SteppedStorage): void {
    const rng = this.#rng
    if (!rng.chance(this.#rate)) return
    const path = join(environment.dir, 'data.mdb')
    const before = readFileSync(path)
    if (rng.chance(0.2)) this.#endRead()
    if (this.#reader === undefined && rng.chance(0.2)) {
      environment.refresh()
      this.#reader = { transaction: environment.beginRead(), path, pages: reachableBytes(before) }
    }
    const request = { keepBytes: rng.pick([0, 0, 5 * PAGE_BYTES]), isUrgent: rng.chance(0.3) }
    let returnedBytes = 0
    for (let steps = rng.between(1, 4); steps > 0; steps--) {
      const reply = returner.step(request, () => rng.chance(0.1))
      if (reply.failure !== undefined) throw new Error(`returning space failed: ${reply.failure}`)
      this.isInPass = !reply.isDone
      returnedBytes += reply.returnedBytes
    }
    const after = readFileSync(path)
    for (const meta of [0, PAGE_BYTES]) assertKept(after, reachableBytes(before, meta), 'a meta page')
    if (returnedBytes === 0) return
    this.#note(`holes while ${phase}`)
    if (this.#reader !== undefined) this.#note('holes beside a reader')
  }

  /** Until the next restart. Call before the subject is closed. @throws as disturb() */
  stop({ returner }: SteppedStorage): void {
    this.#rate = 0
    returner.stop()
    this.#endRead()
  }

  #endRead(): void {
    if (this.#reader === undefined) return
    const { transaction, path, pages } = this.#reader
    assertKept(readFileSync(path), pages, 'a reader')
    transaction.done()
    this.#reader = undefined
  }
}

function assertKept(file: Buffer, pages: Map<number, Buffer>, holder: string): void {
  const changed = changedPages(file, pages)
  if (changed.length > 0) throw new Error(`pages ${changed.join()} have changed, although ${holder} reaches them`)
}

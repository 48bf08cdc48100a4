// Which offsets are old enough that their dispatches need not be known any more.
// After a restart it is restored from the epoch boundaries, each of which dates an offset.

import type { EpochBoundary } from './boundary.js'
import { logOffsetOf } from './mailbox-seq.js'

interface Mark {
  readonly logOffset: number
  readonly seenMs: number
}

/** Marks within a window: more would not make it sharper. */
const MARKS_PER_WINDOW = 256

export class DedupWindow {
  #marks: Mark[] = []
  constructor(readonly windowMs: number) {}

  /** Starts over from a shard's boundaries. Their ages count from the last one: the registry has its own clock. */
  restore(boundaries: readonly EpochBoundary[], nowMs: number): void {
    const skewMs = nowMs - (boundaries.at(-1)?.atMs ?? nowMs)
    this.#marks = []
    for (const { start, atMs } of boundaries) {
      // An epoch that starts at offset 0 has a new log, to which earlier offsets do not apply.
      if (logOffsetOf(start) === 0) this.#marks = []
      else this.note(logOffsetOf(start) - 1, atMs + skewMs)
    }
  }

  /** Records up to `logOffset` were there at `nowMs`. */
  note(logOffset: number, nowMs: number): void {
    this.#followClock(nowMs)
    const last = this.#marks.at(-1)
    if (last && nowMs - last.seenMs < this.windowMs / MARKS_PER_WINDOW) return
    this.#marks.push({ logOffset, seenMs: nowMs })
  }

  /** The greatest offset that was there a window ago; undefined when none is known to be. */
  olderThan(nowMs: number): number | undefined {
    this.#followClock(nowMs)
    const firstYoung = this.#marks.findIndex(({ seenMs }) => nowMs - seenMs < this.windowMs)
    const old = firstYoung < 0 ? this.#marks : this.#marks.slice(0, firstYoung)
    this.#marks = [...old.slice(-1), ...this.#marks.slice(old.length)]
    return old.at(-1)?.logOffset
  }

  /** After the clock has stepped back, offsets that were seen in the future count as seen now. */
  #followClock(nowMs: number): void {
    const last = this.#marks.at(-1)
    if (last === undefined || last.seenMs <= nowMs) return
    this.#marks = [...this.#marks.filter(({ seenMs }) => seenMs <= nowMs), { logOffset: last.logOffset, seenMs: nowMs }]
  }
}

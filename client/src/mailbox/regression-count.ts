// mailbox_seq_regression_count: how often a visible sequence was seen to step backwards. It must stay 0; anything else
// means that an epoch was not raised when it had to be, or that data came back from an old copy.

import type { MailboxSeq } from './mailbox-seq.js'

export class RegressionCount {
  readonly #highest = new Map<string, MailboxSeq>()
  #count = 0

  get value(): number {
    return this.#count
  }

  /** `what` is seen at `seq`: a lane of a shard; there are few of them. Answers whether it was a step backwards. */
  observe(what: string, seq: MailboxSeq): boolean {
    const before = this.#count
    this.beforeRead(what)(seq)
    return this.#count > before
  }

  /**
   * As observe(), for a read that is about to be sent. Replies can overtake each other, so its result is compared only
   * with what had been seen by now.
   */
  beforeRead(what: string): (seq: MailboxSeq) => void {
    const known = this.#highest.get(what)
    return seq => {
      if (known !== undefined && seq < known) this.#count++
      else this.reached(what, seq)
    }
  }

  /** `what` has been at `seq` or beyond, so a later read must not find it lower. */
  reached(what: string, seq: MailboxSeq): void {
    if (seq > (this.#highest.get(what) ?? -1n)) this.#highest.set(what, seq)
  }

  /** Sequences given to one client in one go, behind `after`. */
  observePage(after: MailboxSeq, seqs: readonly MailboxSeq[]): void {
    let last = after
    for (const seq of seqs) {
      if (seq < last || (seq === after && seq <= last)) this.#count++
      last = seq
    }
  }
}

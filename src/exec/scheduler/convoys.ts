// Writes that miss the same row, or the next members of the same queue, usually compete for the same item. If all were
// retried after the fetch, one write would take the item and the others would miss again. So the writes form a convoy,
// and run one after the other.
//
// Invariant: every convoy has one leader, whose wait ends whatever becomes of its client.

/** The hash of a row, or PageMiss.queue. */
type Missed = number | object

export interface Follower {
  readonly wait: Wait
  readonly resume: () => void
}

export interface Convoy {
  leader: Wait
  /** The row or queue of the leader's latest miss. */
  row: Missed
  readonly followers: Follower[]
}

/** One wait of a command. */
interface Wait {
  convoy: Convoy | undefined
}

export class Convoys {
  readonly #byRow = new Map<Missed, Convoy>()

  /** The convoy that a command which has missed `row` must follow. @param before its previous wait */
  ahead(row: Missed, before: Wait | undefined): Convoy | undefined {
    return this.#ledBy(before) === undefined ? this.#byRow.get(row) : undefined
  }

  /** `wait` is for a fetch of `row`. */
  lead(row: Missed, wait: Wait, before: Wait | undefined): void {
    const convoy = this.#ledBy(before) ?? { leader: wait, row, followers: [] }
    this.#unlist(convoy)
    convoy.leader = wait
    convoy.row = row
    wait.convoy = convoy
    this.#byRow.set(row, convoy)
  }

  /** After the run that followed `wait`. Unless that run has missed again, it is the next one's turn. */
  ended(wait: Wait): void {
    const convoy = this.#ledBy(wait)
    if (convoy === undefined) return
    const next = convoy.followers.shift()
    if (next === undefined) return this.#unlist(convoy)
    convoy.leader = next.wait
    next.wait.convoy = convoy
    next.resume()
  }

  #ledBy(wait: Wait | undefined): Convoy | undefined {
    return wait !== undefined && wait.convoy?.leader === wait ? wait.convoy : undefined
  }

  #unlist(convoy: Convoy): void {
    if (this.#byRow.get(convoy.row) === convoy) this.#byRow.delete(convoy.row)
  }
}

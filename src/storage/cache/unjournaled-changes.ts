// Tracks whether the running work has made a change that the journal lacks. If such work fails midway, its keys are
// quarantined, because memory would otherwise differ from what recovery rebuilds.

import type { StoreObject } from '../row.js'

/**
 * The only changes that a command may leave out of the journal. Under test, any other one fails an assertion when its
 * command ends.
 * - `seen-time`: a consumer's seen time, because a poll that finds nothing would otherwise cost a write.
 * - `emptied-key`: the removal of a key whose last member has gone, which the replay of that command repeats.
 * - `prefix-state`: the ready sets, counts and adoption passes of prefixes, which a replay derives from the streams.
 * - `idle-timer`: cancelling a timer that has no work left. Each server keeps its own timers.
 * - `crowd-timer`: the timer that tells many groups of a removal, which the replay of that removal sets too.
 * - `dropped-references`: a group catches up with a DELREF that was journaled earlier.
 * - `empty-nodes`: a trim removes no entry, but logical nodes that have none left. Redis does not propagate it either.
 */
export type Exemption =
  | 'seen-time'
  | 'emptied-key'
  | 'prefix-state'
  | 'idle-timer'
  | 'crowd-timer'
  | 'dropped-references'
  | 'empty-nodes'

export class UnjournaledChanges {
  /** The running work has changed something since its last effect. */
  hasUnjournaled = false
  /** Objects from this ID on were created since the last effect, and belong to no key yet. */
  firstNewId = Infinity

  /** @param owner the object that changes, if there is one */
  add(owner: StoreObject | undefined): void {
    if (!this.hasUnjournaled) this.hasUnjournaled = owner === undefined || owner.id < this.firstNewId
  }

  created(objectId: number): void {
    if (objectId < this.firstNewId) this.firstNewId = objectId
  }

  /** Runs `work`, whose changes need no effect once it has ended. */
  exempt(_what: Exemption, work: () => void): void {
    const { hasUnjournaled } = this
    work()
    this.hasUnjournaled = hasUnjournaled
  }

  /** The changes since the last effect have turned out to need none. */
  exempted(_what: Exemption): void {
    this.hasUnjournaled = false
  }

  /** Call when work begins, and when its changes so far have their effects. */
  journaled(): void {
    this.hasUnjournaled = false
    this.firstNewId = Infinity
  }
}

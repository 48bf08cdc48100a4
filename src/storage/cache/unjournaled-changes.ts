// Tracks whether the running work has made a change that the journal lacks. If such work fails midway, its keys are
// quarantined, because memory would otherwise differ from what recovery rebuilds.

import type { StoreObject } from '../row.js'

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

  /** Call when work begins, and when its changes so far have their effects. */
  journaled(): void {
    this.hasUnjournaled = false
    this.firstNewId = Infinity
  }
}

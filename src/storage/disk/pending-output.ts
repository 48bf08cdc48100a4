// What writes have produced beyond their journal records, as COPY does, and no committed checkpoint contains yet.
// Admission counts these bytes as if they were in the journal.

export class PendingOutput {
  bytes = 0
  #snapshotBytes = 0

  /** A snapshot also contains whatever a failed checkpoint has left. */
  snapshot(): void {
    this.#snapshotBytes = this.bytes
  }

  committed(): void {
    this.bytes -= this.#snapshotBytes
    this.#snapshotBytes = 0
  }
}

// Tells the long work over a stream's groups which of them have changed between its steps.

/** Each set gets the numbers of the groups that are created, changed or destroyed. */
export class GroupWatches extends Set<Set<number>> {
  note(number: number): void {
    for (const changed of this) changed.add(number)
  }
}

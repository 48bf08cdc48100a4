// The copies of streams that are being made in steps, and what they ask of writers, timers and the purge.

export const enum Hold {
  None,
  /** Commands that name the source and may write wait, and so do its timers. */
  Source,
  /** Every command that may write waits. */
  All,
}

export interface RunningCopy {
  /** The session of the command. */
  readonly owner: object
  /** The source. */
  readonly database: number
  readonly key: string
  readonly hold: Hold
  /** For how long a due timer of the stream with this object id must be put off; 0 if it may run. */
  timerDelayMs(streamId: number): number
  /** Starts over if it may hold data that its source has lost. What it had goes to the lazy-free queue. */
  dropRemoved(): void
}

export class RunningCopies {
  readonly all = new Set<RunningCopy>()
  /** Those whose hold is not None. */
  readonly holding = new Set<RunningCopy>()

  timerDelayMs(streamId: number): number {
    return this.all.size === 0
      ? 0
      : this.all.values().reduce((ms, copy) => Math.max(ms, copy.timerDelayMs(streamId)), 0)
  }
}

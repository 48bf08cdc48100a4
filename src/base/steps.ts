// Long work, written as a generator that a driver runs in pieces. Commands and background tasks share this contract:
// see docs/internals/execution.md#long-work.

/**
 * What long work yields:
 * - a function, from step();
 * - `undefined`, to let others run;
 * - references to cold records, to have them fetched first;
 * - a promise, from awaited().
 */
export type Pause = (() => unknown) | undefined | readonly object[] | Promise<unknown>

export type Steps<T = void> = Generator<Pause, T, unknown>

/**
 * Has the driver run `work` while nothing else runs, and gives its result. Like a command, `work` reads before it
 * changes anything: after a page miss the driver fetches the page, and calls `work` again. Others run before every
 * step but a command's first, so only names and IDs may outlive one.
 */
export function* step<T>(work: () => T): Steps<T> {
  return (yield work) as T
}

/**
 * Waits for work outside the keyspace, such as a checkpoint, after which a command only replies. A transaction cannot
 * wait: it gets undefined at once, and the work goes on.
 */
export function* awaited<T>(promise: Promise<T>): Steps<T | undefined> {
  return (yield promise) as T | undefined
}

/**
 * Calls `work` now, and then in steps until it returns true. This is for frequent commands: one that needs a single
 * call allocates nothing.
 */
export function untilDone<A, B>(work: (a: A, b: B) => boolean, a: A, b: B): Steps | undefined {
  return work(a, b) ? undefined : repeat(work, a, b)
}

function* repeat<A, B>(work: (a: A, b: B) => boolean, a: A, b: B): Steps {
  yield
  while (!(yield* step(() => work(a, b))));
}

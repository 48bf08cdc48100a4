// Lets the handlers of a closing queue use the other queues of the process, even those that are closing too.
//
// A queue that has closed meanwhile stays usable, and the last close() with running handlers releases it. Its own
// close() does not wait for that, because one of those handlers may be waiting for that close().

/** Ends a queue's calls and connections, by about that time of the monotonic clock. */
type Release = (deadlineMs: number) => Promise<void>

/** The queues that wait for handlers, each with the earliest deadline of its close() calls. */
const stopping = new Map<object, number>()
const deferred = new Set<Release>()

/** Waits for `stopped`, while no other queue is released. */
export async function awaitHandlers(queue: object, stopped: Promise<unknown>, deadlineMs: number): Promise<void> {
  stopping.set(queue, Math.min(stopping.get(queue) ?? Infinity, deadlineMs))
  await stopped.finally(() => stopping.delete(queue))
}

/** Whether a closing queue would wait for its handlers without a limit. */
export function isShutdownUnbounded(): boolean {
  return [...stopping.values()].includes(Infinity)
}

/** Releases this queue and the deferred ones, or defers it while handlers of closing queues run. */
export async function releaseQueue(release: Release, deadlineMs: number): Promise<void> {
  deferred.add(release)
  if (stopping.size > 0) return
  const due = [...deferred]
  deferred.clear()
  await Promise.all(due.map(each => each(deadlineMs)))
}

// Lets the handlers of a closing queue use the other queues of the process, even those that are closing too.
//
// A queue that has closed meanwhile stays usable, and the last close() with running handlers releases it. Its own
// close() does not wait for that, because one of those handlers may be waiting for that close().

/** Ends a queue's calls and connections, by about that time of the monotonic clock. */
type Release = (deadlineMs: number) => Promise<void>

/** The queues that wait for handlers, each with the earliest deadline of its close() calls. */
const handling = new Map<object, number>()
/** Those queues, and the queues whose listeners may yet hear of the handlers' outcomes. */
const stopping = new Set<object>()
const deferred = new Set<Release>()
const deferredWaits: (() => void)[] = []

/** Waits for the end of the handlers and then for `stopped`, while no other queue is released. */
export async function awaitHandlers(
  queue: object,
  handlers: Promise<unknown>,
  stopped: Promise<unknown>,
  deadlineMs: number,
): Promise<void> {
  handling.set(queue, Math.min(handling.get(queue) ?? Infinity, deadlineMs))
  stopping.add(queue)
  const handled = handlers.then(() => {
    handling.delete(queue)
    if (handling.size === 0) for (const end of deferredWaits.splice(0)) end()
  })
  await Promise.all([handled, stopped]).finally(() => stopping.delete(queue))
}

/**
 * Ends a closed queue's waits for results once no handler of a closing queue can need them. If a handler has no
 * deadline they end at once, since it could otherwise wait for ever for a job whose worker has stopped.
 */
export function endWaits(end: () => void): void {
  if (handling.size === 0 || [...handling.values()].includes(Infinity)) end()
  else deferredWaits.push(end)
}

/** Releases this queue and the deferred ones, or defers it while handlers of closing queues run. */
export async function releaseQueue(release: Release, deadlineMs: number): Promise<void> {
  deferred.add(release)
  if (stopping.size > 0) return
  const due = [...deferred]
  deferred.clear()
  await Promise.all(due.map(each => each(deadlineMs)))
}

// Recovers jobs whose worker died and whose entry was then trimmed. The authority knows which jobs are unfinished.
// Those whose entry is gone are dispatched again from their description, or reported.

import type { CompletionAuthority, UnfinishedJob } from './authority.js'
import type { Entry, StreamGroup } from './stream-group.js'

/** What of the worker it takes. */
export interface ReconcileHost {
  readonly signal: AbortSignal
  /** Whether this worker is working on the job: its payload is in its hands, whatever became of the entry. */
  holds(jobId: string): boolean
  /** Which of these trimmed entries a living worker holds. */
  inProgress?(entryIds: readonly string[]): Promise<Iterable<string>>
  /** The id under which the worker would run an entry. */
  jobId?(entry: Entry): string
  redispatched(job: UnfinishedJob, entryId: string): void
  /** No description exists: somebody has to decide. */
  unrecoverable(job: UnfinishedJob): void
}

/** Jobs that name another stream are left alone. */
export async function reconcile(
  authority: CompletionAuthority,
  dispatcher: Pick<StreamGroup, 'stream' | 'exist' | 'add' | 'remove'>,
  host: ReconcileHost,
): Promise<void> {
  // Two passes, so that all entries are looked up in stream order while only their ids are kept in memory.
  const located: string[] = []
  let hasUnlocated = false
  for await (const { entryId } of candidates()) {
    if (entryId === undefined) hasUnlocated = true
    else located.push(entryId)
  }
  const found = await dispatcher.exist(located)
  const lost = new Set(located.filter((_, i) => !found[i]))
  if (lost.size > 0) for (const entryId of (await host.inProgress?.([...lost])) ?? []) lost.delete(entryId)
  if (lost.size === 0 && !hasUnlocated) return
  for await (const job of candidates()) if (job.entryId === undefined || lost.has(job.entryId)) await dispatchAnew(job)

  async function* candidates(): AsyncGenerator<UnfinishedJob> {
    for await (const job of authority.listUnfinished()) {
      if (host.signal.aborted) return
      if ((job.stream ?? dispatcher.stream) === dispatcher.stream && !host.holds(job.jobId)) yield job
    }
  }

  function runningId(job: UnfinishedJob, words: readonly Buffer[]): string {
    try {
      return host.jobId?.({ id: job.entryId ?? '0-0', words, deliveries: 1 }) ?? job.jobId
    } catch {
      // Its delivery will fail in the same way, and make it a dead letter.
      return job.jobId
    }
  }

  async function dispatchAnew(job: UnfinishedJob): Promise<void> {
    const words =
      job.words ??
      Object.entries(job.fields ?? {})
        .flat()
        .map(bytesOf)
    if (words.length === 0) return host.unrecoverable(job)
    const id = runningId(job, words)
    if (id !== job.jobId && (await authority.isDone(id))) return authority.unregister?.(job.jobId)
    const entryId = await dispatcher.add(words)
    const ours = (await authority.relocate?.(job.jobId, job.entryId, entryId)) ?? true
    if (!ours) await dispatcher.remove(entryId)
    // The new entry may have been worked off before the authority heard of it.
    if (ours || (await authority.isDone(job.jobId))) host.redispatched(job, entryId)
  }
}

function bytesOf(value: unknown): Buffer {
  return Buffer.from(value instanceof Uint8Array ? value : String(value ?? ''))
}

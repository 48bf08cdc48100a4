// A job as its handler sees it, and the failure that a handler throws on purpose.

import { decodeFields } from '../common/replies.js'
import type { CompletionAuthority, JobFields } from './authority.js'
import { versionedJobId } from './authority.js'
import { idText } from './job-records.js'
import { JOB_FIELD, VERSION_FIELD } from './redis-authority.js'
import type { Entry } from './stream-group.js'

/** Thrown by a handler: trying again is no use, the entry becomes a dead letter at once. */
export class PermanentFailure extends Error {
  override readonly name = 'PermanentFailure'
}

export class Job {
  readonly #entry: Entry
  #fields: JobFields | undefined

  constructor(
    readonly stream: string,
    readonly group: string,
    entry: Entry,
    /** Identity of the work, its version included; what the authority is asked about. */
    readonly id: string,
    /** Aborted when the entry is another worker's now, or when `handlerTimeoutMs` or the time to stop has run out. */
    readonly signal: AbortSignal,
  ) {
    this.#entry = entry
  }

  get entryId(): string {
    return this.#entry.id
  }

  /** How often the entry was delivered, this time included. */
  get deliveries(): number {
    return this.#entry.deliveries
  }

  /** Fields as text; of a name that comes twice the last value. */
  get fields(): JobFields {
    return (this.#fields ??= decodeFields(this.#entry.words))
  }

  /** Names and values by turns, as the bytes that were added. */
  get words(): readonly Buffer[] {
    return this.#entry.words
  }
}

/** What a group puts before its default ids: those that are an entry's id, and those of the field `job`. */
export interface IdPrefixes {
  readonly ofEntry: string
  readonly ofField: string
}

/** An entry's id repeats in other streams, and all groups of a stream see the same jobs. */
export async function idPrefixes(authority: CompletionAuthority, stream: string, group: string): Promise<IdPrefixes> {
  const [firstStream, firstGroup = group] = (await authority.enroll?.(stream, group)) ?? []
  const own = `${stream}/${encodeURIComponent(group)}/`
  const ofField = firstGroup === group ? '' : own
  return { ofEntry: firstStream === stream ? ofField : own, ofField }
}

/**
 * The job's id: the field `job`, else the entry's id, with the version of the field `version`, else of the worker.
 */
export function jobIdOfEntry(
  entry: Pick<Entry, 'id' | 'words'>,
  version: string | undefined,
  prefixes: IdPrefixes = { ofEntry: '', ofField: '' },
): string {
  const { words } = entry
  let [job, own] = [prefixes.ofEntry + entry.id, version]
  for (let i = 0; i + 1 < words.length; i += 2) {
    const name = words[i].toString()
    if (name === JOB_FIELD) job = prefixes.ofField + idText(words[i + 1])
    else if (name === VERSION_FIELD) own = idText(words[i + 1])
  }
  return versionedJobId(job, own)
}

/** The id under which a producer registers the job. A worker's `version` or `jobId` makes `job.id` differ from it. */
export function registeredId({ entryId, words }: Job): string {
  return jobIdOfEntry({ id: entryId, words }, undefined)
}

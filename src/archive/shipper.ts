// Appends a node's records to a timeline. Where the timeline ends is read from the archive, so a crash at any point,
// or an archive that was emptied, needs no other bookkeeping.

import { closeSync, existsSync } from 'node:fs'
import { CorruptionError } from '../base/errors.js'
import { epochOf } from '../storage/wal/history.js'
import type { Epoch } from '../storage/wal/history.js'
import { readTimeline } from './catalog.js'
import type { Base } from './catalog.js'
import { publishDraft, writeDraft } from './draft.js'
import { encodeHeader, readSegmentHeader } from './file-format.js'
import type { Jobs, OnProgress } from './jobs.js'
import { JournalReader } from './journal-reader.js'
import type { Run } from './journal-reader.js'
import { baseName, segmentFileName } from './names.js'
import type { SegmentName } from './names.js'

type Job = Jobs['ship']['job']

interface Tail {
  readonly timeline: string
  base: Base | undefined
  /** Of the last segment. */
  path: string | undefined
  serial: number
  end: number
  epoch: Epoch | undefined
}

export class Shipper {
  readonly #reader = new JournalReader()
  #tail: Tail | undefined

  /** The next job reads the archive again. */
  forget(): void {
    this.#tail = undefined
  }

  /** One call at a time. */
  async ship(job: Job, onProgress: OnProgress): Promise<Jobs['ship']['result']> {
    try {
      const known = this.#tail
      const isThere = [known?.path, known?.base?.path].every(path => path === undefined || existsSync(path))
      const tail = (this.#tail = known?.timeline === job.timeline && isThere ? known : readTail(job))
      const foundNoBase = tail.base === undefined
      return { broken: await this.#extend(tail, job, onProgress), lastBaseMs: tail.base?.atMs, foundNoBase }
    } catch (error) {
      this.forget()
      if (error instanceof CorruptionError) return { broken: error.message }
      throw error
    }
  }

  /** Returns why it cannot. */
  async #extend(tail: Tail, job: Job, onProgress: OnProgress): Promise<string | undefined> {
    const { moment, origin, shards } = job
    const isPrefix = tail.epoch === undefined || epochOf(moment.history, tail.end - 1)?.id === tail.epoch.id
    if (tail.end > moment.end || !isPrefix) return `The journal no longer has the archive's record ${tail.end - 1}.`
    if (origin.isEmpty && tail.base === undefined && tail.end === origin.first) {
      const base = { sequence: origin.first, atMs: origin.atMs }
      const draft = await writeDraft(job, 0, [encodeHeader({ name: baseName(base), bytes: 0 })], onProgress)
      tail.base = { ...base, path: await publishDraft(job, draft, baseName(base)) }
    }
    const hadNews = tail.end < moment.end
    while (tail.end < moment.end) {
      const run = this.#reader.find([job.journal, job.held], moment.history, tail.end, moment.end)
      if (run === undefined) return `It lacks record ${tail.end}, which has left the journal or is corrupt there.`
      try {
        await this.#append(tail, job, 'data', onProgress, run)
      } finally {
        closeSync(run.fd)
      }
    }
    if (job.isStop) await this.#append(tail, job, 'stop', onProgress)
    else if (!hadNews) await this.#append(tail, job, shards.length > 1 ? 'note' : 'idle', onProgress)
    return undefined
  }

  async #append(tail: Tail, job: Job, kind: SegmentName['kind'], onProgress: OnProgress, run?: Run): Promise<void> {
    const { moment, shards } = job
    const { end, epoch } = run ?? tail
    const { minMs = 0, maxMs = 0, from = 0, to = 0 } = run ?? {}
    // The next record may have the same time as the last of these.
    const throughMs = Math.max(end === moment.end ? moment.throughMs : 0, maxMs - 1, 0)
    const serial = tail.serial + 1
    const { primaryMs, address } = moment
    const name = segmentFileName({ serial, first: tail.end, end, minMs, maxMs, throughMs, primaryMs, kind })
    const header = encodeHeader({ name, epoch, address, shards })
    const chunks = joined(header, run === undefined ? [] : this.#reader.chunks(run))
    const path = await publishDraft(job, await writeDraft(job, header.length + to - from, chunks, onProgress), name)
    Object.assign(tail, { path, serial, end, epoch })
  }
}

function readTail({ archive, timeline, origin }: Job): Tail {
  const { bases, segments } = readTimeline(archive, timeline)
  const last = segments.at(-1)
  const { epoch } = last === undefined ? origin : readSegmentHeader(last.path)
  return {
    timeline,
    base: bases.at(-1),
    path: last?.path,
    serial: last?.serial ?? 0,
    end: last?.end ?? origin.first,
    epoch,
  }
}

function* joined(first: Buffer, rest: Iterable<Buffer>): Generator<Buffer, void, undefined> {
  yield first
  yield* rest
}

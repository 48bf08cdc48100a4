// Appends a node's records to a timeline. Where the timeline ends is read from the archive, so a crash at any point,
// or an archive that was emptied, needs no other bookkeeping.

import { closeSync } from 'node:fs'
import { join } from 'node:path'
import { assert } from '../base/assert.js'
import { CorruptionError } from '../base/errors.js'
import { epochOf } from '../storage/wal/history.js'
import type { Epoch } from '../storage/wal/history.js'
import type { Base, Timeline } from './catalog.js'
import { isOnDataDisk, publishDraft, writeDraft } from './draft.js'
import { missingRecords } from './extract.js'
import { encodeFile, encodeHeader, readSegmentHeader } from './file-format.js'
import type { Jobs, OnProgress, Place } from './jobs.js'
import { JournalReader } from './journal-reader.js'
import type { Run } from './journal-reader.js'
import { isMissing } from './listing.js'
import type { Listings } from './listing.js'
import { baseName, parseBaseName, parseSegmentName, segmentFileName } from './names.js'
import type { SegmentName } from './names.js'
import { gapsIn, intactBases } from './reach.js'

type Job = Jobs['ship']['job']

interface Tail {
  readonly timeline: string
  hasBases: boolean
  /** The last one from which the records lead here. */
  base: Base | undefined
  /** Of the last segment. */
  path: string | undefined
  serial: number
  end: number
  epoch: Epoch | undefined
}

export class Shipper {
  readonly #reader = new JournalReader()
  readonly #listings: Listings
  #tail: Tail | undefined
  /** Stays until a job has succeeded in reporting it. */
  #lost: string | undefined
  readonly #seen = new Set<string>()
  #isShipping = false

  constructor(listings: Listings) {
    this.#listings = listings
  }

  async ship(job: Job, onProgress: OnProgress): Promise<Jobs['ship']['result']> {
    assert(!this.#isShipping, 'one shipment runs at a time')
    this.#isShipping = true
    try {
      const tail = await this.#tailOf(job)
      // Writing on would put a second start of this timeline into a directory that may be a bare mount point.
      const broken =
        job.hadBase && !tail.hasBases
          ? `The bases of timeline ${job.timeline} have disappeared. Is its disk mounted?`
          : await this.#extend(tail, job, onProgress)
      const sharesDisk = broken === undefined ? await isOnDataDisk(job) : undefined
      const lost = broken === undefined ? this.#lost : undefined
      this.#lost = undefined
      void this.#listings.of(job.archive, job.timeline).checkSome()
      return { broken, lost, lastBaseMs: tail.base?.atMs, sharesDisk }
    } catch (error) {
      this.#tail = undefined
      if (error instanceof CorruptionError) return { broken: error.message }
      throw error
    } finally {
      this.#isShipping = false
    }
  }

  /** Gives a draft its name, and remembers that. */
  async publish(place: Place, draft: string, name: string): Promise<string> {
    try {
      await publishDraft(place, draft, name)
      await this.#listings.of(place.archive, place.timeline).add(name)
    } catch (error) {
      // The file may have its name all the same.
      this.#listings.forget(place.archive, place.timeline)
      throw error
    }
    if (parseBaseName(name) !== undefined) this.#tail = undefined
    return join(place.archive, place.timeline, name)
  }

  async #tailOf(job: Job): Promise<Tail> {
    const listing = this.#listings.of(job.archive, job.timeline)
    const known = this.#tail?.timeline === job.timeline ? this.#tail : undefined
    if (known !== undefined && listing.lost.length === 0 && (await isThere(known))) return known
    let timeline = await listing.timeline()
    const ends = { path: timeline.segments.at(-1)?.path, base: timeline.bases.at(-1) }
    if (known !== undefined || !(await isThere(ends))) await listing.refresh()
    timeline = await listing.timeline()
    const tail = (this.#tail = tailOf(timeline, job))
    // What is missing at the end is shipped again.
    const lost = listing.lost.splice(0).filter(file => {
      const segment = parseSegmentName(file)
      return segment === undefined ? parseBaseName(file) : segment.kind === 'data' && segment.end <= tail.end
    })
    const gap = this.#seen.has(job.timeline) || tail.base !== undefined ? undefined : gapsIn(timeline).at(-1)
    this.#seen.add(job.timeline)
    const more = lost.length > 1 ? ` and ${lost.length - 1} more` : ''
    if (lost.length > 0) this.#lost = `Somebody has deleted ${join(timeline.path, lost[0])}${more}.`
    else if (gap !== undefined) this.#lost = missingRecords(gap.first, timeline.segments[gap.next])
    return tail
  }

  /** Returns why it cannot. */
  async #extend(tail: Tail, job: Job, onProgress: OnProgress): Promise<string | undefined> {
    const { moment, origin, shards } = job
    const isPrefix = tail.epoch === undefined || epochOf(moment.history, tail.end - 1)?.id === tail.epoch.id
    if (tail.end > moment.end || !isPrefix) return `The journal no longer has the archive's record ${tail.end - 1}.`
    if (origin.isEmpty && !tail.hasBases && tail.end === origin.first) {
      const base = { sequence: origin.first, atMs: origin.atMs }
      const draft = await writeDraft(job, 0, [encodeHeader({ name: baseName(base), bytes: 0 })], onProgress)
      tail.base = { ...base, path: await this.publish(job, draft, baseName(base)) }
      tail.hasBases = true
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
    assert(kind === 'data' ? end > tail.end : run === undefined, 'exactly the data files extend a timeline')
    assert(end <= moment.end, 'only written records are archived')
    const { minMs = 0, maxMs = 0, from = 0, to = 0 } = run ?? {}
    const readingMs = end === moment.end ? moment.throughMs : 0
    // The next record may have the same time as the last of these. A primary's own reading holds even if it is lower.
    const throughMs = (moment.primaryMs > 0 && readingMs) || Math.max(readingMs, maxMs - 1, 0)
    const serial = tail.serial + 1
    const { primaryMs, address } = moment
    const name = segmentFileName({ serial, first: tail.end, end, minMs, maxMs, throughMs, primaryMs, kind })
    const header = encodeHeader({ name, epoch, address, shards })
    const chunks = encodeFile(header, run === undefined ? [] : this.#reader.chunks(run))
    const path = await this.publish(job, await writeDraft(job, header.length + to - from, chunks, onProgress), name)
    Object.assign(tail, { path, serial, end, epoch })
  }
}

function tailOf(timeline: Timeline, { origin, nowMs }: Job): Tail {
  const { name, bases, segments } = timeline
  const last = segments.at(-1)
  const { epoch } = last === undefined ? origin : readSegmentHeader(last.path)
  // Of an idle node's bases, one with a later time than the others may only have had a wrong clock.
  const newest = intactBases(timeline).filter(({ sequence }) => sequence === bases.at(-1)!.sequence)
  return {
    timeline: name,
    hasBases: bases.length > 0,
    base: newest.sort((a, b) => Math.abs(a.atMs - nowMs) - Math.abs(b.atMs - nowMs))[0],
    path: last?.path,
    serial: segments.reduce((max, { serial }) => Math.max(max, serial), 0),
    end: last?.end ?? origin.first,
    epoch,
  }
}

async function isThere({ path, base }: Pick<Tail, 'path' | 'base'>): Promise<boolean> {
  for (const one of [path, base?.path]) if (one !== undefined && (await isMissing(one))) return false
  return true
}

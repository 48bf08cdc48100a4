// The plain entries that directly follow a group's reach. They all belong to one sub-queue, so a queue of jobs delivers
// them in ID order without indexing them, for as long as nothing else waits.
//
// Invariant: every entry after the reach and up to `lastId` is plain under the present routing options.

import { compareIds, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import type { Stream } from '../../stream/stream.js'
import type { Backlog, Reader } from './backlog.js'
import type { Router } from './route.js'

export const PLAIN_TO = 'plain-to'
/** One step checks no more than this. */
const STEP_ENTRIES = 4096
const STEP_BYTES = 4 << 20
/** The end of the run is stored once a restart would have to check this share of a step again. */
const UNSTORED_SHARE = 1 / 4

/** What follows the run. */
export type RunEnd = 'nothing' | 'unchecked' | 'routed'

export class PlainRun {
  #checkedId = ID_MIN

  constructor(
    private readonly record: PolicyRecord,
    private readonly reader: Reader,
    private readonly backlog: Backlog,
  ) {}

  /** XSETID may have lowered the stream's last ID below `id`. */
  #laterOf(known: StreamId, id = ID_MIN): StreamId {
    return compareIds(id, known) > 0 && compareIds(id, this.reader.stream.lastId) <= 0 ? id : known
  }

  get #storedId(): StreamId {
    return this.#laterOf(this.backlog.reach, this.record.id(PLAIN_TO))
  }

  get lastId(): StreamId {
    return this.#laterOf(this.#storedId, this.#checkedId)
  }

  get count(): number {
    return this.#countAfter(this.backlog.reach)
  }

  get isWorthStoring(): boolean {
    return this.#countAfter(this.#storedId) >= this.#stepEntries(this.#storedId) * UNSTORED_SHARE
  }

  #countAfter(id: StreamId): number {
    const [{ stream }, { lastId }] = [this.reader, this]
    return compareIds(id, lastId) < 0 ? stream.countAfter(id) - stream.countAfter(lastId) : 0
  }

  #stepEntries(afterId: StreamId): number {
    return this.reader.stream.countFitting(nextId(afterId) ?? ID_MAX, STEP_ENTRIES, STEP_BYTES)
  }

  /** Checks one step of further entries of a stream in pages. It changes nothing that is stored. @throws PageMiss */
  extend(router: Router): RunEnd {
    const stream = this.reader.stream as Stream
    const { lastId } = this
    if (compareIds(lastId, stream.lastId) >= 0) return 'nothing'
    for (const { page, index, entries } of stream
      .range(nextId(lastId)!, ID_MAX, this.#stepEntries(lastId), 'queue')
      .read()) {
      let i = index
      while (i < index + entries && router.isPlain(page.bytes, page.offsetOf(i), page.endOf(i))) i++
      if (i > index) this.#checkedId = page.keyAt(i - 1)
      if (i < index + entries) return 'routed'
    }
    return stream.countAfter(this.lastId) === 0 ? 'nothing' : 'unchecked'
  }

  forgetUnstored(): void {
    this.#checkedId = ID_MIN
  }

  /** Call when the reach moves back, or the routing options change. */
  clear(): void {
    this.forgetUnstored()
    if (this.record.value(PLAIN_TO) !== undefined) this.record.setValue(PLAIN_TO, undefined)
  }
}

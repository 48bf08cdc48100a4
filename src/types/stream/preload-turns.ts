// Preloads the pages for an indexed group's next turns, while the read can still be retried. Tenants' entries are
// scattered, so each turn may need different pages. After a read has had to wait, the following reads therefore also
// prefetch the turns of later reads.

import { Requests } from '../../storage/cache/requests.js'
import { hasChunks, mayBeCold, preloadEntries, preloadLimit } from './preload.js'
import { Section } from './scheduler/scheduler.js'
import type { Scheduler } from './scheduler/scheduler.js'
import type { Turn } from './scheduler/turns.js'
import type { StreamValue } from './stream-value.js'
import type { Stream } from './stream.js'

const READS_AHEAD = 4
/** A command extends the window by only this many reads, because other clients wait while it finds their turns. */
const STEP_READS = 2
/** Reading ahead ends this many reads after the last wait, so a group whose pages are cached stops paying for it. */
const READS_AFTER_WAIT = 256
const TURNS_AHEAD_MAX = 256
/** Lower than for other commands, because each turn also decodes pages. The reader threads fetch further rows. */
const DIRECT_READS_MAX = 16
/** A command has room to borrow this many pages. The entries of further turns are loaded into the cache. */
const BORROWED_MAX = 64

/** Returns the turns that a read of `count` entries would take, without changing anything. */
type NextTurns = (count: number) => readonly Turn[]

interface Window {
  /** The number of upcoming turns whose pages were read ahead. */
  turns: number
  readsLeft: number
}

/** Has an entry for each group that is being read ahead of. */
const windows = new WeakMap<Scheduler, Window>()

/** @param count how many entries the read asks for @throws PageMiss */
export function preloadTurns(stream: StreamValue, scheduler: Scheduler, count: number, nextTurns: NextTurns): void {
  const { rows } = stream
  const { misses } = rows
  if (misses.armed && hasChunks(stream))
    preloadEntries(
      stream,
      nextTurns(count).map(({ id }) => id),
    )
  if (!misses.armed || !mayBeCold(stream)) return
  misses.limitDirectReads(DIRECT_READS_MAX)
  // A corrupt page may belong to a later turn, and must then not fail this read.
  misses.gather(1, () => {
    const requests = new Requests(rows)
    const areKnown = requestSubQueues(scheduler, count, requests) === count
    if (areKnown && misses.retrying) openSubQueues(stream, scheduler, count)
    const taken = areKnown ? nextTurns(count) : []
    const own = taken.slice(0, preloadLimit(stream, taken.length))
    requestPages(stream, scheduler, own.slice(0, BORROWED_MAX), requests)
    const { miss } = requests
    if (miss !== undefined)
      windows.set(scheduler, { turns: windows.get(scheduler)?.turns ?? 0, readsLeft: READS_AFTER_WAIT })
    const window = windows.get(scheduler)
    if (window !== undefined) extend(window, stream, scheduler, count, nextTurns)
    if (miss !== undefined) throw miss.at(scheduler)
    misses.gather(own.length, i => {
      if (i >= BORROWED_MAX) stream.has(own[i].id)
      if (own[i].section === Section.Unread) scheduler.backlog.has(own[i].id)
    })
    if (window === undefined) return
    window.turns = Math.max(window.turns - own.length, 0)
    if (--window.readsLeft === 0) windows.delete(scheduler)
  })
}

/** Reads ahead for one more step of turns, if the window has room for it. @throws PageMiss */
function extend(window: Window, stream: Stream, scheduler: Scheduler, count: number, nextTurns: NextTurns): void {
  const turnsMax = Math.min(count * READS_AHEAD, TURNS_AHEAD_MAX)
  const step = Math.min(count * STEP_READS, turnsMax - count)
  const from = Math.max(window.turns, count)
  if (step <= 0 || from + step > turnsMax) return
  // A turn is known only once its sub-queue is at hand, so sub-queues are fetched a step early. Nobody waits for them.
  const known = Math.min(requestSubQueues(scheduler, from + 2 * step, new Requests(stream.rows)), from + step)
  if (known <= from) return
  const ahead = new Requests(stream.rows, true)
  requestPages(stream, scheduler, nextTurns(known).slice(from), ahead)
  // A page whose index block is still on its way has not been read ahead, so the next read tries again.
  if (ahead.missingCount === 0) window.turns = known
}

/** Requests the first page of each sub-queue that the next turns come from. Returns how many turns are known. */
function requestSubQueues({ tenants, subQueues }: Scheduler, turns: number, requests: Requests): number {
  const missing = requests.missingCount
  let [names, known] = [0, turns]
  for (const name of tenants.ready()) {
    subQueues.request(name, requests)
    if (requests.missingCount > missing) known = Math.min(known, names)
    if (++names >= Math.min(turns, TURNS_AHEAD_MAX)) break
  }
  return known
}

/** A turn may step onto the page after the requested one. This waits once for all such pages. @throws PageMiss */
function openSubQueues({ rows }: Stream, { tenants, subQueues }: Scheduler, turns: number): void {
  const names: string[] = []
  for (const name of tenants.ready()) if (names.push(name) >= Math.min(turns, TURNS_AHEAD_MAX)) break
  rows.misses.gather(names.length, i => {
    const members = subQueues.open(names[i])
    if (members.id !== undefined) members.next()
  })
}

function requestPages(stream: Stream, { backlog }: Scheduler, turns: readonly Turn[], requests: Requests): void {
  for (const { id } of turns) stream.request(id, requests)
  for (const { id, section } of turns) if (section === Section.Unread) backlog.request(id, requests)
}

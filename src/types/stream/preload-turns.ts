// Preloads the pages for an indexed group's next turns, while the read can still be retried. Tenants' entries are
// scattered, so each turn may need different pages. A read that has to wait therefore also prefetches the turns of
// several later reads.

import { Requests } from '../../storage/cache/requests.js'
import { mayBeCold, preloadLimit } from './preload.js'
import { Section } from './scheduler/scheduler.js'
import type { Scheduler } from './scheduler/scheduler.js'
import type { Turn } from './scheduler/turns.js'
import type { StreamValue } from './stream-value.js'
import type { Stream } from './stream.js'

const READS_AHEAD = 16
const TURNS_AHEAD_MAX = 256
/** A command has room to borrow this many pages. The entries of further turns are loaded into the cache. */
const BORROWED_MAX = 64

/** Returns the turns that a read of `count` entries would take, without changing anything. */
type NextTurns = (count: number) => readonly Turn[]

/** For each group that has made a read wait: the number of upcoming turns whose pages were read ahead. */
const preparedTurns = new WeakMap<Scheduler, number>()

/** @param count how many entries the read asks for @throws PageMiss */
export function preloadTurns(stream: StreamValue, scheduler: Scheduler, count: number, nextTurns: NextTurns): void {
  const { rows } = stream
  const { misses } = rows
  if (!misses.armed || !mayBeCold(stream)) return
  // A corrupt page may belong to a later turn, and must then not fail this read.
  misses.gather(1, () => {
    const requests = new Requests(rows)
    const taken = requestSubQueues(scheduler, count, requests) === count ? nextTurns(count) : []
    const own = taken.slice(0, preloadLimit(stream, taken.length))
    requestPages(stream, scheduler, own.slice(0, BORROWED_MAX), requests, requests)
    const prepared = preparedTurns.get(scheduler) ?? 0
    if (requests.missingCount > 0) {
      if (prepared < count) {
        // Later turns are known only once their sub-queues are loaded, so the read waits for those sub-queues too.
        const known = requestSubQueues(scheduler, Math.min(count * READS_AHEAD, TURNS_AHEAD_MAX), requests)
        const later = own.length > 0 && known > count ? nextTurns(known).slice(own.length) : []
        const ahead = new Requests(rows, true)
        requestPages(stream, scheduler, later, ahead, requests)
        // A page whose index block is still on its way has not been read ahead, so the next wait tries again.
        preparedTurns.set(scheduler, later.length === 0 || ahead.missingCount > 0 ? 0 : own.length + later.length)
      }
      throw requests.miss!.at(scheduler)
    }
    if (prepared > 0) preparedTurns.set(scheduler, prepared - own.length)
    misses.gather(own.length, i => {
      if (i >= BORROWED_MAX) stream.has(own[i].id)
      if (own[i].section === Section.Unread) scheduler.backlog.has(own[i].id)
    })
  })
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

function requestPages(
  stream: Stream,
  { backlog }: Scheduler,
  turns: readonly Turn[],
  entries: Requests,
  index: Requests,
): void {
  for (const { id } of turns) stream.request(id, entries)
  for (const { id, section } of turns) if (section === Section.Unread) backlog.request(id, index)
}

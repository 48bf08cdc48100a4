// Searches and summaries among many groups, most of them unloaded, against a look at each group.

import t from 'tap'
import { CorruptionError } from '../../../../../src/base/errors.js'
import { compareIds, ID_MAX, idOf } from '../../../../../src/base/stream-id.js'
import type { Row } from '../../../../../src/storage/row.js'
import { slowestGroup } from '../../../../../src/types/queue/policy/slowest-group.js'
import { finishedAtLeast, lowestReach } from '../../../../../src/types/stream/groups/many-groups.js'
import { findNeeded, ReferenceSearch } from '../../../../../src/types/stream/groups/reference-search.js'
import { dropReferences, trimWithReferences } from '../../../../../src/types/stream/groups/references.js'
import { Stream } from '../../../../../src/types/stream/stream.js'
import { MemoryRows } from '../../../../support/memory-rows.js'
import { seeded } from '../../../../support/seeded.js'
import { SLOW } from '../../../../support/slow.js'
import { append } from '../stream-fixture.js'

const ENTRIES = 12
const IDS = Array.from({ length: ENTRIES - 2 }, (_, i) => idOf(i + 2))

class WatchedRows extends MemoryRows {
  readonly watchers = new Set<(row: Row) => void>()

  override markDirty(row: Row): void {
    super.markDirty(row)
    for (const watcher of this.watchers) watcher(row)
  }
}

function pend(stream: Stream, name: string, ms: number): void {
  const group = stream.group(name)
  group?.setPending(idOf(ms), group.ensureConsumer('ann', 1).consumer, 1, 1)
}

/** Each group has the first and the last entry pending, so its figures rule out nothing between them. */
function crowded(groups: number): { rows: WatchedRows; stream: Stream; unload: () => void } {
  const rows = new WatchedRows(1 << 20)
  const stream = Stream.create(rows)
  for (let ms = 1; ms <= ENTRIES; ms++) append(stream, idOf(ms))
  for (let g = 0; g < groups; g++) {
    stream.createGroup(`g${g}`, idOf(ENTRIES), ENTRIES)
    for (const ms of [1, ENTRIES]) pend(stream, `g${g}`, ms)
  }
  const unload = (): void => {
    rows.flush()
    rows.cache.unloadParts(Infinity)
  }
  unload()
  return { rows, stream, unload }
}

const neededNow = (stream: Stream): boolean[] =>
  IDS.map(id => stream.groups().some(one => one.pending(id) !== undefined || compareIds(id, one.lastDeliveredId) > 0))

t.test('a search in steps gives what holds in its last step, whatever the groups do between', SLOW, async t => {
  const random = seeded()
  const GROUPS = 300
  const { stream, unload } = crowded(GROUPS)
  const gone = new Set<number>()
  let steps = 0
  for (let round = 0; round < 15; round++) {
    using search = new ReferenceSearch()
    let found: boolean[] | undefined
    for (unload(); (found = findNeeded(stream, IDS, search)) === undefined; unload(), steps++) {
      for (let changes = 0; changes < 4; changes++) {
        const [name, ms] = [`g${random.pick([0, 1, 150, 298, 299])}`, random.between(2, ENTRIES - 1)]
        random.pick<() => unknown>([
          () => gone.has(ms) || pend(stream, name, ms),
          () => stream.group(name)?.dropPending(idOf(2), idOf(ENTRIES - 1)),
          () => stream.group(name)?.setId(idOf(random.pick([ENTRIES - 3, ENTRIES, ENTRIES])), undefined),
          () => stream.destroyGroup(name) || stream.createGroup(name, idOf(ENTRIES - 2), undefined),
          () => random.chance(0.2) && dropReferences(stream, [idOf(ms)]) && gone.add(ms),
        ])()
      }
    }
    t.same(found, neededNow(stream), `SEED=${random.seed}, round ${round}`)
  }
  t.ok(steps >= 15, `${steps} steps`)
  t.same([stream.rows.watchers?.size, stream.object.held], [0, false])
})

t.test('a corrupt group fails each search that needs it, and leaves nothing pinned', async t => {
  const { rows, stream, unload } = crowded(300)
  const key = Buffer.from(stream.group('g200')!.rowKey())
  // The latest few stay loaded.
  for (let g = 0; g < 20; g++) stream.group(`g${g}`)
  unload()
  const read = rows.read.bind(rows)
  rows.read = (table, wanted) => (wanted.equals(key) ? Buffer.alloc(3, 0xff) : read(table, wanted))
  const searchAll = (): unknown => {
    using search = new ReferenceSearch()
    for (;;) {
      const found = findNeeded(stream, IDS, search)
      if (found !== undefined) return found
    }
  }
  for (let i = 0; i < 2; i++) t.throws(searchAll, CorruptionError)
  t.same([rows.watchers.size, stream.object.held], [0, false])
  rows.read = read
  t.same(searchAll(), neededNow(stream))
})

t.test('a search ends although its witness changes between any two steps', SLOW, async t => {
  const { stream, unload } = crowded(300)
  using search = new ReferenceSearch()
  let steps = 0
  for (; findNeeded(stream, IDS, search) === undefined && steps < 100; steps++) {
    for (let ms = 2; ms < ENTRIES - 1; ms++) {
      for (const name of ['g0', 'g299']) stream.group(name)!.ack(idOf(ms))
      if ((ms + steps) % 3 === 0) pend(stream, 'g0', ms)
    }
    unload()
  }
  t.ok(steps > 1 && steps < 100, `${steps} steps`)
})

t.test('figures answer for unloaded groups, also after references were dropped from all', SLOW, async t => {
  const { stream, unload } = crowded(1500)
  const loaded = (): number => [...stream.groupTable.loaded()].length
  stream.group('g700')!.setId(idOf(9), undefined)
  for (const ms of [2, 3, 4, 5]) pend(stream, 'g800', ms)
  unload()
  t.same([lowestReach(stream), finishedAtLeast(stream)], [idOf(9), 0])
  t.same(slowestGroup(stream), { name: 'g800', backlog: 6 })
  t.ok(loaded() < 20, `${loaded()} are loaded`)

  trimWithReferences(stream, { by: 'maxlen', length: ENTRIES - 3, approximate: false, limit: 0 })
  dropReferences(stream, [idOf(3), idOf(4)])
  unload()
  t.same(slowestGroup(stream), { name: 'g700', backlog: 4 })
  t.equal(stream.capacity().pending, 1501)
  t.same(findNeeded(stream, [ID_MAX], undefined), [true])
  t.ok(loaded() <= 1024, `${loaded()} are loaded`)

  unload()
  stream.setId(idOf(ENTRIES), ENTRIES - 1, undefined)
  t.equal(stream.group('g1400')!.position, ENTRIES - 1)
})

import { factsOf, groupRowOf } from '../../../../../src/commands/stream/info/progress.js'
import type { ConsumerGroup, Stream } from '../../../../../src/types/stream/stream-api.js'
import t from '../../../../support/both-forms.js'
import { Streams } from '../stream-fixture.js'

const READ = ['XADD s 1-0 f v', 'XADD s 2-0 f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c COUNT 1 STREAMS s >']

function groupOf(streams: Streams): ConsumerGroup {
  return streams.ctx.db.valueToRead<Stream>('s', 'stream')!.group('g')!
}

t.test('lag is counted, or estimated as Redis 7 does', async t => {
  const streams = new Streams(...READ, 'XADD s 3-0 f v', 'XDEL s 2-0')
  const facts = factsOf(streams.ctx)
  t.same(facts, { nowMs: streams.ctx.clock.nowMs(), exactLag: true })
  const group = groupOf(streams)
  t.equal(groupRowOf(group, facts, false).lag, 1)
  t.equal(groupRowOf(group, { ...facts, exactLag: false }, false).lag, undefined, 'which it cannot behind a hole')
})

t.paged('ages count from a delivery and from an ID; of a group that was dropped there are none', async t => {
  const streams = new Streams(...READ)
  const group = groupOf(streams)
  const facts = { nowMs: streams.ctx.clock.nowMs() + 5, exactLag: true }
  const agesOf = ({ pendingAge, undeliveredAge }) => [pendingAge, undeliveredAge]
  t.strictSame(agesOf(groupRowOf(group, facts, true)), [5, undefined], 'a counter tells no age')
  const timed = groupOf(new Streams('XADD s 1700000000000-0 f v', 'XGROUP CREATE s g 0'))
  t.equal(groupRowOf(timed, { ...facts, nowMs: 1_700_000_000_007 }, true).undeliveredAge, 7)
  streams.ctx.db.remove('s')
  t.ok(group.dropped)
  const row = groupRowOf(group, facts, true)
  t.strictSame(agesOf(row), [undefined, undefined])
  t.strictSame([row.entriesRead, row.lag], [1, undefined])
})

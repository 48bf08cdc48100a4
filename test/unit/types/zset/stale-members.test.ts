import t from 'tap'
import { MemoryRows } from '../../../support/memory-rows.js'
import { StaleMembers } from '../../../../src/types/zset/stale-members.js'
import { ZSET_FORM } from '../../../../src/types/zset/scored-members.js'
import { ZsetValue } from '../../../../src/types/zset/zset-value.js'
import { seeded } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'

const LIMITS = { entriesMax: 128, memberBytesMax: 64 }
const formOf = (zset: ZsetValue) => zset.encodeRow()[1]

function scanned(zset: ZsetValue): string[] {
  const found: string[] = []
  zset.scan(0, Infinity, (member, score) => void found.push(`${member} ${score}`))
  return found.sort()
}

t.test('the bytes are those of docs/format/zset.md', async t => {
  const leftovers = new StaleMembers()
  for (const score of [1.5, 1]) leftovers.include(score)
  leftovers.cursor = 258
  t.equal(leftovers.encode().toString('hex'), '3ff00000000000003ff80000000000000000000000000102')
  const read = StaleMembers.decode(leftovers.encode(), 'a head')
  t.same([read.cursor, ...[0.9, 1, 1.5, 1.6].map(score => read.mayHave(score))], [258, false, true, true, false])
  t.throws(() => StaleMembers.decode(Buffer.alloc(23), 'a head'), { name: 'CorruptionError' })
})

t.test('a large removal reads the pages at its ends only, and later writes sweep up', SLOW, async t => {
  const rows = new MemoryRows()
  const zset = ZsetValue.of(
    rows,
    Array.from({ length: 50_000 }, (_, score) => ({ member: `m${score}`, score })),
    LIMITS,
  )
  const allBytes = rows.cache.bytesUsed
  rows.flushAndEvict()
  zset.removeRange(100, 40_000)
  t.ok(rows.cache.bytesUsed < allBytes / 15, `${rows.cache.bytesUsed} of ${allBytes} bytes`)
  t.equal(formOf(zset), ZSET_FORM.treeWithStaleMembers)
  t.equal(zset.salvaged(() => undefined)?.count, 10_100, 'a repair brings none back')
  const before = zset.contentBytes
  for (let i = 0; i < 7000; i++) zset.set('m0', -i - 1, zset.scoreOf('m0'), LIMITS)
  t.equal(formOf(zset), ZSET_FORM.tree)
  t.ok(zset.contentBytes < before / 2)
})

t.test('none is ever seen: among equal scores, added again, copied, stored and read', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const rows = new MemoryRows()
  const model = new Map<string, number>()
  let zset = ZsetValue.create(rows)
  let wrong = 0
  for (let round = 0; round < 30; round++) {
    for (let writes = random.below(600); writes > 0 || model.size < 1600; writes--) {
      const [member, score] = [`m${random.below(4000)}`, random.below(5)]
      if (zset.scoreOf(member) !== model.get(member)) wrong++
      if (random.below(5) > 0) {
        zset.set(member, score, model.get(member), LIMITS)
        model.set(member, score)
      } else if (zset.remove(member) !== model.delete(member)) wrong++
    }
    const from = random.below(300)
    const to = from + random.between(950, 1250)
    const ordered = [...model].sort((a, b) => a[1] - b[1] || (a[0] < b[0] ? -1 : 1))
    for (const [member] of ordered.slice(from, to)) model.delete(member)
    zset.removeRange(from, to)
    if (round % 3 === 0) zset = zset.copy()
    rows.flushAndEvict()
    zset = new ZsetValue(rows).asStored(zset.object.id)
    t.equal(zset.count, model.size)
    t.equal(
      scanned(zset).join(),
      Array.from(model, pair => pair.join(' '))
        .sort()
        .join(),
    )
  }
  t.equal(wrong, 0)
})

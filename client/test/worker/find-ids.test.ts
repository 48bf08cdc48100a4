// Stream IDs are looked up in pages.

import t from 'tap'
import { findIds } from '../../src/worker/find-ids.js'

const IDS = Array.from({ length: 10_000 }, (_, i) => `${i}-0`)
const isStored = (id: string): boolean => Number.parseInt(id) % 7 !== 0

async function lookUp(ids: readonly string[]) {
  const cost = { reads: 0, entries: 0 }
  const found = await findIds(ids, async (from, to, count) => {
    const page = IDS.slice(Number.parseInt(from), Number.parseInt(to) + 1)
      .filter(isStored)
      .slice(0, count)
    cost.reads++
    cost.entries += page.length
    return page
  })
  return { found: [...found].join(), ...cost }
}

t.test('a backlog in any order takes one read per page', async t => {
  const { found, reads } = await lookUp([...IDS.toReversed(), 'no id', '99999-0'])
  t.equal(found, IDS.filter(isStored).join())
  t.equal(reads, 34)
})

t.test('IDs that lie far apart do not make it read the whole stream', async t => {
  const sparse = IDS.filter((_, i) => i % 500 === 0)
  const { found, entries } = await lookUp(sparse)
  t.equal(found, sparse.filter(isStored).join())
  t.ok(entries < 500)
})

// The pages that the parts of a scan return add up to one sorted list.

import t from 'tap'
import type { Page, StreamSummary } from '../../../src/http/api.js'
import { mergeByName, placeOf } from '../../../src/http/name-order.js'
import { fc } from '../../support/fast-check.js'

t.test('merged pages have every stream once and in order, with an exact match first', async t => {
  const streams = fc.array(fc.tuple(fc.nat(40), fc.nat(3)), { maxLength: 40 })
  const property = fc.property(streams, fc.integer({ min: 1, max: 5 }), (pairs, count) => {
    const partOf = new Map(pairs.map(([name, part]) => [String(name), part]))
    const sorted = [...partOf.keys()].sort((a, b) => (placeOf(a, '7') < placeOf(b, '7') ? -1 : 1))
    const pageOf = (part: number, cursor: string): Page<StreamSummary> => {
      const left = sorted.filter(name => partOf.get(name) === part && placeOf(name, '7') > cursor)
      const items = left.slice(0, count).map(stream => ({ stream }) as StreamSummary)
      return { items, next: left.length > count ? placeOf(left[count - 1], '7') : null }
    }
    const seen: string[] = []
    for (let cursor: string | null = ''; cursor !== null;) {
      const parts: Page<StreamSummary>[] = [0, 1, 2, 3].map(part => pageOf(part, cursor!))
      const page = parts.reduce((merged, part) => mergeByName([merged, part], count, '7'))
      seen.push(...page.items.map(({ stream }) => stream))
      cursor = page.next
    }
    return seen.join() === sorted.join() && (!partOf.has('7') || seen[0] === '7')
  })
  await t.resolves(fc.assert(property))
})

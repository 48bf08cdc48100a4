// The manual is no longer than that of release 1.3.0. Words are counted as `wc -w` counts them.

import t from 'tap'
import { filesIn, textOf } from '../../support/sources.js'

const pages = ['README.md', ...filesIn('docs', ['.md'])]
const wordsIn = (files: string[]): number => files.map(textOf).join('').match(/\S+/g)!.length

t.test('the manual stays within its length', async t => {
  const sizes = [
    ['words', wordsIn(pages), 84_514],
    ['words outside the formats', wordsIn(pages.filter(page => !page.startsWith('docs/format/'))), 63_719],
    ['bytes', Buffer.byteLength(pages.map(textOf).join('')), 515_237],
  ] as const
  for (const [unit, size, max] of sizes) t.ok(size <= max, `${size} ${unit}, of at most ${max}`)
})

t.test('the README and the first two guides have at most 2,500 words', async t => {
  const words = ['README.md', 'docs/guides/plain-worker.md', 'docs/guides/streams.md'].flatMap(path =>
    textOf(path).match(/\S*\w\S*/g),
  )
  t.ok(words.length <= 2500, `${words.length} words`)
})

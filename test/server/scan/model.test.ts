// XSCAN finds what a plain model finds, in every stored form, and while the stream changes.

import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { noise, seeded, sized } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { addAll, entriesOf, matches, randomJson, randomJsonCondition, scanAll } from './scan-model.js'
import type { Condition, Entry } from './scan-model.js'

const FILLER = noise(400_000).toString('latin1')
const msOf = ([id]: Entry): number => parseInt(id)

function randomEntry(rng: Seeded, ms: number, sizes: readonly number[]): Entry {
  const strings = ['k', `v${rng.below(4)}`, 'j', randomJson(rng), 'p', FILLER.substr(rng.below(1000), rng.pick(sizes))]
  if (rng.chance(0.1)) strings.push('k', `v${rng.below(40)}`, 'j', randomJson(rng))
  return [`${ms}-${rng.pick(['0', '7', '18446744073709551615'])}`, strings]
}

function randomConditions(rng: Seeded, entries: readonly Entry[]): Condition[] {
  const texts = entries.map(([, strings]) => strings[3])
  const kinds: (() => Condition)[] = [
    () => ['WHERE', 'k', `v${rng.below(rng.pick([4, 40]))}`],
    () => ['CONTAINS', rng.pick(rng.pick(entries)[1]).substr(rng.below(4), rng.pick([1, 2, 5, 40]))],
    () => randomJsonCondition(rng, 'j', texts),
  ]
  return Array.from({ length: rng.pick([0, 1, 1, 1, 2, 3]) }, () => rng.pick(kinds)())
}

t.test('WHEREJSON agrees with JSON.parse on random and damaged texts', SLOW, async t => {
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const client = await (await startInProcess(t, tempDir(t), { appendfsync: 'no' })).connect()
  const texts = Array.from({ length: sized(1000, 10_000) }, () => randomJson(rng))
  const entries = texts.map((text, i): Entry => [`${i + 1}-0`, ['j', text]])
  await addAll(client, 's', entries)
  let found = 0
  for (let i = 0; i < sized(30, 300); i++) {
    const condition = randomJsonCondition(rng, 'j', texts)
    const wanted = entries.filter(entry => matches(entry, [condition]))
    found += wanted.length
    t.same(entriesOf(await scanAll(client, ['s', '-', '+', ...condition])), wanted, JSON.stringify(condition))
  }
  t.ok(found > 30)
})

const SHAPES = {
  'small entries': { sizes: [0, 30, 900], batch: 250, rounds: 10 },
  'entries of all sizes': { sizes: [10, 1000, 5000, 40_000, 40_000, 300_000], batch: 5, rounds: 12 },
  'a packed stream': { sizes: [10, 300, 2500], batch: 6, rounds: 25 },
}

for (const [name, { sizes, batch, rounds }] of Object.entries(SHAPES)) {
  t.test(`an entry that stays is found exactly once: ${name}`, name === 'small entries' ? {} : SLOW, async t => {
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    const { server, connect } = await startInProcess(t, tempDir(t), { appendfsync: 'no' })
    const [reader, writer] = [await connect(), await connect()]
    const [live, ever] = [new Set<Entry>(), [] as Entry[]]
    const add = (count: number): Promise<void> => {
      const fresh = Array.from({ length: count }, (_, i) => randomEntry(rng, ever.length + i + 1, sizes))
      for (const entry of fresh) live.add(entry)
      ever.push(...fresh)
      return addAll(writer, 's', fresh)
    }
    const change = async (): Promise<void> => {
      const [first, any] = [live.values().next().value!, rng.pick(ever)]
      if (rng.chance(0.3) || live.size < 3) await add(1)
      else if (rng.chance(0.5) && live.delete(any)) await writer.text('XDEL', 's', any[0])
      else if (rng.chance(0.4) && live.delete(first)) await writer.text('XTRIM', 's', 'MAXLEN', live.size)
      else if (rng.chance(0.1)) await writer.text('SAVE')
    }
    for (let round = 0, found = 0; round < sized(rounds, 100); round++) {
      await add(rng.between(1, 2 * batch))
      for (let scans = 0; scans < 3; scans++) {
        if (rng.chance(0.5)) await unloadEverything(server)
        const [conditions, isReverse, isIdsOnly] = [randomConditions(rng, ever), rng.chance(0.5), rng.chance(0.3)]
        const [low, high] = [rng.pick([0, 0, rng.below(ever.length)]), rng.pick([9e9, 9e9, rng.below(ever.length)])]
        const count = rng.pick([Math.ceil(batch / 5), batch, 100_000])
        const options = [...conditions.flat(), 'COUNT', `${count}`, ...(isIdsOnly ? ['IDSONLY'] : [])]
        const bounds = isReverse ? [`${high}`, `${low}`, 'REV'] : [`${low}`, `${high}`]
        const before = new Set(live)
        const changes = (async () => {
          for (let i = rng.pick([0, 6]); i > 0; i--) await change()
        })()
        const pages = await scanAll(reader, ['s', ...bounds, ...options])
        await changes
        const got = isReverse ? entriesOf(pages).reverse() : entriesOf(pages)
        const gotIds = new Set<unknown>(isIdsOnly ? got : got.map(([id]) => id))
        const addedFrom = Math.max(...before.values().map(msOf))
        const isWanted = (entry: Entry): boolean =>
          before.has(entry) && live.has(entry)
            ? true
            : gotIds.has(entry[0]) && (before.has(entry) || msOf(entry) > addedFrom)
        const wanted = ever.filter(
          one => msOf(one) >= low && msOf(one) <= high && isWanted(one) && matches(one, conditions),
        )
        found += got.length
        const isRight = isDeepStrictEqual(got, isIdsOnly ? wanted.map(([id]) => id) : wanted)
        if (!isRight || pages.some(([, { length }]) => length > count))
          return void t.fail(
            `round ${round}: ${got.length} of ${wanted.length} for ${JSON.stringify([bounds, options])}`,
          )
      }
      if (round === rounds - 1) t.ok(found > rounds, `${found} matches`)
    }
  })
}

// Searches and sorts are replicated as commands, so what they store must equal the primary's, ties and digits included.

import t from 'tap'
import { words } from '../../server/replication/harness.js'
import { SEED, seeded, sized } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { differences, PRODUCTS, startMillrace, startRedis } from './peers.js'

const ROUNDS = sized(20, 40) * Number(process.env.MIGRATION_ROUNDS ?? 1)

function searches(rng: Seeded, round: number, withPolygons: boolean): string[] {
  const [east, north, spread] = [rng.between(-170, 170), rng.between(-75, 75), rng.pick([0.001, 0.1, 9])]
  const place = (): string => [east, north].map(at => (at + spread * (2 * rng.fraction() - 1)).toFixed(7)).join(' ')
  const places = Array.from({ length: rng.pick([1, 3, 10, 100]) }, place)
  const members = Array.from({ length: rng.pick([6, 7, 8, 40, 41, 200]) }, (_, i) => `m${i}`)
  const size = (): string => (rng.fraction() * spread * 300).toFixed(4)
  const areas = [
    () => `FROMLONLAT ${place()} BYRADIUS ${size()} ${rng.pick(['km', 'mi'])}`,
    () => `FROMMEMBER m0 BYBOX ${size()} ${size()} km`,
    ...(withPolygons ? [3, 7].map(n => () => `BYPOLYGON ${n} ${Array.from({ length: n }, place).join(' ')}`) : []),
  ]
  const some = (): number => rng.between(1, members.length)
  const order = (): string => rng.pick(['', 'ASC', 'DESC'])
  const count = (): string => rng.pick(['', `COUNT ${some()}`, `COUNT ${some()}`, `COUNT ${some()} ANY`])
  return [
    `GEOADD places${round} ${members.map(member => `${rng.pick(places)} ${member}`).join(' ')}`,
    `RPUSH list${round} ${members.join(' ')}`,
    `MSET ${members.map(member => `weight-${member} ${rng.below(places.length)}`).join(' ')}`,
    `SORT list${round} BY weight-* ALPHA ${order()} LIMIT ${some() - 1} ${some()} STORE sorted${round}`,
    ...Array.from({ length: 8 }, (_, i) => {
      const options = `${rng.pick(areas)()} ${order()} ${count()} ${rng.pick(['', 'STOREDIST'])}`
      return `GEOSEARCHSTORE found${round}-${i} places${round} ${options}`
    }),
  ]
}

for (const product of PRODUCTS) {
  t.test(`as ${product.name} (SEED=${SEED})`, { ...SLOW, skip: product.skip }, async t => {
    const [peer, millrace] = await Promise.all([startRedis(t, product), startMillrace(t)])
    const rng = seeded()
    const lines = Array.from({ length: ROUNDS }, (_, round) =>
      searches(rng, round, product.target === 'valkey-9'),
    ).flat()
    const replies = await peer.client.lines(lines)
    t.same(await millrace.client.lines(lines), replies)
    t.notMatch(replies.join(''), /^-/m)
    t.same(await differences(peer, millrace, '--retries', '0'), [])
  })
}

t.test('BYPOLYGON answers as Valkey 9.1 did', async t => {
  const { client } = await startMillrace(t)
  await client.lines(['GEOADD g 1 1 a 3 1 b 2 3 notch 5 5 out 0.5 3 c'])
  const polygon = 'BYPOLYGON 5 0 0 4 0 4 4 2 2 0 4'
  const expected = {
    [polygon]: 'a b c',
    [`${polygon} DESC WITHDIST`]: 'c 200322.1882 a 157346.4758 b 157346.4571',
    [`${polygon} COUNT 1`]: 'b',
    'BYPOLYGON 4 -180 -85 180 -85 180 85 -180 85': 'a b c notch out',
    'BYPOLYGON 2 0 0 1 1': '-ERR GEOSEARCH BYPOLYGON must have at least 3 vertices',
    'BYPOLYGON 4 0 0 1 1 2 0': '-ERR GEOSEARCH BYPOLYGON must have at least 3 vertices',
    'BYPOLYGON 99999999999 0 0 1 1': '-ERR invalid number of vertices',
    'BYPOLYGON 3 0 0 1 1 200 0': '-ERR invalid longitude,latitude pair 200.000000,0.000000',
    [`${polygon} FROMMEMBER a`]: '-ERR syntax error',
    [`BYRADIUS 1 m ${polygon}`]: '-ERR syntax error',
  }
  const replies = await client.lines(Object.keys(expected).map(options => `GEOSEARCH g ${options}`))
  t.same(replies.map(words), Object.values(expected))
})

// INCREX with random options beside a redis-server 8.8, which REDIS8_SERVER names: replies, values, expiries and
// events.

import t from 'tap'
import { startNode } from '../../server/replication/harness.js'
import { startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { seeded } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'

const BINARY = process.env.REDIS8_SERVER
const CASES = Number(process.env.REDIS8_COUNT ?? 5000) / 10
const skip = BINARY === undefined && 'REDIS8_SERVER names no redis-server 8.8'

const SMALL = ['0', '1', '-1', '5', '-7', '12']
const ODD = '9223372036854775807 -9223372036854775808 0.1 -2.5 1e30 1e-20 inf -inf 1e4932 -1e4932 nan x 01'.split(' ')
const TIMES = ['4000000000', '4000000000', '4000000000000', '0', '-1', 'x', '9223372036854775807']

function randomCase(rng: Seeded): string[] {
  const number = (): string => rng.pick(rng.pick([SMALL, SMALL, ODD]))
  const options = [
    () => `BYINT ${number()}`,
    () => `BYFLOAT ${number()}`,
    () => `BYFLOAT ${number()} SATURATE`,
    () => `LBOUND ${number()}`,
    () => `ubound ${number()}`,
    () => `${rng.pick(['EX', 'PX', 'EXAT', 'PXAT'])} ${rng.pick(TIMES)}`,
    () => rng.pick(['SATURATE', 'PERSIST', 'ENX', 'ENX PXAT 1', 'EXAT 4000000000 ENX', 'BYINT', 'EX', 'what']),
  ]
  const before = rng.pick(['PING', 'RPUSH k a', ...['', '', ' EXAT 4100000000'].map(end => `SET k ${number()}${end}`)])
  const given = Array.from({ length: rng.between(0, 4) }, () => rng.pick(options)())
  const expiry = `EVAL "return math.ceil(redis.call('EXPIRETIME', 'k') / 1e7)" 0`
  return ['DEL k', before, `INCREX k ${given.join(' ')}`, 'GET k', expiry, 'OBJECT ENCODING k']
}

for (const protocol of [2, 3]) {
  t.test(`RESP${protocol}`, { skip }, async t => {
    const redis = await startRedisServer([], BINARY)
    t.teardown(() => redis.stop())
    const ours = await startNode(t)
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    const cases = Array.from({ length: CASES }, () => randomCase(rng))
    const [wanted, found] = await Promise.all(
      [redis.port, ours.port].map(async port => {
        const [client, listener] = [await RespClient.connect(port), await RespClient.connect(port)]
        await client.lines([`HELLO ${protocol}`, 'CONFIG SET notify-keyspace-events EAnoc'])
        await listener.text('PSUBSCRIBE', '*')
        const answered = await Promise.all(cases.map(lines => client.lines([...lines, 'PUBLISH end end'])))
        const results: string[] = []
        for (const [i, lines] of cases.entries()) {
          const events: string[] = []
          while (events.at(-1) !== 'end') events.push((await listener.reply()).toString().split('\r\n')[6])
          // A small list has another encoding here.
          const shown = answered[i].slice(2, lines[1] === 'RPUSH k a' ? 5 : 6)
          results.push(`${lines[1]}; ${lines[2]}: ${JSON.stringify(shown)} ${events.join(' ')}`)
        }
        client.close()
        listener.close()
        return results
      }),
    )
    const differing = wanted.flatMap((result, i) => (result === found[i] ? [] : [result, found[i]]))
    for (const result of differing.slice(0, 20)) t.comment(result.slice(0, 300))
    t.equal(differing.length, 0, 'cases that differ, twice')
  })
}

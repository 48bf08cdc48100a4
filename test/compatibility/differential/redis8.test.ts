// The stream commands and options that are younger than Redis 7, beside a redis-server 8.8, which the environment
// variable REDIS8_SERVER names: Debian 12 has none. REDIS8_COUNT commands (5,000) per protocol and size of nodes.

import t from 'tap'
import { boundSetter, randomBound } from '../../support/packed-bound.js'
import { startRedisServer } from '../../support/redis-server.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import type { Command } from './generator.js'
import { listing, Pair, REDIS8 } from './pair.js'
import { redis8Commands } from './redis8-generator.js'

const BINARY = process.env.REDIS8_SERVER
const COUNT = Number(process.env.REDIS8_COUNT ?? 5000)
const RUN = 400
const skip = BINARY === undefined && 'REDIS8_SERVER names no redis-server 8.8'

/**
 * Trims that Redis may end at the border of a node, or that may leave it an empty one
 * (docs/reference/compatibility.md).
 */
function endsAtNode(command: Command): boolean {
  const has = (word: string): boolean => command.includes(word)
  return has('MAXLEN') && !has('LIMIT')
    ? has('ACKED')
    : (has('MAXLEN') || has('MINID')) && (has('ACKED') || has('DELREF'))
}

for (const protocol of [2, 3] as const) {
  for (const nodeEntries of sized([protocol === 2 ? 4 : 1], [1, 4])) {
    t.test(
      `replies equal those of redis-server 8.8, RESP${protocol}, nodes of ${nodeEntries}`,
      { ...SLOW, skip },
      async t => {
        const args = ['--stream-node-max-entries', String(nodeEntries)]
        const redis = await startRedisServer(args, BINARY)
        t.teardown(() => redis.stop())
        const ours = await startServer({ args })
        t.teardown(() => ours.stop())
        const pair = await Pair.connect(redis.port, ours.port, protocol, REDIS8)
        t.teardown(() => pair.close())
        const rng = seeded()
        t.comment(`SEED=${rng.seed}`)
        const setBound = await boundSetter(t, ours.port, () => randomBound(rng))
        for (let done = 0; done < COUNT && t.passing();) {
          if (protocol === 3) await setBound()
          const commands = redis8Commands(rng, RUN).filter(command => nodeEntries === 1 || !endsAtNode(command))
          done += commands.length
          const found = await pair.run(commands)
          const short = found && (await pair.shorten(commands, found))
          t.same(short && { ...short.difference, after: listing(short.commands) }, undefined, `${done} commands`)
        }
      },
    )
  }
}

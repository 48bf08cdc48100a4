// The same seeded random commands to redis-server and to Millrace: equal replies, byte for byte, but for what
// normalise.ts masks. DIFF_COUNT commands per protocol (2,500; npm run test:long sets more). A failure prints its seed
// and the shortest sequence found.

import t from 'tap'
import { boundSetter, randomBound } from '../../support/packed-bound.js'
import { seeded, Seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { Generator, type Command } from './generator.js'
import { listing, Pair, REDIS7, REDIS8_ALL_COMMANDS } from './pair.js'
import { HAS_REDIS8, startReference } from './reference.js'

const REFERENCE = HAS_REDIS8 ? REDIS8_ALL_COMMANDS : REDIS7
const COUNT = Number(process.env.DIFF_COUNT ?? 2500)
/** Commands between two FLUSHALLs: long enough for big streams, short enough for readable failures. */
const RUN = 1250

function commandsOf(rng: Seeded, count: number): Command[] {
  const generator = new Generator(rng, HAS_REDIS8)
  return Array.from({ length: count }, () => generator.next())
}

t.test('the comparison itself: two redis-servers never differ, and a changed reply is seen', SLOW, async t => {
  const [a, b] = [await startReference(), await startReference()]
  t.teardown(async () => void (await Promise.all([a.stop(), b.stop()])))
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const pair = await Pair.connect(a.port, b.port, 3, REFERENCE)
  t.teardown(() => pair.close())
  const commands = commandsOf(rng, 1000)
  t.equal(await pair.run(commands), undefined, 'no difference')
  const clock = "local now = redis.call('TIME') return now[1] .. now[2]"
  const altered = [...commands.slice(0, 200), ['DISCARD'], ['EVAL', clock, 0]]
  const found = await pair.run(altered)
  t.ok(found !== undefined && found.at >= 200, 'readings of two clocks differ')
})

for (const [protocol, bound] of [
  [2, 'default'],
  [3, 'random'],
  [3, 'zero'],
] as const) {
  t.test(
    `replies equal those of Redis ${HAS_REDIS8 ? 8 : 7}, RESP${protocol}, ${bound} packed-max-bytes`,
    SLOW,
    async t => {
      const redis = await startReference()
      t.teardown(() => redis.stop())
      // Once with strings as they are kept by default, once with nearly all of them in pieces.
      const pieces = protocol === 2 ? [] : ['--string-row-max-bytes', '64']
      const ours = await startServer({ args: ['--stream-exact-lag', 'no', ...pieces] })
      t.teardown(async () => void (await ours.stop()))
      const rng = seeded()
      t.comment(`SEED=${rng.seed}`)
      const pair = await Pair.connect(redis.port, ours.port, protocol, REFERENCE)
      t.teardown(() => pair.close())
      const setBound = await boundSetter(t, ours.port, () => (bound === 'zero' ? 0 : randomBound(rng)))
      for (let done = 0; done < COUNT; done += RUN) {
        if (bound !== 'default') await setBound()
        const runSeed = rng.below(2 ** 31)
        const commands = commandsOf(new Seeded(runSeed), RUN)
        const found = await pair.run(commands)
        if (found) {
          const short = await pair.shorten(commands, found)
          t.fail(
            `SEED=${rng.seed}, run seed ${runSeed}\n${listing(short.commands)}\n` +
              `redis: ${short.difference.reference}\nours:  ${short.difference.ours}`,
          )
        } else t.pass(`${RUN} commands of run seed ${runSeed}`)
      }
    },
  )
}

// The differential tests with all values checkpointed and unloaded after every command. UNLOADED_COUNT commands (400)
// against each version of Redis.

import t from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { startRedisServer } from '../../support/redis-server.js'
import { seeded } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { Generator } from './generator.js'
import type { Command } from './generator.js'
import { listing, Pair, REDIS8 } from './pair.js'
import { redis8Commands } from './redis8-generator.js'

const COUNT = Number(process.env.UNLOADED_COUNT ?? 400)
const RUN = 400
t.setTimeout(120_000 + COUNT * 200)

function redis7Commands(rng: Seeded, count: number): Command[] {
  const generator = new Generator(rng)
  return Array.from({ length: count }, () => generator.next())
}

for (const isRedis8 of [false, true]) {
  const binary = isRedis8 ? process.env.REDIS8_SERVER : undefined
  const skip = isRedis8 && binary === undefined && 'REDIS8_SERVER names no redis-server 8.8'
  t.test(`replies from unloaded values equal those of Redis ${isRedis8 ? 8 : 7}`, { ...SLOW, skip }, async t => {
    const redis = await startRedisServer(isRedis8 ? ['--stream-node-max-entries', '1'] : [], binary)
    t.teardown(() => redis.stop())
    const values = isRedis8 ? { streamNodeMaxEntries: 1 } : { streamExactLag: false, stringRowMaxBytes: 64 }
    const { server, port } = await startInProcess(t, tempDir(t), values)
    const pair = await Pair.connect(redis.port, port, 3, isRedis8 ? REDIS8 : undefined)
    t.teardown(() => pair.close())
    let unloaded = 0
    pair.afterEach = async () => void (unloaded += await unloadEverything(server))
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    for (let done = 0; done < COUNT && t.passing(); done += RUN) {
      const commands = (isRedis8 ? redis8Commands : redis7Commands)(rng, RUN)
      const found = await pair.run(commands)
      t.same(found && { ...found, after: listing(commands.slice(0, found.at)) }, undefined, `${done + RUN} commands`)
    }
    t.ok(unloaded > COUNT / 10, `${unloaded} keys were unloaded`)
  })
}

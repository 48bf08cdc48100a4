// Random stream commands to a server whose streams stay packed and to one that keeps all in pages. This covers the
// commands that Redis 7 lacks without a Redis 8.

import t from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { boundSetter, randomBound } from '../../support/packed-bound.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { listing, Pair, REDIS8 } from './pair.js'
import { redis8Commands } from './redis8-generator.js'

const COUNT = Number(process.env.REDIS8_COUNT ?? sized(4000, 10_000))
const RUN = 200

for (const streamNodeMaxEntries of [3, 100]) {
  t.test(`both forms of a stream answer alike, with nodes of ${streamNodeMaxEntries}`, SLOW, async t => {
    const paged = await startInProcess(t, tempDir(t), { streamNodeMaxEntries, packedMaxBytes: 0 })
    const packed = await startInProcess(t, tempDir(t), { streamNodeMaxEntries })
    const pair = await Pair.connect(paged.port, packed.port, 3, REDIS8)
    t.teardown(() => pair.close())
    const rng = seeded()
    const setBound = await boundSetter(t, packed.port, () => randomBound(rng) || 16_384)
    let packedKeys = 0
    for (let done = 0; done < COUNT; done += RUN) {
      await setBound()
      // Idempotence needs pages.
      const commands = redis8Commands(rng, RUN).filter(words => done % 1000 === 0 || !/IDMP/i.test(words.join()))
      const found = await pair.run(commands)
      const short = found && (await pair.shorten(commands, found))
      if (short) return t.same({ ...short.difference, after: listing(short.commands) }, undefined, `SEED=${rng.seed}`)
      packedKeys += Array.from(packed.server.keyspace.database(0).scanner.keys()).filter(key => key.isPacked).length
    }
    t.ok(packedKeys > COUNT / RUN / 4, `${packedKeys} keys were packed at the end of a run`)
  })
}

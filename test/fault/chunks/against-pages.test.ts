// Random commands give the same replies on streams with chunks as on paged streams, across checkpoints and restarts.

import assert from 'node:assert/strict'
import t from 'tap'
import { startNode } from '../../server/replication/harness.js'
import { SEED, Seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { assertSound, body, promote, range, storeOf } from './piles.js'

class Commands {
  readonly #ids = ['1-1']
  #ms = 1n

  constructor(
    readonly rng: Seeded,
    readonly bytesMax: number,
  ) {}

  next(): string[] {
    const { rng } = this
    const [key, other] = [rng.pick(['a', 'b']), rng.pick(['b', 'c'])]
    if (rng.chance(0.4)) return range(0, rng.below(25)).map(() => this.#add(key))
    if (rng.chance(0.02)) return [rng.pick([`DEL ${key}`, `COPY ${key} ${other} REPLACE`, `RENAME ${other} ${key}`])]
    const at = Math.max(this.#ids.length - 1 - rng.below(rng.pick([20, 600])), 0)
    const [id, count, how] = [this.#ids[at], rng.between(1, 40), rng.pick(['~', '='])]
    const ids = [id, ...this.#ids.slice(at, at + count).filter(() => rng.chance(0.8))]
    const line = rng.pick([
      `XRANGE ${key} ${id} + COUNT ${count}`,
      `XREVRANGE ${key} ${id} - COUNT ${count}`,
      `XDEL ${key} ${ids.join(' ')}`,
      `XACKDEL ${key} g IDS ${ids.length} ${ids.join(' ')}`,
      rng.chance(0.2) ? `XTRIM ${key} MINID ${how} ${id}` : `XTRIM ${key} MAXLEN ${how} ${count * 20}`,
      `XGROUP CREATE ${key} g 0`,
      `XREADGROUP GROUP g c COUNT ${count} MAXSIZE 9000 STREAMS ${key} ${rng.pick(['>', '>', id])}`,
      `XAUTOCLAIM ${key} g d 0 0 COUNT ${count}`,
      `XINFO STREAM ${key}`,
      `XINFO GROUPS ${key}`,
    ])
    return [line]
  }

  #add(key: string): string {
    const { rng } = this
    this.#ms += BigInt(rng.chance(0.005) ? 2 ** 50 : rng.between(1, 300))
    const count = this.#ids.push(`${this.#ms}-${rng.chance(0.005) ? 2n ** 64n - 1n : rng.below(3)}`)
    const field = rng.pick(['b', 'b', 'c'])
    return `XADD ${key} ${this.#ids.at(-1)} ${field} ${body(count).slice(0, rng.between(1, this.bytesMax))}`
  }
}

for (const [packedMaxBytes, bytesMax] of [
  [2000, 100],
  [32_768, 40],
  [49_152, 1000],
  ...sized(
    [],
    [
      [8192, 400],
      [32_768, 1000],
    ],
  ),
]) {
  t.test(`with a bound of ${packedMaxBytes} and entries of up to ${bytesMax} bytes`, SLOW, async t => {
    const rng = new Seeded(SEED + packedMaxBytes + bytesMax)
    const commands = new Commands(rng, bytesMax)
    const paged = await startNode(t, { packedMaxBytes: 0 })
    let [node, withChunks] = [await startNode(t, { packedMaxBytes }), 0]
    for (let step = 0; step < sized(600, 1500); step++) {
      const lines = commands.next()
      assert.equal(await node.say(...lines), await paged.say(...lines), `step ${step}: ${lines[0]}`)
      if (storeOf(node).packed.chunks.count > 0) withChunks++
      if (rng.chance(0.03) && (await node.say('EXISTS a')) === '1') promote(node, 'a')
      if (rng.chance(0.06)) await node.say(rng.pick(['SAVE', 'BGSAVE']))
      if (rng.chance(0.05)) node.server.keyspace.unloadAll()
      if (rng.chance(0.05)) node.server.keyspace.databases[0].pack('a')
      if (!rng.chance(0.003)) continue
      await node.server.close({ save: false })
      node = await startNode(t, { packedMaxBytes }, node.dir)
    }
    t.ok(withChunks > 50, `${withChunks} steps had chunks`)
    await assertSound(t, node)
  })
}

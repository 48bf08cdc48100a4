// The states of a packed stream are decoded lazily, and keep the bytes that MessagePack gives them.

import { strict as assert } from 'node:assert'
import { Packr } from 'msgpackr'
import t from 'tap'
import { decodeStates, encodeStates } from '../../../../src/types/queue/packed/stored-states.js'
import { seeded } from '../../../support/seeded.js'

const packr = new Packr({ useRecords: false, variableMapSize: true })
const NUMBERS = [0, 127, 200, 60_000, 2 ** 31, 2 ** 45, 0.25, -1, -100, -30_000, -(2 ** 30)]

t.test('random states read, compare and change as plain arrays do', async t => {
  const rng = seeded()
  const text = () => rng.bytes(rng.pick([0, 1, 2, 16, 31, 100, 300])).latin1Slice()
  const some = <T>(make: (i: number) => T) => Array.from({ length: rng.below(20) }, (_, i) => make(i))
  for (let round = 0; round < 100; round++) {
    const scalars = () => Object.fromEntries(some(i => [`n${i}`, rng.chance(0.3) ? text() : rng.pick(NUMBERS)]))
    const plain = [null, text()].map(name => [name, scalars(), some(() => some(text))] as const)
    const bytes = Buffer.from(packr.pack(plain))
    const states = decodeStates(bytes)
    for (const [s, state] of states.entries()) {
      state[2] = state[2].map((stored, n) => {
        const [list, texts, added] = [stored.copy(), plain[s][2][n], text()]
        const index = rng.below(texts.length + 1)
        for (const one of [list, texts]) one.splice(index, round % 3, added)
        for (const [i, own] of texts.entries()) {
          const key = Buffer.from(own.slice(0, rng.below(20)) + rng.pick(['', text()]), 'latin1')
          assert.deepEqual(
            [list.at(i), Math.sign(list.compare(i, key))],
            [own, Buffer.from(own, 'latin1').compare(key)],
          )
        }
        return list
      })
    }
    assert.ok(encodeStates(states).equals(packr.pack(plain)), `SEED=${rng.seed}`)
    t.throws(() => decodeStates(bytes.subarray(0, rng.below(bytes.length))), /malformed policy/)
  }
})

// Makes the server's random choices (hash seeds, SPOP) repeatable. Import it before any server module.

import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { randomBelow } from '../../../src/base/random.js'
import { Seeded } from '../../support/seeded.js'

let rng = new Seeded(0)
let fills = 0

Object.assign(crypto, {
  randomBytes: (length: number) => rng.bytes(length),
  randomInt: (below: number) => rng.below(below),
  randomFillSync(view: NodeJS.ArrayBufferView) {
    fills++
    rng.bytes(view.byteLength).copy(new Uint8Array(view.buffer, view.byteOffset, view.byteLength))
    return view
  },
})
syncBuiltinESMExports()

export function seedCrypto(seed: number): void {
  rng = new Seeded(seed)
  // Uses up the numbers that the server pooled under the previous seed.
  const before = fills
  while (fills === before) randomBelow(2)
}

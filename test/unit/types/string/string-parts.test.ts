import t from 'tap'
import { combinedChunks, countIn, findIn } from '../../../../src/commands/string/bit-values.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { combineBits, countBits, findBit } from '../../../../src/types/string/bits.js'
import { ChunkedString } from '../../../../src/types/string/chunked-string.js'
import { CHUNKS_PER_PART } from '../../../../src/types/string/string-parts.js'
import { seeded } from '../../../support/seeded.js'

const PIECE = 8
const PARTS = 10
const BYTES = PARTS * CHUNKS_PER_PART * PIECE

/** Each in parts, and of the bytes as a whole. */
const WORKS: Record<string, [(value: ChunkedString, done: never[]) => unknown, (bytes: Buffer) => unknown]> = {
  BITCOUNT: [
    (value, done) => countIn(done, value, 3, value.length * 8 - 2),
    bytes => countBits(bytes, 3, bytes.length * 8 - 2),
  ],
  BITPOS: [
    (value, done) => findIn(done, value, 1, 3, value.length * 8),
    bytes => findBit(bytes, 1, 3, bytes.length * 8),
  ],
  BITOP: [
    (value, done) => {
      const chunks = combinedChunks(done, 'not', [value], value.length, PIECE)
      return chunks && Buffer.concat(chunks)
    },
    bytes => combineBits('not', [bytes]),
  ],
  COPY: [(value, done) => value.copyInParts(done)?.bytes(), bytes => bytes],
}

/** Takes the steps of `command`, and runs `others` between two of them. */
function comingBack(command: (done: never[]) => unknown, others: () => void): unknown {
  for (const done = []; ; others()) {
    const result = command(done)
    if (result !== undefined) return result
  }
}

for (const [name, [inParts, whole]] of Object.entries(WORKS)) {
  t.test(`${name} rests between its parts, and tells of the string as it is in the end`, async t => {
    const random = seeded()
    t.comment(`SEED=${random.seed}`)
    const rows = new MemoryRows()
    let value = ChunkedString.zeros(rows, BYTES, PIECE)
    let rests = 0
    comingBack(
      done => inParts(value, done),
      () => rests++,
    )
    t.equal(rests, PARTS - 1)
    const changes = [
      () => value.setBit(random.below(value.length * 8), 1),
      () => value.overwrite(random.below(value.length), random.bytes(20)),
      () => value.append(random.bytes(30)),
      () => (value = ChunkedString.zeros(rows, random.between(1, BYTES), random.pick([PIECE, 2 * PIECE]))),
    ]
    for (let round = 0; round < 100; round++) {
      value = ChunkedString.zeros(rows, BYTES, PIECE)
      t.same(
        comingBack(
          done => inParts(value, done),
          () => random.pick(changes)(),
        ),
        whole(value.bytes()),
      )
    }
  })
}

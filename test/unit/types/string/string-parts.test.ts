import t from 'tap'
import { combinedChunks, countIn, findIn } from '../../../../src/commands/string/bit-values.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { PageMiss } from '../../../../src/storage/cache/page-misses.js'
import { combineBits, countBits, findBit } from '../../../../src/types/string/bits.js'
import { ChunkedString } from '../../../../src/types/string/chunked-string.js'
import { CHUNKS_PER_PART } from '../../../../src/types/string/string-parts.js'
import { seeded } from '../../../support/seeded.js'

const PIECE = 8
const PARTS = 10
const BYTES = PARTS * CHUNKS_PER_PART * PIECE

/** Each in parts, and of the bytes as a whole. */
const WORKS: Record<string, [(value: ChunkedString) => unknown, (bytes: Buffer) => unknown]> = {
  BITCOUNT: [value => countIn(value, 3, value.length * 8 - 2), bytes => countBits(bytes, 3, bytes.length * 8 - 2)],
  BITPOS: [value => findIn(value, 1, 3, value.length * 8), bytes => findBit(bytes, 1, 3, bytes.length * 8)],
  BITOP: [
    value => Buffer.concat(combinedChunks('not', [value], value.length, PIECE)),
    bytes => combineBits('not', [bytes]),
  ],
  COPY: [value => value.copy().bytes(), bytes => bytes],
}

/** Runs `command` again and again as the executor does, `others` between two runs. */
function comingBack({ attempt, misses }: MemoryRows, command: () => unknown, others: () => void): unknown {
  for (let kept: unknown; ; others()) {
    attempt.arm(undefined, kept)
    try {
      return command()
    } catch (error) {
      if (!(error instanceof PageMiss)) throw error
      kept = attempt.kept
    } finally {
      misses.disarm()
    }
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
      rows,
      () => inParts(value),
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
          rows,
          () => inParts(value),
          () => random.pick(changes)(),
        ),
        whole(value.bytes()),
      )
    }
  })
}

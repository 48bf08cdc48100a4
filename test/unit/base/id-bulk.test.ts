import t from 'tap'
import { ID_BULK_BYTES_MAX, putIdBulk } from '../../../src/base/id-bulk.js'
import { parseId } from '../../../src/base/stream-id.js'

const NUMBERS = [
  0n,
  9n,
  10n,
  99n,
  1790000000000n,
  2n ** 32n - 1n,
  2n ** 32n,
  2n ** 53n - 1n,
  2n ** 53n + 1n,
  2n ** 64n - 1n,
]
const TEXTS = NUMBERS.flatMap(ms => NUMBERS.map(seq => `${ms}-${seq}`))

t.test('an ID is written the same whichever came before it', async t => {
  const target = Buffer.alloc(1 + ID_BULK_BYTES_MAX)
  const isRight = (text: string): boolean => {
    const end = putIdBulk(target, 1, parseId(Buffer.from(text), 0, text.length)!)
    return target.toString('latin1', 1, end) === `$${text.length}\r\n${text}\r\n`
  }
  for (const before of TEXTS)
    t.same(
      TEXTS.filter(text => !isRight(before) || !isRight(text)),
      [],
      before,
    )
})

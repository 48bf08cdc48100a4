import t from 'tap'
import { ID_BULK_BYTES_MAX, putIdBulk, putIdWords } from '../../../src/base/id-bulk.js'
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
  const view = new DataView(target.buffer, target.byteOffset, target.length)
  const isRight = (text: string): boolean => {
    const id = parseId(Buffer.from(text), 0, text.length)!
    return [() => putIdBulk(target, 1, id), () => putIdWords(view, 1, id)].every(put => {
      target.fill(0)
      return target.toString('latin1', 1, put()) === `$${text.length}\r\n${text}\r\n`
    })
  }
  for (const before of TEXTS)
    t.same(
      TEXTS.filter(text => !isRight(before) || !isRight(text)),
      [],
      before,
    )
})

import t from 'tap'
import { copyBytes, copyIntoView, latin1Of, putLatin1, sameBytes, viewOf } from '../../../src/base/copy-bytes.js'
import { seeded } from '../../support/seeded.js'

t.test('exactly the bytes asked for are copied, whatever their number', async t => {
  const source = Buffer.from(Array.from({ length: 256 }, (_, i) => 255 - i))
  for (let length = 0; length <= 160; length++) {
    const target = Buffer.alloc(200, 7)
    t.equal(copyBytes(source, 50, 50 + length, target, 40), 40 + length)
    const expected = Buffer.concat([
      Buffer.alloc(40, 7),
      source.subarray(50, 50 + length),
      Buffer.alloc(160 - length, 7),
    ])
    t.ok(target.equals(expected), `${length} bytes`)
  }
})

t.test('buffers that come again and again, and others between them', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const [a, b, c] = [0, 3, 9].map(offset => random.bytes(512).subarray(offset))
  let wrong = 0
  for (let i = 0; i < 4000; i++) {
    const source = random.pick([a, a, a, b])
    const target = random.pick([c, c, c, Buffer.alloc(400)])
    const length = random.below(160)
    const from = random.below(source.length - length)
    const at = random.below(target.length - length)
    const expected = Buffer.from(target)
    expected.set(source.subarray(from, from + length), at)
    if (copyBytes(source, from, from + length, target, at) !== at + length || !target.equals(expected)) wrong++
  }
  t.equal(wrong, 0)
})

t.test('a difference is seen wherever it lies, in buffers that come once and in those that come again', async t => {
  const source = Buffer.from(Array.from({ length: 24 }, (_, i) => 200 + i))
  for (let length = 0; length < 20; length++) {
    for (let spoilt = 0; spoilt <= length + 1; spoilt++) {
      const other = Uint8Array.from(source.subarray(2))
      other[spoilt] ^= 1
      const same = (bytes: Buffer) => sameBytes(bytes, 3, 3 + length, new DataView(other.buffer), 1)
      const isOutside = spoilt === 0 || spoilt > length
      t.same([same(source), same(Buffer.from(source))], [isOutside, isOutside])
    }
  }
})

t.test('bytes that spell a NaN are copied as they are, wherever they lie and however many follow', async t => {
  const source = Buffer.alloc(400)
  const target = Buffer.alloc(400)
  const view = viewOf(target)
  // As an engine may do that knows one NaN only.
  view.setFloat64 = (at, value) => void target.writeDoubleLE(Number.isNaN(value) ? NaN : value, at)
  let wrong = 0
  for (let length = 8; length <= 340; length++) {
    for (let place = 0; place + 8 <= length; place += 1 + (place >> 4)) {
      source.fill(length).writeBigUInt64LE(0xfff0000000000001n, 5 + place)
      target.fill(0)
      const end = copyIntoView(source, 5, 5 + length, target, view, 9)
      const expected = Buffer.concat([Buffer.alloc(9), source.subarray(5, 5 + length)], target.length)
      if (end !== 9 + length || !target.equals(expected)) wrong++
    }
  }
  t.equal(wrong, 0)
})

t.test('strings of any length go into bytes and come back', async t => {
  for (const length of [0, 1, 24, 25, 300]) {
    const text = '\xe9\0x'.repeat(100).slice(0, length)
    const target = Buffer.alloc(length + 4, 7)
    t.equal(putLatin1(text, target, 2), 2 + length)
    t.equal(latin1Of(target, 1, length + 3), `\x07${text}\x07`)
  }
})

t.test('bytes are told apart where doubles are not, and are the same where doubles differ', async t => {
  const source = Buffer.alloc(24, 'x')
  const same = (own: bigint, other: bigint): boolean[] =>
    [0, 8, 16].map(at => {
      source.fill('x').writeBigUInt64LE(other, at)
      const view = viewOf(Buffer.from(source))
      source.writeBigUInt64LE(own, at)
      // Often enough for a view to be made of it.
      return Array.from({ length: 40 }, () => sameBytes(source, 0, 24, view, 0)).at(-1)!
    })
  const [minusZero, nan] = [0x8000000000000000n, 0xfff0000000000001n]
  t.same([same(0n, minusZero), same(nan, nan + 1n)].flat(), Array(6).fill(false))
  t.same([same(0n, 0n), same(nan, nan)].flat(), Array(6).fill(true))
})

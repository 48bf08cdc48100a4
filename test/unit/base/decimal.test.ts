import t from 'tap'
import { digitsOf, putDecimal, putHeader } from 'millrace-shared/decimal'

t.test('digits of a number are counted and written for every length', async t => {
  const bytes = Buffer.alloc(32)
  for (let power = 1; power <= 1e15; power *= 10) {
    for (const value of [power, power - 1, power * 9 + 1, Math.min(power * 9.87654321, Number.MAX_SAFE_INTEGER)]) {
      const whole = Math.floor(value)
      const digits = digitsOf(whole)
      t.equal(digits, String(whole).length)
      t.equal(putDecimal(bytes, 3, whole, digits), 3 + digits)
      t.equal(bytes.toString('latin1', 3, 3 + digits), String(whole))
    }
  }
})

t.test('a header is its type, its number and a line end', async t => {
  const bytes = Buffer.alloc(32)
  for (const n of [0, 9, 10, 2 ** 53]) t.equal(bytes.toString('latin1', 2, putHeader(bytes, 2, 42, n)), `*${n}\r\n`)
})

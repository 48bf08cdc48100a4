import t from 'tap'
import { asError, Events } from '../../src/common/events.js'

class Source extends Events<{ tick: number; error: Error }> {
  tick(number: number): void {
    this.emit('tick', number)
  }
}

t.test('listeners hear until they are removed', async t => {
  const source = new Source()
  const heard: number[] = []
  const off = source.on('tick', number => heard.push(number))
  source.on('tick', number => heard.push(-number))
  source.tick(1)
  off()
  source.tick(2)
  t.same(heard, [1, -1, -2])
})

t.test('a listener that throws is told as an error and stops nobody', async t => {
  const source = new Source()
  const errors: string[] = []
  source.on('tick', () => {
    throw new Error('mine')
  })
  let heard = 0
  source.on('tick', () => heard++)
  source.tick(1)
  source.on('error', error => {
    errors.push(error.message)
    throw new Error('even here')
  })
  source.tick(2)
  t.same([heard, errors], [2, ['mine']])
})

t.test('an error or a failure that nobody listens for becomes one warning', async t => {
  const warnings = t.capture(process, 'emitWarning')
  for (const name of ['error', 'failure']) {
    const source: any = new Source()
    for (const message of ['NOPERM first', 'second']) source.emit(name, new Error(message))
    t.same(warnings.args(), [
      ['millrace-client: NOPERM first', { detail: `Listen for '${name}' to get every ${name}.` }],
    ])
    const heard: any = new Source()
    heard.on(name, () => undefined)
    heard.emit(name, new Error('heard'))
    t.same(warnings.args(), [])
  }
})

t.test('whatever was thrown becomes an error', async t => {
  t.equal(asError('text').message, 'text')
  t.equal(asError({ code: 5, message: 'plain' }).message, 'plain')
  t.equal(asError({ code: 5 }).message, '{"code":5}')
  const error = new Error('itself')
  t.equal(asError(error), error)
})

t.test('values without a string form become errors too', async t => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  for (const thrown of [Object.create(null), proxy]) t.match(asError(thrown).message, /cannot be converted/)
  t.equal(asError(Symbol('why')).message, 'Symbol(why)')
})

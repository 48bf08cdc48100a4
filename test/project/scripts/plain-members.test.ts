import { runInNewContext } from 'node:vm'
import t from 'tap'

const { withPlainMembers } = (await import(new URL('../../../scripts/plain-members.mjs', import.meta.url).href)) as {
  withPlainMembers(code: string, tag: string): string
}

const PROGRAM = `
class Base {
  #n; #later; static #made = 0
  constructor() { this.#n = 1; Base.#made++ }
  #twice() { return 2 * this.#n }
  inner() { return new (class { of(base) { return base.#n } })().of(this) }
  base(other) { return [this.#twice(), this.#later, Base.#made, #n in other, #n in this, 'this.#n'] }
}
class Sub extends Base {
  #n = 10
  #twice() { return -this.#n }
  sub() { return this.#twice() }
}
const one = new Sub()
JSON.stringify([one.base({}), one.sub(), one.inner()])`

t.test('classes do the same without private names, also where two of them use the same ones', async t => {
  const plain = withPlainMembers(PROGRAM, 'a')
  t.equal(runInNewContext(plain), runInNewContext(PROGRAM))
  t.same(plain.match(/#\w+'?/g), ["#n'"], 'only the text keeps its sign')
  t.notMatch(plain, / n\$\w+;/, 'what the constructor sets is not undefined first')
  t.match(plain, / later\$\w+;/, 'what it does not set has its place from the start')
})

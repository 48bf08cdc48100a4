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

t.test('declarations from an array literal do the same without the array, on the same lines', async t => {
  const program = `
class One { #n = 1; pair() { const [a, b] = [this.#n++, this.#n]; return [a, b] } }
let [x, y] = [
  new One().pair(), // first
  (() => { const [p, q] = [(0, 3), 4]; return p + q })(),
], z = 5
;[x, y] = [y, x]
const [short] = [6, 7], [long, missing = 8] = [9], [first, ...rest] = [1, 2], [u, v] = [...[3, 4]]
var [m, n] = [1, m]
JSON.stringify([x, y, z, short, long, missing, first, rest, u, v, m, n])`
  const plain = withPlainMembers(program, 'a')
  t.equal(runInNewContext(plain), runInNewContext(program))
  t.equal(plain.split('\n').length, program.split('\n').length)
  t.notMatch(plain, /(const|let) \[(a|x|p), /)
})

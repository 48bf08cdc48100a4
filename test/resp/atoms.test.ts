import t from 'tap'
import { Atoms } from '../../src/resp/atoms.js'
import { requestOf } from '../../src/resp/request.js'

t.test('an atom is made once, until its number is given to other bytes', async t => {
  const numbers = Uint32Array.of(3, 0)
  const known = new Uint8Array(4)
  const atoms = new Atoms(numbers, known)
  const request = (...words: string[]) => Object.assign(requestOf(words), { atoms })
  const first = request('caf\xe9', 'once', 'beyond')
  t.same(
    [0, 1, 2].map(i => first.text(i)),
    ['caf\xe9', 'once', 'beyond'],
  )
  t.same([first.atom(1), first.atom(2)], [undefined, undefined])
  t.equal(request('caf\xe9').atom(0), first.atom(0))
  first.atom(0)!.keyHash = 7
  known[3] = 0
  t.match(request('other').atom(0), { text: 'other', keyHash: 0 })
})

import t from 'tap'
import { Atoms } from '../../src/resp/atoms.js'
import { requestOf } from '../../src/resp/request.js'

t.test('an atom is made once, until its number is given to other bytes', async t => {
  const numbers = Uint16Array.of(3, 0)
  const known = new Uint8Array(4)
  const atoms = new Atoms(numbers, known)
  const request = (...words: string[]) => Object.assign(requestOf(words), { atoms })
  const first = request('caf\xe9', 'once')
  t.same(
    [0, 1].map(i => first.text(i)),
    ['caf\xe9', 'once'],
  )
  t.equal(first.atom(1), undefined)
  t.equal(request('caf\xe9').atom(0), first.atom(0))
  first.atom(0)!.keyHash = 7
  known[3] = 0
  t.match(request('other').atom(0), { text: 'other', keyHash: 0 })
})
